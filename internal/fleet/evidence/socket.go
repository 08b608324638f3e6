package evidence

import (
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// Socket is an address, a port and a transport protocol. Machines are rivals only if they share one.
type Socket struct {
	address string
	port    uint32
	udp     bool
}

// NewSocket returns the socket of a service at an address. Every protocol but "udp" runs over TCP.
func NewSocket(address string, port uint32, protocol string) Socket {
	return Socket{address, port, strings.EqualFold(protocol, "udp")}
}

// SocketsOf returns the socket of each service of a machine, at each of its addresses. A sleeping
// machine has none: it takes no other machine's port, and does not end if another takes its own.
func SocketsOf(m *regionv1.Machine) (all []Socket) {
	if claim.Sleeps(m) {
		return nil
	}
	for _, address := range m.GetAddresses() {
		for _, s := range m.GetServices() {
			all = append(all, NewSocket(address, s.GetPort(), s.GetProtocol()))
		}
	}
	return all
}
