package agent

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/file/textfile"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
)

// fileError is a problem with the file that a key of the configuration names.
type fileError struct {
	key    string
	err    error
	remedy string
}

func (e *fileError) Error() string { return fmt.Sprintf("%s: %v: %s", e.key, e.err, e.remedy) }

func unreadable(key string, err error) error {
	return &fileError{key, err, fmt.Sprintf("correct the path or the file, and let user %d read it", os.Getuid())}
}

func (c *Client) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	dialer := net.Dialer{Timeout: timeout}
	return dialer.DialContext(ctx, c.address.network, c.address.target)
}

func (c *Client) dialTLS(ctx context.Context, _, _ string) (net.Conn, error) {
	config, err := c.loadTLS()
	if err != nil {
		return nil, err
	}
	dialer := tls.Dialer{NetDialer: &net.Dialer{Timeout: timeout}, Config: config}
	return dialer.DialContext(ctx, c.address.network, c.address.target)
}

func (c *Client) loadTLS() (*tls.Config, error) {
	config := &tls.Config{ServerName: c.cfg.ServerName}
	if c.cfg.CA != "" {
		pool, err := ReadPool(c.cfg.CA)
		if err != nil {
			return nil, err
		}
		config.RootCAs = pool
	}
	if c.cfg.Cert == "" {
		return config, nil
	}
	pair, err := loadPair(c.cfg.Cert, c.cfg.Key)
	// Certificates would send none if the agent names other authorities, and hide the cause.
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	return config, err
}

// ReadPool returns the CAs in the file or directory that the key 'ca' names.
func ReadPool(path string) (*x509.CertPool, error) {
	authorities, err := readAuthorities(path)
	if err != nil {
		return nil, unreadable("ca", err)
	}
	pool := x509.NewCertPool()
	for _, authority := range authorities {
		pool.AddCert(authority)
	}
	return pool, nil
}

// readAuthorities returns the certificates in a file, or in the files of a directory. It skips other
// files there, because such directories also hold revocation lists and keys.
func readAuthorities(path string) ([]*x509.Certificate, error) {
	if info, err := os.Stat(path); err != nil || !info.IsDir() {
		return identity.ReadCerts(path)
	}
	entries, err := os.ReadDir(path)
	if err != nil {
		return nil, err
	}
	var all []*x509.Certificate
	for _, entry := range entries {
		if found, err := identity.ReadCerts(filepath.Join(path, entry.Name())); err == nil {
			all = append(all, found...)
		}
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("%s has no readable file with a certificate", path)
	}
	return all, nil
}

func loadPair(certFile, keyFile string) (pair tls.Certificate, _ error) {
	chain, err := identity.ReadCerts(certFile)
	if err != nil {
		return pair, unreadable("cert", err)
	}
	key, err := textfile.Read(keyFile)
	if err != nil {
		return pair, unreadable("key", err)
	}
	if pair, err = tls.X509KeyPair(identity.EncodeCerts(chain...), []byte(key)); err != nil {
		return pair, &fileError{"key", err, "put the unencrypted PEM key of " + certFile + " into " + keyFile}
	}
	// The agent would only say "bad certificate".
	if end := chain[0].NotAfter; time.Now().After(end) {
		return pair, &fileError{"cert", fmt.Errorf("%s expired at %s", certFile, end.Format(time.RFC3339)), "renew it"}
	}
	return pair, nil
}

// ReadToken returns the secret in a file. Its errors do not show the file's text.
func ReadToken(path string) (string, error) {
	const longest = 16 << 10 // a workload identity is a JWT
	text, err := textfile.Read(path)
	if err != nil {
		return "", unreadable("token_file", err)
	}
	token := strings.Trim(strings.TrimSpace(text), `"'`)
	invalid := func(r rune) bool { return r <= ' ' || r > '~' }
	if token == "" || len(token) > longest || strings.ContainsFunc(token, invalid) {
		err := fmt.Errorf("%s contains no token", path)
		return "", &fileError{"token_file", err, "put only the token's secret ID into the file"}
	}
	return token, nil
}
