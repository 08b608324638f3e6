package renewal

import (
	"crypto/x509"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/join/signed"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

// checkAuthorities leaves in a response only the authorities that do not rest on the global node's word.
// These are the list that a CA of the token has signed. Without such a list, they are the CAs that the
// token names or the host trusts already, and the process accepts the next list that one of them has signed.
func (r Request) checkAuthorities(response *issuerv1.JoinResponse) error {
	offered, err := identity.ParseCerts("the CA certificates in the response", string(response.GetAuthorities()))
	if err != nil {
		return err
	}
	trusted, _ := identity.ReadCerts(r.Files.CA) // a new host has none
	var pinned, known []*x509.Certificate
	for _, c := range offered {
		isPinned := slices.Contains(r.Token.Pins, identity.Fingerprint(c))
		if isPinned {
			pinned = append(pinned, c)
		}
		if isPinned || slices.ContainsFunc(trusted, c.Equal) {
			known = append(known, c)
		}
	}
	trust, err := signed.CheckTrust(response.GetTrust(), pinned)
	if err != nil {
		trust = signed.Trust{Authorities: known}
	}
	if len(trust.Authorities) < len(offered) && r.Note != nil {
		r.Note("warning: the global node offered further CAs without a signature from the token's CA, so this host ignores them. " +
			"If 'firebreak authority status' then names this host, run 'firebreak authority use DIR' again")
	}
	response.Authorities = identity.EncodeCerts(trust.Authorities...)
	response.TrustNumber = trust.Number
	return nil
}
