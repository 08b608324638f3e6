package identity

import (
	"crypto/ed25519"
	"crypto/rand"
	"fmt"
)

// HostKey identifies one process on one host for as long as it belongs to the fleet, while its
// certificates and their keys change. It never leaves the host. Each certificate from an Issuer
// has its fingerprint.
type HostKey struct{ ed25519.PrivateKey }

// NewHostKey creates a host key and writes it to a file, which it replaces.
func NewHostKey(path string) (HostKey, error) {
	_, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return HostKey{}, fmt.Errorf("create host key: %w", err)
	}
	text, err := encodeKey(key)
	if err == nil {
		err = ReplaceFile(path, text, 0o600)
	}
	if err != nil {
		return HostKey{}, fmt.Errorf("create host key: %w", err)
	}
	return HostKey{key}, nil
}

// ReadHostKey reads the file that NewHostKey wrote. If there is none, the error is fs.ErrNotExist.
func ReadHostKey(path string) (HostKey, error) {
	text, err := readText(path)
	if err != nil {
		return HostKey{}, err
	}
	keys, err := parseKeys(path, text)
	if err != nil {
		return HostKey{}, err
	}
	private, ok := keys[0].(ed25519.PrivateKey)
	if !ok {
		return HostKey{}, fmt.Errorf("%s is not a valid host key: want an Ed25519 key", path)
	}
	return HostKey{private}, nil
}

// PublicKey returns the public half.
func (k HostKey) PublicKey() ed25519.PublicKey { return k.Public().(ed25519.PublicKey) }

// HostOf returns the fingerprint of a public host key.
func HostOf(key ed25519.PublicKey) string { return fingerprint(key) }
