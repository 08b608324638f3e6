package rpc

import (
	"crypto/x509"
	"errors"
	"net"
	"sync"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
)

// Callers learns which certificates connect to a server.
type Callers interface {
	// Connected is called for each authenticated connection, and closed once at
	// its end. A caller that is refused only because its certificate has expired
	// counts as a connection that ends at once.
	Connected(id identity.ID, cert *x509.Certificate) (closed func())
}

// countedConn is a connection that Callers knows.
type countedConn struct {
	net.Conn
	closed func()
}

func (c countedConn) Close() error {
	c.closed()
	return c.Conn.Close()
}

// count tells callers of a connection, until the result is closed. callers may be nil.
func count(callers Callers, conn net.Conn, id identity.ID, cert *x509.Certificate) net.Conn {
	if callers == nil {
		return conn
	}
	return countedConn{conn, sync.OnceFunc(callers.Connected(id, cert))}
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
