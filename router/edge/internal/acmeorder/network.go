package acmeorder

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
)

const timeout = 5 * time.Second // of a question

// Network answers questions about the running proxy and about DNS.
type Network interface {
	// Certificate returns the certificate that the proxy shows for a name, or nil if it refuses the name. An
	// error means that the proxy has not answered.
	Certificate(ctx context.Context, host string) (*x509.Certificate, error)
	// Loaded reports whether Traefik's configuration has a marker, and whether it runs at all.
	Loaded(ctx context.Context, marker string) (loaded, runs bool)
	// Addresses returns the addresses of a name as one text, or "" if it has none or DNS fails.
	Addresses(ctx context.Context, host string) string
}

// Listener is the [IP]:port at which the edge's own proxy serves HTTPS. For an empty or unspecified IP,
// package net dials this host. It implements Network.
type Listener string

// Certificate makes a handshake. That sends no request, and orders no certificate.
func (l Listener) Certificate(ctx context.Context, host string) (leaf *x509.Certificate, _ error) {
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

// Loaded requests the marker.
func (l Listener) Loaded(ctx context.Context, marker string) (loaded, runs bool) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodHead, "https://"+string(l)+"/", nil)
	if err != nil {
		return false, true
	}
	req.Host = marker
	transport := &http.Transport{
		DisableKeepAlives: true,
		TLSClientConfig:   &tls.Config{ServerName: marker, InsecureSkipVerify: true}, // the marker has no certificate
	}
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return false, !errors.Is(err, syscall.ECONNREFUSED)
	}
	defer resp.Body.Close()
	return resp.StatusCode == http.StatusTeapot, true
}

// Addresses asks the host's resolver.
func (Listener) Addresses(ctx context.Context, host string) string {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	addresses, _ := net.DefaultResolver.LookupHost(ctx, host+".") // an error gives no addresses
	slices.Sort(addresses)
	return strings.Join(addresses, " ")
}
