package rpc

import (
	"crypto/tls"
	"errors"
	"net"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
)

// DoorProtocol is the ALPN protocol of callers without a certificate. Their connections reach
// neither gRPC nor HTTP.
const DoorProtocol = "firebreak-join/1"

// Door serves the callers that speak DoorProtocol.
type Door interface {
	// Admit reports whether a caller may go on. It runs before the costly part of the handshake.
	Admit(from net.Addr) bool
	// Serve answers one caller after the handshake. The server then closes the connection.
	Serve(conn net.Conn)
}

var errDoorBusy = errors.New("too many join requests from hosts without a certificate")

// withDoor returns a configuration that asks the callers of the door for no certificate.
func withDoor(config *tls.Config, source *identity.Source, door Door) *tls.Config {
	both := config.Clone()
	both.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		switch {
		case !slices.Contains(hello.SupportedProtos, DoorProtocol):
			return config.GetConfigForClient(hello)
		case !door.Admit(hello.Conn.RemoteAddr()):
			return nil, errDoorBusy
		}
		return source.Pinnable(DoorProtocol), nil
	}
	return both
}
