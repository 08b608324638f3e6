package route

import (
	"cmp"
	"slices"
)

const maxRefusals = 1000

// check says why a claim on a free pattern is refused. The Reason is empty if it is not.
func (d *decider) check(c Claim) Refusal {
	out := Refusal{Claim: c}
	closing := d.homeRoutesAgainst(c.Pattern)
	switch {
	case !d.hasRoom(c):
		out.Reason = TooMany
	case d.Home == "" || c.Region == d.Home || d.isAccepted(c):
	case len(closing) > 0:
		holder, _ := first(closing, c.Path)
		out.Reason = HostOfHome
		out.Holder = cmp.Or(holder, closing[0])
	case c.IsWildcard():
		out.Reason = Wildcard
	}
	return out
}

// homeRoutesAgainst returns the home's routes that close the host name of a foreign pattern.
func (d *decider) homeRoutesAgainst(p Pattern) []Route {
	routes := slices.Concat(d.home.byHost[p.Host], d.home.byHost[WildcardOf(p.Host)]) // a vacant route may hide a wildcard
	return slices.DeleteFunc(routes, func(r Route) bool { return r.givesWayTo(p) })
}

// refuseUnhealthy takes out the home's claims on a pattern that would win URLs from a foreign app
// before they can serve them. A route that the home has already won needs no healthy machine.
func (d *decider) refuseUnhealthy(p Pattern, before *Table) {
	if len(d.homeClaims(p)) == 0 || d.before[p].Region == d.Home {
		return
	}
	var others []Claim
	for _, c := range d.claims[p] {
		if holder, found := d.foreignHolder(c, before); found {
			d.refusals = append(d.refusals, Refusal{Claim: c, Reason: NotHealthy, Holder: holder})
		} else {
			others = append(others, c)
		}
	}
	d.claims[p] = others
}

// foreignHolder returns a foreign route that keeps its URLs until a machine of the claim takes traffic.
func (d *decider) foreignHolder(c Claim, before *Table) (Route, bool) {
	if c.Region != d.Home || !c.Idle {
		return Route{}, false
	}
	near := before.site(c.Host)
	if c.IsWildcard() {
		near = before.routes
	}
	for _, r := range near {
		shared, overlaps := r.intersect(c.Pattern)
		comesHome := r.Pattern == c.Pattern && r.App == c.App && r.Service == c.Service // it fails over if the deploy fails
		if !overlaps || r.Region == d.Home || comesHome {
			continue
		}
		serving, _ := first(before.site(shared.Host), shared.Path)
		stays := (r.isWelcome() || d.decisions[r.Pattern].App == r.App) && r.precedes(c.Pattern)
		isClaimed := slices.ContainsFunc(d.claims[r.Pattern], func(own Claim) bool { return own.App == r.App && own.Region != d.Home })
		if serving.Pattern == r.Pattern && !stays && isClaimed {
			return r, true
		}
	}
	return Route{}, false
}

// refuse records a refusal, unless the claim's URLs lead where it wants them to.
func (d *decider) refuse(r Refusal) {
	serves := r.Holder.App != "" && !r.Holder.Vacant()
	if serves && r.Holder.App == r.App && r.Holder.Service == r.Service && r.Holder.includes(r.Path) {
		return
	}
	decision := d.decisions[r.Pattern]
	// The operator has chosen an app of the home, and did not mean to send the home's requests abroad.
	outdated := r.Region == d.Home && decision.At.Before(r.Holder.LeftHome)
	r.Decided = serves && (decision.App == r.App || decision.App == r.Holder.App && !outdated)
	d.refusals = append(d.refusals, r)
}

// firstRefusals returns the refusals that a Table keeps.
func (d *decider) firstRefusals() []Refusal {
	slices.SortStableFunc(d.refusals, func(a, b Refusal) int { return d.Distance(a.Region) - d.Distance(b.Region) })
	return slices.Clone(d.refusals[:min(len(d.refusals), maxRefusals)])
}
