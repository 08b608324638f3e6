package identity

import (
	"crypto/ecdsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"slices"
	"time"
)

// issuerUnit marks the name of an Issuer. Every certificate repeats the name of its issuer, so an
// Issuer cannot make one without this mark.
const issuerUnit = "Firebreak issuing key"

// The certificates of an Issuer are valid for a time between these.
const (
	minTTL = time.Minute
	maxTTL = 366 * 24 * time.Hour
)

// CheckTTL returns an error if a fleet's certificates may not be valid for that long.
func CheckTTL(ttl time.Duration) error {
	if ttl < minTTL || ttl > maxTTL {
		return errors.New("want a duration from 1m to 366d")
	}
	return nil
}

// IsIssued reports whether a certificate is from an Issuer.
func IsIssued(c *x509.Certificate) bool {
	return slices.Contains(c.Issuer.OrganizationalUnit, issuerUnit)
}

// tablesUnit in the subject of a client's certificate lets it read users' tables.
const tablesUnit = "reads tables"

// ReadsTables reports whether a certificate was ordered with Order.ReadsTables.
func ReadsTables(c *x509.Certificate) bool {
	return slices.Contains(c.Subject.OrganizationalUnit, tablesUnit)
}

// ReadsTables reports the same for the certificate in use.
func (s *Source) ReadsTables() bool { return ReadsTables(s.current.Load().leaf) }

// Issuer is the issuing key of a fleet, with a certificate from the Authority. It certifies
// processes. Peers refuse an operator's certificate from it. Safe for concurrent use.
type Issuer struct{ signer Authority }

// NewIssuer creates an issuing key that is valid as long as a is.
func (a *Authority) NewIssuer(now time.Time) (*Issuer, error) {
	if err := CheckAuthority(a.cert, now); err != nil {
		return nil, err
	}
	if a.cert.MaxPathLenZero {
		return nil, errors.New("this CA cannot sign an issuing key (the intermediate CA that join tokens need): create a new CA with 'firebreak tls init'")
	}
	key, err := NewKey()
	if err != nil {
		return nil, fmt.Errorf("create issuing key: %w", err)
	}
	cert, err := a.certify(&x509.Certificate{
		Subject: pkix.Name{
			CommonName: "Firebreak issuer of " + a.fleet, Organization: []string{a.fleet},
			OrganizationalUnit: []string{issuerUnit},
		},
		NotBefore: now.Add(-backdate), NotAfter: a.cert.NotAfter,
		KeyUsage: x509.KeyUsageCertSign, IsCA: true, MaxPathLenZero: true,
	}, &key.private.PublicKey)
	if err != nil {
		return nil, err
	}
	return &Issuer{Authority{fleet: a.fleet, cert: cert, key: key.private}}, nil
}

// Encode returns the certificate and the private key in PEM.
func (i *Issuer) Encode() ([]byte, error) {
	key, err := encodeKey(i.signer.key)
	return append(i.signer.CertPEM(), key...), err
}

// ParseIssuer reads what Encode returns.
func ParseIssuer(text []byte) (*Issuer, error) {
	const name = "the issuing key"
	certs, err := ParseCerts(name, string(text))
	if err != nil {
		return nil, err
	}
	keys, err := parseKeys(name, string(text))
	if err != nil {
		return nil, err
	}
	cert := certs[0]
	key, ok := keys[0].(*ecdsa.PrivateKey)
	switch {
	case !ok || !belongsTo(key, cert):
		return nil, errors.New("the issuing key does not belong to its certificate")
	case !cert.IsCA || !slices.Contains(cert.Subject.OrganizationalUnit, issuerUnit) || len(cert.Subject.Organization) != 1:
		return nil, errors.New("the certificate is not an issuing key's certificate (a Firebreak intermediate CA)")
	}
	return &Issuer{Authority{fleet: cert.Subject.Organization[0], cert: cert, key: key}}, nil
}

// Fleet returns the only fleet for which i issues certificates.
func (i *Issuer) Fleet() string { return i.signer.fleet }

// Certificate returns the certificate of the issuing key.
func (i *Issuer) Certificate() *x509.Certificate { return i.signer.cert }

// Order describes a certificate that an Issuer makes.
type Order struct {
	ID          ID
	Host        string // fingerprint of the host key
	Key         *ecdsa.PublicKey
	Hosts       []string // DNS names or IP addresses at which ordinary TLS clients connect
	Home        Home     // of an edge
	TTL         time.Duration
	ReadsTables bool // the edge may read users' tables
}

// Issue returns a certificate that is valid from a little before now, followed by the issuer's own.
// The new certificate may expire after the issuer's. The alarm then names the issuer as the cause.
func (i *Issuer) Issue(o Order, now time.Time) ([]*x509.Certificate, error) {
	if o.ID.Fleet != i.Fleet() {
		return nil, fmt.Errorf("issue certificate: the identity belongs to fleet %q, but the issuing key to fleet %q", o.ID.Fleet, i.Fleet())
	}
	template, err := leafTemplate(o.ID, o.Hosts, now.Add(-min(backdate, o.TTL/10)), now.Add(o.TTL))
	if err != nil {
		return nil, err
	}
	template.Subject.SerialNumber = o.Host
	template.Subject.Locality = o.Home.locality()
	if o.ReadsTables {
		template.Subject.OrganizationalUnit = []string{tablesUnit}
	}
	// A host chooses its own name, and libpq takes the common name for a DNS name if there is no other.
	template.Subject.CommonName = o.ID.Role.String() + " " + o.ID.Name
	cert, err := i.signer.certify(template, o.Key)
	if err != nil {
		return nil, err
	}
	return []*x509.Certificate{cert, i.signer.cert}, nil
}
