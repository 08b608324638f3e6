package rpc

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc/credentials"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/accesstable"
)

// identityTLS is the TLS transport of a server. It reads the peer's identity from the
// certificate once per connection instead of once per call.
type identityTLS struct {
	credentials.TransportCredentials
	source       *identity.Source
	config       *tls.Config
	web          *web         // nil: refuse peers that speak HTTP/1.1
	joinEndpoint JoinEndpoint // nil for none
	callers      Callers      // nil for none
}

func newIdentityTLS(cfg ServerConfig, web *web) identityTLS {
	protocols := []string{"h2"}
	if web != nil {
		protocols = append(protocols, http1)
	}
	config := cfg.Identity.Server(accesstable.Accept(cfg.Identity.ID()), protocols...)
	if cfg.JoinEndpoint != nil {
		config = withJoinEndpoint(config, cfg.Identity, cfg.JoinEndpoint)
	}
	return identityTLS{credentials.NewTLS(config), cfg.Identity, config, web, cfg.JoinEndpoint, cfg.Callers}
}

// identityInfo carries the identity from the connection to its calls.
type identityInfo struct {
	credentials.TLSInfo
	id identity.ID
}

// ServerHandshake passes a peer that does not choose h2 to web. It does not use
// the handshake of package credentials, which refuses peers that offer no
// protocol, as Prometheus does in some configurations.
func (c identityTLS) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	conn := tls.Server(raw, c.config)
	if err := conn.Handshake(); err != nil {
		countExpired(c.callers, err)
		conn.Close()
		return nil, nil, err
	}
	state := conn.ConnectionState()
	if c.joinEndpoint != nil && state.NegotiatedProtocol == JoinProtocol {
		c.joinEndpoint.Serve(conn)
		conn.Close()
		return nil, nil, credentials.ErrConnDispatched
	}
	id, err := nameOf(state)
	if err == nil && state.NegotiatedProtocol != "h2" && c.web == nil {
		err = errors.New("the client did not negotiate HTTP/2")
	}
	if err != nil {
		conn.Close()
		return nil, nil, fmt.Errorf("identify the client: %w", err)
	}
	cert := state.PeerCertificates[0]
	known := c.source.GuardConn(conn, raw, state.PeerCertificates)
	if c.callers != nil {
		known = trackedConn{known, sync.OnceFunc(c.callers.Connected(id, cert))}
	}
	if id.IsPerson() { // a process keeps its streams, so that an expiry costs no request
		expiry := time.AfterFunc(time.Until(cert.NotAfter), func() { _ = raw.Close() }) // closing TLS may wait for the peer
		known = trackedConn{known, func() { expiry.Stop() }}
	}
	if state.NegotiatedProtocol != "h2" {
		return nil, nil, c.web.serveConn(known, caller{id: id, cert: cert})
	}
	secure := credentials.CommonAuthInfo{SecurityLevel: credentials.PrivacyAndIntegrity}
	return known, identityInfo{credentials.TLSInfo{State: state, CommonAuthInfo: secure}, id}, nil
}

// nameOf returns the identity of a verified peer.
func nameOf(state tls.ConnectionState) (identity.ID, error) {
	if len(state.PeerCertificates) == 0 {
		return identity.ID{}, errors.New("it presented no certificate")
	}
	return identity.FromCertificate(state.PeerCertificates[0])
}

func (c identityTLS) Clone() credentials.TransportCredentials { return c } // nothing changes it
