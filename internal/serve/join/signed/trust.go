package signed

import (
	"crypto/x509"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

// Trust is the list of a fleet's authorities.
type Trust struct {
	Number      uint64 // a higher one replaces a lower one
	Authorities []*x509.Certificate
}

// Sign returns the list, signed by an authority that the fleet trusts so far.
func (t Trust) Sign(by *identity.Authority) (*issuerv1.Signed, error) {
	statement, err := proto.Marshal(&issuerv1.Trust{Number: t.Number, Authorities: rawCerts(t.Authorities)})
	if err != nil {
		return nil, fmt.Errorf("sign list of trusted CAs: %w", err)
	}
	signature, err := sign(by.Signer(), forTrust, statement)
	if err != nil {
		return nil, fmt.Errorf("sign list of trusted CAs: %w", err)
	}
	return &issuerv1.Signed{Statement: statement, Signature: signature}, nil
}

// Certifies returns an error unless a chain, which must not be empty, leads to an authority of the
// list. No clock is involved.
func (t Trust) Certifies(chain []*x509.Certificate) error {
	last := chain[len(chain)-1]
	if !slices.ContainsFunc(t.Authorities, func(a *x509.Certificate) bool {
		return a.Equal(last) || last.CheckSignatureFrom(a) == nil
	}) {
		return fmt.Errorf("the list of trusted CAs is missing %q", last.Issuer.CommonName)
	}
	return nil
}

// ReadTrust returns the list in a statement, without a check of the signature.
func ReadTrust(s *issuerv1.Signed) (Trust, error) {
	var t issuerv1.Trust
	if err := proto.Unmarshal(s.GetStatement(), &t); err != nil {
		return Trust{}, fmt.Errorf("list of trusted CAs: %w", err)
	}
	certs, err := parseCerts(t.GetAuthorities(), identity.MaxAuthorities)
	if err != nil {
		return Trust{}, fmt.Errorf("list of trusted CAs: %w", err)
	}
	return Trust{t.GetNumber(), certs}, nil
}

// CheckTrust returns the list in a statement, if one of the trusted authorities has signed it.
func CheckTrust(s *issuerv1.Signed, trusted []*x509.Certificate) (Trust, error) {
	if !slices.ContainsFunc(trusted, func(a *x509.Certificate) bool {
		return verify(a.PublicKey, forTrust, s.GetStatement(), s.GetSignature()) == nil
	}) {
		return Trust{}, errors.New("the new list of CAs is not signed by a currently trusted CA")
	}
	return ReadTrust(s)
}
