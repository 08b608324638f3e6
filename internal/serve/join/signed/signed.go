// Package signed makes and checks the two statements that global nodes pass on and cannot forge.
// An operator signs a revocation, or a process signs its own with its host key. An authority signs
// the list of authorities.
package signed

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
)

// A signature covers its purpose, so that it counts for no other kind of statement.
const (
	forRevocation = "firebreak revocation\x00"
	forTrust      = "firebreak trust\x00"
	forJoin       = "firebreak join\x00"
)

func sign(key crypto.Signer, purpose string, statement []byte) ([]byte, error) {
	message := append([]byte(purpose), statement...)
	if _, whole := key.Public().(ed25519.PublicKey); whole {
		return key.Sign(rand.Reader, message, crypto.Hash(0))
	}
	digest := sha256.Sum256(message)
	return key.Sign(rand.Reader, digest[:], crypto.SHA256)
}

var errSignature = errors.New("invalid signature")

func verify(key crypto.PublicKey, purpose string, statement, signature []byte) error {
	message := append([]byte(purpose), statement...)
	digest := sha256.Sum256(message)
	var ok bool
	switch key := key.(type) {
	case ed25519.PublicKey:
		ok = len(key) == ed25519.PublicKeySize && ed25519.Verify(key, message, signature)
	case *ecdsa.PublicKey:
		ok = ecdsa.VerifyASN1(key, digest[:], signature)
	case *rsa.PublicKey:
		ok = rsa.VerifyPKCS1v15(key, crypto.SHA256, digest[:], signature) == nil
	}
	if !ok {
		return errSignature
	}
	return nil
}

// Claim proves that a certificate for a public key is wanted by the owner of a host key.
func Claim(host ed25519.PrivateKey, publicKey []byte) []byte {
	return ed25519.Sign(host, append([]byte(forJoin), publicKey...))
}

// CheckClaim checks the result of Claim.
func CheckClaim(host ed25519.PublicKey, publicKey, signature []byte) error {
	return verify(host, forJoin, publicKey, signature)
}

func parseCerts(all [][]byte, most int) (out []*x509.Certificate, err error) {
	if len(all) == 0 || len(all) > most {
		return nil, fmt.Errorf("%d certificates, want 1 to %d", len(all), most)
	}
	for _, der := range all {
		c, err := x509.ParseCertificate(der)
		if err != nil {
			return nil, err
		}
		out = append(out, c)
	}
	return out, nil
}

func rawCerts(certs []*x509.Certificate) (out [][]byte) {
	for _, c := range certs {
		out = append(out, c.Raw)
	}
	return out
}
