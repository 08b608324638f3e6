package route

import (
	"cmp"
	"slices"
)

// decider is one pass of Decide.
type decider struct {
	// Set by newDecider, then constant.
	Edge
	patterns  []Pattern // of before and claims, sorted
	before    map[Pattern]Route
	claims    map[Pattern][]Claim // the best first, so those of the home lead
	decisions map[Pattern]Decision

	home     *Table // the home's routes; empty until all of them are decided
	usage    usage
	routes   []Route
	refusals []Refusal
}

func newDecider(before *Table, claims []Claim, e Edge) *decider {
	d := &decider{
		Edge: e, before: make(map[Pattern]Route, len(before.routes)), claims: make(map[Pattern][]Claim, len(claims)),
		decisions: map[Pattern]Decision{}, home: &Table{}, usage: newUsage(),
		routes: make([]Route, 0, len(before.routes)+1),
	}
	for _, r := range before.routes {
		if e.Serves(r.Host) {
			d.before[r.Pattern] = r
			d.usage.add(r, 1)
			d.patterns = append(d.patterns, r.Pattern)
		}
	}
	for _, c := range claims {
		if e.Serves(c.Host) {
			d.addClaim(c)
		}
	}
	for _, decision := range e.Decisions {
		if (decision.Home == "" || decision.Home == e.Home) && !decision.At.Before(d.decisions[decision.Pattern].At) {
			d.decisions[decision.Pattern] = decision
		}
	}
	slices.SortFunc(d.patterns, ComparePatterns)
	for _, p := range d.patterns {
		slices.SortFunc(d.claims[p], d.compareClaims)
		d.refuseUnhealthy(p, before)
	}
	d.findSpare()
	return d
}

func (d *decider) addClaim(c Claim) {
	if _, known := d.before[c.Pattern]; !known && d.claims[c.Pattern] == nil {
		d.patterns = append(d.patterns, c.Pattern)
	}
	d.claims[c.Pattern] = append(d.claims[c.Pattern], c)
}

func (d *decider) compareClaims(a, b Claim) int {
	return cmp.Or(
		d.Distance(a.Region)-d.Distance(b.Region), cmp.Compare(a.App, b.App), cmp.Compare(a.Region, b.Region),
		cmp.Compare(a.Service, b.Service), cmp.Compare(a.Protocol, b.Protocol),
	)
}

func (d *decider) homeClaims(p Pattern) []Claim {
	claims := d.claims[p]
	if i := slices.IndexFunc(claims, func(c Claim) bool { return c.Region != d.Home }); i >= 0 {
		return claims[:i]
	}
	return claims
}

func (d *decider) isAccepted(c Claim) bool { return d.decisions[c.Pattern].App == c.App }
