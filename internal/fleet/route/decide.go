package route

import (
	"cmp"
	"slices"
	"time"
)

// Edge is what one edge knows when it decides.
type Edge struct {
	Home       string                   // empty for none
	Domains    []string                 // from ParseDomain; claims outside them are ignored; empty for all
	Distance   func(region string) int  // orders the regions: see endpoint.Place.Distance; required
	RunsAtHome func(app string) bool    // required
	MayUse     func(region string) bool // other regions keep no vacant route; nil for all regions
	MaxForeign int                      // routes of one foreign region; zero means MaxOfRegion
	Decisions  []Decision
	Starting   bool // some regions have not had the time to answer, so no route expires
	Now        time.Time
}

// Serves reports whether a host name is within the edge's domains.
func (e Edge) Serves(host string) bool {
	return len(e.Domains) == 0 || slices.ContainsFunc(e.Domains, func(domain string) bool { return inDomain(host, domain) })
}

// Decide returns the table that follows from the one before, and from all current claims in any order.
// It returns before itself if nothing has changed.
func Decide(before *Table, claims []Claim, e Edge) *Table {
	e.Now = e.Now.Truncate(time.Millisecond).UTC() // as precise as a Decision
	for range maxPasses {
		next := newDecider(before, claims, e).table()
		if slices.Equal(next.routes, before.routes) && slices.Equal(next.refusals, before.refusals) {
			break
		}
		before = next
	}
	return before
}

// maxPasses bounds the work of Decide. It repeats its pass because a route that ends may make room for a
// refused claim. The second pass usually changes nothing.
const maxPasses = 8

// NextExpiry returns when time alone may change the result of Decide after now, or zero if it never does.
func NextExpiry(t *Table, now time.Time) (next time.Time) {
	for _, r := range t.routes {
		for _, since := range []time.Time{r.VacantSince, r.LeftHome} {
			if end := since.Add(KeepFor); end.After(now) && (next.IsZero() || end.Before(next)) {
				next = end
			}
		}
	}
	return next
}

// table decides the home's routes first. Other regions get what those leave.
func (d *decider) table() *Table {
	var left []Pattern
	for _, p := range d.patterns {
		if r, found := d.homeRoute(p); found {
			d.add(r)
		} else {
			left = append(left, p)
		}
	}
	d.home = NewTable(d.Home, slices.Clone(d.routes), nil)
	for _, p := range left {
		if r, found := d.foreignRoute(p); found {
			d.add(r)
			continue
		}
		for _, c := range d.claims[p] {
			d.refuse(d.check(c))
		}
	}
	routes := slices.DeleteFunc(d.routes, func(r Route) bool { return d.usage.evicted[r.Pattern] })
	return NewTable(d.Home, routes, d.firstRefusals())
}

// homeRoute returns the route that the home keeps or gets for a pattern. No foreign route is in its way.
func (d *decider) homeRoute(p Pattern) (Route, bool) {
	if d.before[p].Region == d.Home {
		if r, kept := d.keep(p); kept && r.Region == d.Home {
			if old, found := d.admit(d.rollback(r)); found {
				return old, true
			}
			return r, true
		}
	}
	return d.admit(d.homeClaims(p))
}

// rollback returns the home's healthy claims of the app that a route was moved from, if its new app runs
// only abroad. No other rival counts, or a mislabelled app would take the route during a restart.
func (d *decider) rollback(r Route) []Claim {
	if r.LeftHome.IsZero() || r.Vacant() {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(d.homeClaims(r.Pattern)), func(c Claim) bool { return c.App != r.Displaced || c.Idle })
}

// foreignRoute returns the route of a pattern for which the home has none.
func (d *decider) foreignRoute(p Pattern) (Route, bool) {
	_, covered := first(d.homeRoutesAgainst(p), p.Path)
	if r, kept := d.keep(p); kept && (r.isWelcome() || !covered) {
		return r, true
	}
	return d.admit(d.claims[p])
}

// add adds a route, and refuses the other claims on its pattern.
func (d *decider) add(r Route) {
	// While the home's machines are only absent, the pool stays, so that a deploy does not change it.
	r.SkipsHome = d.Home != "" && (r.Region != d.Home || !r.LeftHome.IsZero() && d.RunsAtHome(r.App))
	d.routes = append(d.routes, r)
	for _, c := range d.claims[r.Pattern] {
		d.refuse(Refusal{Claim: c, Reason: Taken, Holder: r})
	}
}

// keep returns the route that a pattern had, unless it has ended or has a successor.
func (d *decider) keep(p Pattern) (Route, bool) {
	r, had := d.before[p]
	if !had {
		return Route{}, false
	}
	decision := d.decisions[p]
	if decision.App != r.App && d.hasSuccessor(p) {
		return Route{}, false
	}
	r = d.follow(r)
	r.Accepted = r.Accepted || decision.App == r.App // it stays accepted while its successor is awaited
	unusable := r.Vacant() && d.MayUse != nil && !d.MayUse(r.Region)
	yields := d.hasExpired(r.LeftHome) && len(d.homeClaims(p)) > 0 // other regions do not prolong it against the home
	return r, !unusable && !yields && !decision.removes(r) && !d.hasExpired(r.VacantSince)
}

func (d *decider) hasExpired(since time.Time) bool {
	return !since.IsZero() && !d.Starting && d.Now.Sub(since) >= KeepFor
}

// hasSuccessor reports whether the accepted app takes a pattern. While the home claims the pattern, only
// its claims count. While the holder takes traffic, the successor must too, so that a rename fails no request.
func (d *decider) hasSuccessor(p Pattern) bool {
	holderServes := slices.ContainsFunc(d.claims[p], func(c Claim) bool { return c.App == d.before[p].App && !c.Idle })
	claimedAtHome := len(d.homeClaims(p)) > 0
	return slices.ContainsFunc(d.claims[p], func(c Claim) bool {
		return d.isAccepted(c) && (c.Region == d.Home || !claimedAtHome) && (!c.Idle || !holderServes)
	})
}

// follow updates a route from the claims of its app.
func (d *decider) follow(r Route) Route {
	c, claimed := d.ownClaim(r)
	if r.Region == d.Home && c.Region != d.Home {
		r.LeftHome = cmp.Or(r.LeftHome, d.Now)
	}
	if !claimed {
		r.VacantSince = cmp.Or(r.VacantSince, d.Now)
		return r
	}
	r.VacantSince = time.Time{}
	r.Service = c.Service
	r.Protocol = c.Protocol
	if r.Region != d.Home || c.Region == d.Home || d.hasExpired(r.LeftHome) {
		r.Moved = c.Region != d.Home && (r.Moved || r.Region == d.Home)
		r.Region = c.Region
		r.LeftHome = time.Time{}
	}
	return r
}

// ownClaim returns the claim that a route follows. Among those of its app in the nearest regions, it
// prefers one that changes nothing. A foreign claim changes no service under a host name of the home.
func (d *decider) ownClaim(r Route) (best Claim, found bool) {
	for _, c := range d.claims[r.Pattern] {
		trusted := c.Region == d.Home || d.isAccepted(c)
		switch {
		case c.App != r.App:
		case found && d.Distance(c.Region) > d.Distance(best.Region):
			return best, true
		case c.Service == r.Service && c.Protocol == r.Protocol:
			return c, true
		case !found && (trusted || c.Service == r.Service || r.Region != d.Home && d.home.site(r.Host) == nil):
			best = c
			found = true
		}
	}
	return best, found
}

// admit returns a new route from the best of some claims on one pattern.
func (d *decider) admit(claims []Claim) (Route, bool) {
	if len(claims) == 0 {
		return Route{}, false
	}
	p := claims[0].Pattern
	if i := slices.IndexFunc(claims, d.isAccepted); i > 0 && d.hasSuccessor(p) {
		claims = slices.Concat(claims[i:i+1], claims)
	}
	for _, c := range claims {
		if d.check(c).Reason == "" {
			r := Route{Pattern: p, App: c.App, Service: c.Service, Protocol: c.Protocol, Region: c.Region, Since: d.Now, Accepted: d.isAccepted(c)}
			r.Displaced = d.displacedBy(c)
			d.makeRoom(c)
			d.usage.add(d.before[p], -1)
			d.usage.add(r, 1)
			return r, true
		}
	}
	return Route{}, false
}

// displacedBy returns Route.Displaced for a claim that gets its pattern.
func (d *decider) displacedBy(c Claim) string {
	switch old := d.before[c.Pattern]; {
	case old.App == c.App:
		return old.Displaced
	case old.Region == d.Home && d.isAccepted(c):
		return old.App
	}
	return ""
}
