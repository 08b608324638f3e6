package rpc

import (
	"crypto/x509"
	"errors"
	"net"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
)

// Callers learns which certificates connect to a server.
type Callers interface {
	// Connected is called for each authenticated connection, and closed once at
	// its end. A caller that is refused only because its certificate has expired
	// counts as a connection that ends at once.
	Connected(id identity.ID, cert *x509.Certificate) (closed func())
}

// trackedConn is an authenticated connection that calls a function when it is closed.
type trackedConn struct {
	net.Conn
	closed func()
}

func (c trackedConn) Close() error {
	c.closed()
	return c.Conn.Close()
}

// countExpired tells callers of a handshake that failed only because the
// certificate has expired. callers may be nil.
func countExpired(callers Callers, err error) {
	refused, ok := errors.AsType[*identity.RefusedError](err)
	if callers == nil || !ok || refused.Expired == nil {
		return
	}
	if id, err := identity.FromCertificate(refused.Expired); err == nil {
		callers.Connected(id, refused.Expired)()
	}
}
