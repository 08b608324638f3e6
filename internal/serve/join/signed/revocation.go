package signed

import (
	"crypto"
	"crypto/ed25519"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

// maxChain limits the chain of an operator who signs.
const maxChain = 4

// Revoke returns the revocation of a holder, signed by an operator.
func Revoke(h identity.Holder, operator *identity.Source) (*issuerv1.Signed, error) {
	chain, key := operator.Chain()
	s, err := revocation(h, key)
	if err == nil {
		s.Certificates = rawCerts(chain)
	}
	return s, err
}

// Resign returns the revocation of a process, signed by its own host key.
func Resign(id identity.ID, key identity.HostKey) (*issuerv1.Signed, error) {
	s, err := revocation(identity.NewHolder(id, identity.HostOf(key.PublicKey())), key)
	if err == nil {
		s.HostKey = key.PublicKey()
	}
	return s, err
}

func revocation(h identity.Holder, key crypto.Signer) (*issuerv1.Signed, error) {
	statement, err := proto.Marshal(&issuerv1.Revocation{Identity: h.ID.String(), Host: h.Host})
	if err != nil {
		return nil, fmt.Errorf("sign revocation: %w", err)
	}
	signature, err := sign(key, forRevocation, statement)
	if err != nil {
		return nil, fmt.Errorf("sign revocation: %w", err)
	}
	return &issuerv1.Signed{Statement: statement, Signature: signature}, nil
}

// Subject returns the holder that a revocation names, without a check of the signature.
func Subject(s *issuerv1.Signed) (identity.Holder, error) {
	var r issuerv1.Revocation
	if err := proto.Unmarshal(s.GetStatement(), &r); err != nil {
		return identity.Holder{}, err
	}
	return identity.ParseHolder(r.GetIdentity(), r.GetHost())
}

// CheckRevocation returns the holder that a revocation names, if that holder has signed it, or an
// operator whom self trusts. No clock is involved: a revocation outlasts the operator's certificate.
func CheckRevocation(s *issuerv1.Signed, self *identity.Source) (identity.Holder, error) {
	h, err := Subject(s)
	if err != nil {
		return h, err
	}
	if fleet := self.ID().Fleet; h.ID.Fleet != fleet {
		return h, fmt.Errorf("fleet %q, want %q", h.ID.Fleet, fleet)
	}
	if key := ed25519.PublicKey(s.GetHostKey()); len(key) > 0 {
		if identity.HostOf(key) != h.Host {
			return h, errors.New("a host may revoke only its own certificate, but this revocation is signed by another host")
		}
		return h, verify(key, forRevocation, s.GetStatement(), s.GetSignature())
	}
	chain, err := parseCerts(s.GetCertificates(), maxChain)
	if err != nil {
		return h, fmt.Errorf("signer: %w", err)
	}
	signer, err := identity.FromCertificate(chain[0])
	if err == nil {
		err = identity.HasRole(h.ID.Fleet, identity.Operator)(signer)
	}
	if err == nil {
		err = self.Verify(chain, firstValid(chain))
	}
	if err != nil {
		return h, fmt.Errorf("signer: %w", err)
	}
	return h, verify(chain[0].PublicKey, forRevocation, s.GetStatement(), s.GetSignature())
}

// firstValid returns the first time at which all certificates of a chain are valid.
func firstValid(chain []*x509.Certificate) time.Time {
	return slices.MaxFunc(chain, func(a, b *x509.Certificate) int { return a.NotBefore.Compare(b.NotBefore) }).NotBefore
}

// Concerns reports whether a process must hear of a revocation. A region hears only of its own nodes,
// and of the roles that belong to no region.
func Concerns(listener identity.ID, h identity.Holder) bool {
	return listener.Region == "" || h.ID.Region == "" || h.ID.Region == listener.Region
}
