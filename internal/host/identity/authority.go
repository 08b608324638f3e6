package identity

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"net/url"
	"regexp"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/certexpiry"
)

const (
	authorityLife = 10 * 365 * 24 * time.Hour
	backdate      = 5 * time.Minute // certificates are valid from a little before now, because clocks of a fleet differ
)

// Authority is the root certificate authority of one fleet: one ECDSA P-256 key in a file. Safe
// for concurrent use.
type Authority struct {
	fleet string
	cert  *x509.Certificate
	key   *ecdsa.PrivateKey
}

// NewAuthority creates an authority that is valid for ten years from now.
func NewAuthority(fleetName string, now time.Time) (*Authority, error) {
	if err := fleet.CheckFleet(fleetName); err != nil {
		return nil, fmt.Errorf("create CA: %w", err)
	}
	key, err := NewKey()
	if err != nil {
		return nil, fmt.Errorf("create CA: %w", err)
	}
	template := &x509.Certificate{
		Subject:    pkix.Name{CommonName: certexpiry.AuthorityPrefix + fleetName, Organization: []string{fleetName}},
		NotBefore:  now.Add(-backdate),
		NotAfter:   now.Add(authorityLife),
		KeyUsage:   x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
		IsCA:       true,
		MaxPathLen: 1, // an Issuer
	}
	a := &Authority{fleet: fleetName, cert: template, key: key.private} // it signs its own certificate
	if a.cert, err = a.certify(template, &key.private.PublicKey); err != nil {
		return nil, fmt.Errorf("create CA: %w", err)
	}
	return a, nil
}

// Fleet returns the only fleet for which a issues certificates.
func (a *Authority) Fleet() string { return a.fleet }

// CertPEM returns the authority's certificate in PEM, for a CA file.
func (a *Authority) CertPEM() []byte { return EncodeCerts(a.cert) }

// Certificate returns the authority's certificate.
func (a *Authority) Certificate() *x509.Certificate { return a.cert }

// Signer returns the authority's key.
func (a *Authority) Signer() crypto.Signer { return a.key }

// hostName matches a DNS name in a certificate, with or without a leading
// wildcard.
var hostName = regexp.MustCompile(`^(\*\.)?[a-zA-Z0-9_]([a-zA-Z0-9_-]*[a-zA-Z0-9_])?(\.[a-zA-Z0-9_]([a-zA-Z0-9_-]*[a-zA-Z0-9_])?)*$`)

// CheckHost returns an error if host cannot stand in a certificate, for example
// because it has a port.
func CheckHost(host string) error {
	if net.ParseIP(host) == nil && !hostName.MatchString(host) {
		return fmt.Errorf("%q: want a DNS name or an IP address alone, without scheme, port or brackets", host)
	}
	return nil
}

// Issue creates a certificate and key for id, valid from now for ttl. hosts are
// the DNS names or IP addresses at which ordinary TLS clients connect.
func (a *Authority) Issue(id ID, hosts []string, ttl time.Duration) (certPEM, keyPEM []byte, err error) {
	now := time.Now()
	if err := CheckAuthority(a.cert, now); err != nil {
		return nil, nil, err
	}
	return a.IssueBetween(id, hosts, now.Add(-backdate), now.Add(ttl))
}

// IssueBetween issues a certificate that is valid between from and to, but at
// most until the authority expires.
func (a *Authority) IssueBetween(id ID, hosts []string, from, to time.Time) (certPEM, keyPEM []byte, err error) {
	if id.Fleet != a.fleet {
		return nil, nil, fmt.Errorf("issue certificate: the identity belongs to fleet %q, but the CA to fleet %q", id.Fleet, a.fleet)
	}
	if to.After(a.cert.NotAfter) {
		to = a.cert.NotAfter
	}
	template, err := leafTemplate(id, hosts, from, to)
	if err != nil {
		return nil, nil, err
	}
	return a.sign(template)
}

// leafTemplate describes the certificate of a process or person. It refuses an invalid identity.
func leafTemplate(id ID, hosts []string, from, to time.Time) (*x509.Certificate, error) {
	if err := id.Check(); err != nil {
		return nil, fmt.Errorf("issue certificate: %w", err)
	}
	uri, err := url.Parse(id.String())
	if err != nil {
		return nil, fmt.Errorf("issue certificate for %v: %w", id, err)
	}
	template := &x509.Certificate{
		Subject:     pkix.Name{CommonName: id.Name},
		NotBefore:   from,
		NotAfter:    to,
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth},
		URIs:        []*url.URL{uri},
	}
	for _, h := range hosts {
		if ip := net.ParseIP(h); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, h)
		}
	}
	return template, nil
}

// sign signs template, which the caller has checked, for a new key.
func (a *Authority) sign(template *x509.Certificate) (certPEM, keyPEM []byte, err error) {
	key, err := NewKey()
	if err != nil {
		return nil, nil, fmt.Errorf("issue certificate: %w", err)
	}
	cert, err := a.certify(template, &key.private.PublicKey)
	if err != nil {
		return nil, nil, err
	}
	return EncodeCerts(cert), key.pem, nil
}

// certify signs template, which the caller has checked, for a public key. Package x509 chooses a random
// serial number.
func (a *Authority) certify(template *x509.Certificate, key *ecdsa.PublicKey) (*x509.Certificate, error) {
	template.BasicConstraintsValid = true
	der, err := x509.CreateCertificate(rand.Reader, template, a.cert, key, a.key)
	if err != nil {
		return nil, fmt.Errorf("issue certificate: %w", err)
	}
	return x509.ParseCertificate(der)
}

func encodeKey(key crypto.Signer) ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), nil
}
