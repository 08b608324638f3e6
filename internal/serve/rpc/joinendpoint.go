package rpc

import (
	"crypto/tls"
	"errors"
	"net"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
)

// JoinProtocol is the ALPN protocol of callers without a certificate. Their connections reach
// neither gRPC nor HTTP.
const JoinProtocol = "firebreak-join/1"

// JoinEndpoint serves the callers that speak JoinProtocol.
type JoinEndpoint interface {
	// Admit reports whether a caller may go on. It runs before the costly part of the handshake.
	Admit(from net.Addr) bool
	// Serve answers one caller after the handshake. The server then closes the connection.
	Serve(conn net.Conn)
}

var errJoinEndpointBusy = errors.New("too many join requests from hosts without a certificate")

// withJoinEndpoint returns a configuration that asks the callers of the join endpoint for no certificate.
func withJoinEndpoint(config *tls.Config, source *identity.Source, joinEndpoint JoinEndpoint) *tls.Config {
	both := config.Clone()
	both.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		switch {
		case !slices.Contains(hello.SupportedProtos, JoinProtocol):
			return config.GetConfigForClient(hello)
		case !joinEndpoint.Admit(hello.Conn.RemoteAddr()):
			return nil, errJoinEndpointBusy
		}
		return source.Pinnable(JoinProtocol), nil
	}
	return both
}
