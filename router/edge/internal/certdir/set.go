package certdir

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/route"
)

// Certificate is a chain with its key. It is never modified.
type Certificate struct {
	Path        string   // of the file that has the chain
	Names       []string // each is valid as the host of a route
	Chain, Key  []byte   // PEM
	Fingerprint string   // of the chain, in hexadecimal digits
	NotAfter    time.Time

	notBefore    time.Time
	overdueAt    time.Time // see OverdueAt
	issuer       string    // its name in DER, if the chain lacks it
	issuerHasURL bool      // as the intermediate certificates of public CAs have
}

func (c *Certificate) validAt(now time.Time) bool {
	return !now.Before(c.notBefore) && !now.After(c.NotAfter)
}

// Set is the content of a directory at one time. It is never modified.
type Set struct {
	at         time.Time
	candidates []*Certificate // the best first
	unusable   []error
	byName     map[string]*Certificate
	incomplete []string // see Incomplete
}

func newSet(candidates []*Certificate, unusable []error, now time.Time) *Set {
	slices.SortFunc(candidates, func(a, b *Certificate) int { // by its length, fullchain.pem wins over cert.pem
		return cmp.Or(b.NotAfter.Compare(a.NotAfter), len(b.Chain)-len(a.Chain), cmp.Compare(a.Path, b.Path))
	})
	s := &Set{at: now, candidates: candidates, unusable: unusable, byName: map[string]*Certificate{}}
	for _, c := range candidates {
		for _, name := range c.Names {
			s.byName[name] = s.prefer(s.byName[name], c)
		}
	}
	return s
}

// prefer returns the first certificate, unless it is nil or only the second one is valid.
func (s *Set) prefer(first, second *Certificate) *Certificate {
	if first == nil || second != nil && !first.validAt(s.at) && second.validAt(s.at) {
		return second
	}
	return first
}

func (s *Set) holdsAt(now time.Time) bool {
	return !slices.ContainsFunc(s.candidates, func(c *Certificate) bool { return c.validAt(now) != c.validAt(s.at) })
}

// For returns the best certificate for the host of a route, or nil. A valid one comes first, then one with
// the exact name, and then the one that expires last. An expired one is better than none, because the
// host would otherwise be served without TLS.
func (s *Set) For(host string) *Certificate {
	return s.prefer(s.byName[host], s.byName[route.WildcardOf(host)])
}

// NamesOf returns those names of a certificate for which it is the best.
func (s *Set) NamesOf(c *Certificate) []string {
	return slices.DeleteFunc(slices.Clone(c.Names), func(name string) bool { return s.For(name) != c })
}

// All returns the certificates that are the best for some name, sorted by path.
func (s *Set) All() []*Certificate {
	all := slices.DeleteFunc(slices.Clone(s.candidates), func(c *Certificate) bool { return len(s.NamesOf(c)) == 0 })
	slices.SortFunc(all, func(a, b *Certificate) int { return cmp.Compare(a.Path, b.Path) })
	return all
}

// Without returns the set without the certificates that a proxy has refused. A name that would lose TLS
// gets its previous certificate from the directory of copies.
func (s *Set) Without(copies string, refused func(*Certificate) bool) *Set {
	rest := newSet(slices.DeleteFunc(slices.Clone(s.candidates), refused), s.unusable, s.at)
	if len(rest.candidates) == len(s.candidates) {
		return rest
	}
	isLost := func(name string) bool { return s.For(name) != nil && rest.For(name) == nil }
	previous := slices.DeleteFunc(New(copies).Read(s.at).candidates, func(c *Certificate) bool {
		isCurrent := slices.ContainsFunc(s.candidates, func(other *Certificate) bool { return other.Fingerprint == c.Fingerprint })
		return isCurrent || !slices.ContainsFunc(c.Names, isLost) || refused(c)
	})
	return newSet(slices.Concat(rest.candidates, previous), s.unusable, s.at)
}

// Incomplete returns the paths of the certificates whose files lack the intermediate certificate. They are
// served, because browsers often find it by themselves.
func (s *Set) Incomplete() []string { return s.incomplete }

// findIncomplete needs a sign of an intermediate, because a private root may issue certificates directly.
func (s *Set) findIncomplete(intermediates map[string]bool) {
	for _, c := range s.All() {
		if c.issuer != "" && (c.issuerHasURL || intermediates[c.issuer]) {
			s.incomplete = append(s.incomplete, c.Path)
		}
	}
}

// Problems returns what needs a person. Each error names its file.
func (s *Set) Problems() []error {
	problems := slices.Clone(s.unusable)
	for _, c := range s.All() {
		if !c.validAt(s.at) {
			problems = append(problems, fmt.Errorf("certificate %s is valid only from %s to %s: renew or remove it",
				c.Path, c.notBefore.Format(time.RFC3339), c.NotAfter.Format(time.RFC3339)))
		}
	}
	return problems
}
