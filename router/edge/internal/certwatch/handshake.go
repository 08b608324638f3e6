package certwatch

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"time"

	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	"github.com/firebreak-dev/firebreak/router/edge/internal/certdir"
)

// listener is the [IP]:port at which the edge's own proxy serves HTTPS. For an empty or unspecified IP,
// package net dials this host.
type listener string

// handshake returns the certificate that the proxy shows for a host, or nil if the proxy refuses the name.
// An error means that the proxy has not answered.
func (l listener) handshake(ctx context.Context, host string) (leaf *x509.Certificate, _ error) {
	dialer := tls.Dialer{Config: &tls.Config{
		ServerName:         host,
		InsecureSkipVerify: true, // the CA may be private, and nothing is sent
		// The handshake may fail later, if the proxy demands a client's certificate.
		VerifyConnection: func(s tls.ConnectionState) error {
			leaf = s.PeerCertificates[0]
			return nil
		},
	}}
	conn, err := dialer.DialContext(ctx, "tcp", string(l))
	if err == nil {
		_ = conn.Close() // the certificate is known
	}
	if leaf != nil || rpc.IsAlert(err) {
		return leaf, nil
	}
	return nil, err
}

// isUsable reports whether a certificate is for a host, and its renewal is not overdue.
func isUsable(leaf *x509.Certificate, host string, now time.Time) bool {
	return leaf != nil && leaf.VerifyHostname(host) == nil && now.Before(certdir.OverdueAt(leaf))
}
