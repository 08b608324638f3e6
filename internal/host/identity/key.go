package identity

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/host/file/textfile"
)

// Key is a new private key that has no certificate yet.
type Key struct {
	Public []byte // in PKIX form, for an Issuer

	private *ecdsa.PrivateKey
	pem     []byte
}

// NewKey creates an ECDSA P-256 key.
func NewKey() (*Key, error) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	k := &Key{private: private}
	if k.Public, err = x509.MarshalPKIXPublicKey(&private.PublicKey); err != nil {
		return nil, err
	}
	k.pem, err = encodeKey(private)
	return k, err
}

// Matches reports whether a certificate is for this key.
func (k *Key) Matches(c *x509.Certificate) bool { return belongsTo(k.private, c) }

// PublicKey returns the key that Public encodes.
func (k *Key) PublicKey() *ecdsa.PublicKey { return &k.private.PublicKey }

// ParsePublicKey reads a public key as NewKey makes them.
func ParsePublicKey(pkix []byte) (*ecdsa.PublicKey, error) {
	key, err := x509.ParsePKIXPublicKey(pkix)
	if err != nil {
		return nil, fmt.Errorf("public key: %w", err)
	}
	if ec, ok := key.(*ecdsa.PublicKey); ok && ec.Curve == elliptic.P256() {
		return ec, nil
	}
	return nil, errors.New("public key: want ECDSA P-256")
}

// Switch makes the files hold a new key and its certificate. The key file keeps the key of the old
// certificate after the new key, so the files belong together wherever a crash stops Switch.
func (f Files) Switch(key *Key, chain []*x509.Certificate) error {
	keys := slices.Concat(key.pem, f.currentKey())
	if f.Key == f.Cert {
		return ReplaceFile(f.Cert, slices.Concat(EncodeCerts(chain...), key.pem), 0o600)
	}
	return f.replace(EncodeCerts(chain...), keys)
}

// currentKey returns the key of the certificate in the files, in PEM; nil if there is none.
func (f Files) currentKey() []byte {
	certs, err := ReadCerts(f.Cert)
	if err != nil {
		return nil
	}
	data, _ := ReadRegular(f.Key) // without a text there are no keys
	text, _ := textfile.Text(data)
	keys, _ := parseKeys(f.Key, text)
	for _, key := range keys {
		if belongsTo(key, certs[0]) {
			encoded, _ := encodeKey(key) // it was parsed from such a text
			return encoded
		}
	}
	return nil
}
