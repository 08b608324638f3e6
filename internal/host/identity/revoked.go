package identity

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"
)

// Holder is what a revocation names: all certificates of one identity on one host. A host that
// replaces another has the same identity, and is another Holder.
type Holder struct {
	ID   ID     // never has the role Gateway: a gateway counts as a Node
	Host string // fingerprint of the host key; empty for certificates that no Issuer made
}

// NewHolder returns the holder with an identity and the fingerprint of a host key.
func NewHolder(id ID, host string) Holder {
	if id.Role == Gateway {
		id.Role = Node
	}
	return Holder{id, host}
}

// ParseHolder returns the holder with a URI and the fingerprint of a host key.
func ParseHolder(uri, host string) (Holder, error) {
	id, err := Parse(uri)
	if err == nil && host != "" && !isFingerprint(host) {
		err = fmt.Errorf("host key %.64q: want %d hex digits", host, 2*FingerprintBytes)
	}
	return NewHolder(id, host), err
}

// HolderOf returns the holder of a certificate. It checks what FromCertificate checks.
func HolderOf(c *x509.Certificate) (Holder, error) {
	id, err := FromCertificate(c)
	if err != nil {
		return Holder{}, err
	}
	return holderOf(id, c), nil
}

func holderOf(id ID, c *x509.Certificate) Holder {
	if !IsIssued(c) {
		return NewHolder(id, "")
	}
	return NewHolder(id, c.Subject.SerialNumber)
}

// ErrRevoked is the reason of a RefusedError for a revoked certificate.
var ErrRevoked = errors.New("the certificate was revoked")

// SetRevoked replaces the set of revoked holders, and closes their guarded connections. The caller
// must not change the map afterwards.
func (s *Source) SetRevoked(revoked map[Holder]bool) {
	s.revoked.Store(&revoked)
	for key := range s.guards.Range {
		if g := key.(*guard); s.checkNotRevoked(g.chain[0]) != nil {
			s.closeGuarded(g, ErrRevoked)
		}
	}
}

type lockedOut struct {
	workers  []string
	replaced chan struct{}
}

// SetLockedOut replaces the result of LockedOut.
func (s *Source) SetLockedOut(workers []string) {
	if !slices.Equal(workers, s.lockedOut.Load().workers) {
		close(s.lockedOut.Swap(&lockedOut{workers, make(chan struct{})}).replaced)
	}
}

// LockedOut returns the sorted REGION/NAME of the workers whose last host is revoked, and a channel that is
// closed when they change. A revocation alone does not tell that: another host may have joined with the name.
func (s *Source) LockedOut() ([]string, <-chan struct{}) {
	l := s.lockedOut.Load()
	return l.workers, l.replaced
}

// IsLockedOut reports whether LockedOut has a worker.
func (s *Source) IsLockedOut(region, worker string) bool {
	_, found := slices.BinarySearch(s.lockedOut.Load().workers, region+"/"+worker)
	return found
}

// IsRevoked reports whether the process has learned that its own certificate was revoked.
func (s *Source) IsRevoked() bool { return s.checkNotRevoked(s.current.Load().leaf) != nil }

// SetFollowing records for Facts whether a process that has not joined receives revocations.
func (s *Source) SetFollowing(following bool) { s.following.Store(following) }

func (s *Source) checkNotRevoked(c *x509.Certificate) error {
	revoked := s.revoked.Load()
	if revoked == nil || len(*revoked) == 0 {
		return nil
	}
	if h, err := HolderOf(c); err == nil && ((*revoked)[h] || (*revoked)[h.Widest()]) {
		return &RefusedError{URI: uriOf(c), Reason: refusedRevoked, Err: ErrRevoked}
	}
	return nil
}

// guard is an open connection with an authenticated peer.
type guard struct {
	chain []*x509.Certificate
	close func()
}

// Guard calls close, at most once, when the peer with a verified chain is revoked, or when the
// issuer retires its authority. close must not block, and may run before Guard returns. Call
// release when the connection has ended.
func (s *Source) Guard(chain []*x509.Certificate, close func()) (release func()) {
	g := &guard{chain, close}
	s.guards.Store(g, nil)
	if err := s.checkNotRevoked(chain[0]); err != nil { // since the handshake
		s.closeGuarded(g, err)
	}
	return func() { s.guards.Delete(g) }
}

// GuardConn guards a TLS connection until the result is closed. It closes raw, the connection below
// it, because closing a TLS connection may wait for the peer.
func (s *Source) GuardConn(conn, raw net.Conn, chain []*x509.Certificate) net.Conn {
	return guardedConn{conn, s.Guard(chain, func() { _ = raw.Close() })}
}

type guardedConn struct {
	net.Conn
	release func()
}

func (c guardedConn) Close() error {
	c.release()
	return c.Conn.Close()
}

// closeDistrusted closes the connections of peers whose authority is no longer trusted. Only a
// process that has joined does so. SPIRE drops an old root every day, and no connection should end
// for that.
func (s *Source) closeDistrusted() {
	m := s.current.Load()
	if !IsIssued(m.leaf) {
		return
	}
	for key := range s.guards.Range {
		g := key.(*guard)
		_, err := m.verify(g.chain, x509.ExtKeyUsageAny, g.chain[0].NotBefore.Add(time.Second))
		if _, unknown := errors.AsType[x509.UnknownAuthorityError](err); unknown {
			s.closeGuarded(g, err)
		}
	}
}

func (s *Source) closeGuarded(g *guard, why error) {
	if _, open := s.guards.LoadAndDelete(g); open {
		s.log.Info("closed the connection of a peer whose certificate is no longer trusted", "identity", uriOf(g.chain[0]), "err", why)
		g.close()
	}
}
