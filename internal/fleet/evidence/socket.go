package evidence

import (
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet"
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

// Tenant is the app and the worker of a machine at a socket.
type Tenant struct {
	App    fleet.App
	Worker fleet.Worker
}

// OfUnlisted returns the evidence about a machine that a reader keeps although its region does not list
// it, when the region confirms another machine at the same socket. That happens after a region has lost
// all its short-lived hosts: the new nodes have no rows of the earlier ones, so only readers see both.
func OfUnlisted(kept, confirmed Tenant) Evidence {
	e := Evidence{Silence: Lasting}
	if kept.App != confirmed.App && kept.Worker != confirmed.Worker {
		e.Rival = Newcomer
	}
	return e
}
