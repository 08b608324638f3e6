package identity

import (
	"cmp"
	"crypto/x509"
	"fmt"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// noHome stands in a certificate for an edge without a home. It is not a valid name of a region.
const noHome = "(none)"

// Home is what a certificate says about the home region of an edge. The locality of its subject holds it.
// The zero value leaves the home open, as a hand-made certificate does.
type Home struct {
	Certified bool
	Region    string // empty if the edge has no home
}

// HomeOf reads the home from a leaf certificate, which may be nil.
func HomeOf(c *x509.Certificate) Home {
	switch {
	case c == nil || !IsIssued(c) || len(c.Subject.Locality) == 0:
		return Home{}
	case c.Subject.Locality[0] == noHome:
		return Home{Certified: true}
	}
	return Home{Certified: true, Region: c.Subject.Locality[0]}
}

// Home returns what the certificate in use says about the home.
func (s *Source) Home() Home { return HomeOf(s.current.Load().leaf) }

// locality returns the value that HomeOf reads.
func (h Home) locality() []string {
	if !h.Certified {
		return nil
	}
	return []string{cmp.Or(h.Region, noHome)}
}

// Check returns an error if an edge with this certificate may not have a region as its home. The empty
// region always passes.
func (h Home) Check(region string) error {
	if !h.Certified || region == "" || region == h.Region {
		return nil
	}
	certified := "the home " + h.Region
	if h.Region == "" {
		certified = "an edge without a home"
	}
	return fmt.Errorf("the certificate is for %s, but the configuration says %q: remove the home from the configuration. "+
		"To move the edge instead, set home = %[2]q in its edge.toml, and run 'firebreak join' there with a token from '%s'",
		certified, region, fleet.Command("token", "create", "--role", "edge", "--region", region))
}
