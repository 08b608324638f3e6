package identity

import (
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"strings"
	"time"
)

// ReaderSuffix ends the name of a reader: a person with read-only access. A reader has the role Client,
// which decides what it may call. The suffix tells it from an edge without any stored row.
const ReaderSuffix = "--reader"

// IsReader reports whether id is a person with read-only access.
func (id ID) IsReader() bool { return id.Role == Client && strings.HasSuffix(id.Name, ReaderSuffix) }

// IsPerson reports whether id is an operator or a reader.
func (id ID) IsPerson() bool { return id.Role == Operator || id.IsReader() }

// Lifetime returns the ttl with which an Authority has issued a certificate, and at least a minute.
func Lifetime(c *x509.Certificate) time.Duration {
	return max(time.Minute, (c.NotAfter.Sub(c.NotBefore) - backdate).Round(time.Minute))
}

// Request returns a certificate request (PKCS #10, DER) for a name. It proves possession of the key.
func (k *Key) Request(name string) ([]byte, error) {
	return x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{Subject: pkix.Name{CommonName: name}}, k.private)
}

// Save writes the key to a file that only its owner can read.
func (k *Key) Save(path string) error { return ReplaceFile(path, k.pem, 0o600) }

// KeyFingerprint names a public key in PKIX form by 32 hex digits.
func KeyFingerprint(public []byte) string { return fingerprint(public) }

// CertifyOperator issues an operator's certificate for a key that was made elsewhere. It is valid from
// now for ttl, but at most until the authority expires.
func (a *Authority) CertifyOperator(name string, key *ecdsa.PublicKey, ttl time.Duration) (*x509.Certificate, error) {
	id := ID{Fleet: a.fleet, Role: Operator, Name: name}
	now := time.Now()
	if err := CheckAuthority(a.cert, now); err != nil {
		return nil, err
	}
	template, err := leafTemplate(id, nil, now.Add(-backdate), now.Add(min(ttl, a.cert.NotAfter.Sub(now))))
	if err != nil {
		return nil, err
	}
	return a.certify(template, key)
}

// Widest returns the most general holder whose revocation applies to h. A reader can be revoked by name
// alone, because rebuilt global nodes do not know its key.
func (h Holder) Widest() Holder {
	if h.ID.IsReader() {
		h.Host = ""
	}
	return h
}
