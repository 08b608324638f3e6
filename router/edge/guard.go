package edge

import (
	"crypto/tls"
	"net"
	"net/http"
	"sync"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
)

// closeRevoked returns a hook for an HTTP server with mutual TLS. It closes the connection of a
// caller whose certificate is revoked.
func closeRevoked(source *identity.Source) func(net.Conn, http.ConnState) {
	var releases sync.Map // net.Conn → the func that releases its guard
	return func(conn net.Conn, state http.ConnState) {
		switch _, guarded := releases.Load(conn); {
		case state == http.StateActive && !guarded: // the first state after the handshake
			secure := conn.(*tls.Conn)
			chain := secure.ConnectionState().PeerCertificates
			releases.Store(conn, source.Guard(chain, func() { _ = secure.NetConn().Close() }))
		case state == http.StateClosed && guarded:
			release, _ := releases.LoadAndDelete(conn)
			release.(func())()
		}
	}
}
