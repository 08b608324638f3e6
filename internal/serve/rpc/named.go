package rpc

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"

	"google.golang.org/grpc/credentials"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
)

// identityTLS is the TLS transport of a server. It reads the peer's identity from the
// certificate once per connection instead of once per call.
type identityTLS struct {
	credentials.TransportCredentials
	config  *tls.Config
	web     *web    // nil: refuse peers that speak HTTP/1.1
	callers Callers // nil for none
}

func newIdentityTLS(config *tls.Config, web *web, callers Callers) identityTLS {
	return identityTLS{credentials.NewTLS(config), config, web, callers}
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
	id, err := nameOf(state)
	if err == nil && state.NegotiatedProtocol != "h2" {
		if c.web != nil {
			return nil, nil, c.web.serveConn(count(c.callers, conn, id, state.PeerCertificates[0]), id)
		}
		err = errors.New("it does not speak h2")
	}
	if err != nil {
		conn.Close()
		return nil, nil, fmt.Errorf("peer of a connection: %w", err)
	}
	return count(c.callers, conn, id, state.PeerCertificates[0]), identityInfo{credentials.TLSInfo{State: state, CommonAuthInfo: credentials.CommonAuthInfo{SecurityLevel: credentials.PrivacyAndIntegrity}}, id}, nil
}

// nameOf returns the identity of a verified peer.
func nameOf(state tls.ConnectionState) (identity.ID, error) {
	if len(state.PeerCertificates) == 0 {
		return identity.ID{}, errors.New("it has no certificate")
	}
	return identity.FromCertificate(state.PeerCertificates[0])
}

func (c identityTLS) Clone() credentials.TransportCredentials {
	return newIdentityTLS(c.config.Clone(), c.web, c.callers)
}
