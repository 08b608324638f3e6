package core

import (
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
)

// roster has the machines of an app in the proxy's order, before the pool's rule applies.
type roster struct {
	candidates []Endpoint
	asleep     []Endpoint
	refusals   []refusal
	regions    censuses
	sockets    *endpoint.Sockets // of the candidates; may be nil
	ledger     *ledger           // nil for a small app
}

// chooser makes the endpoints of one app from its claims.
type chooser struct {
	c      *Core
	name   string
	a      *app
	claims int // how many the app has
}

// choose replaces the app's choice.
func (ch chooser) choose() {
	a := ch.a
	var r roster
	if ch.canUpdate() {
		r = ch.updateRoster()
	} else {
		r = ch.newRoster()
	}
	before := a.chosen
	a.chosen = choice{asleep: r.asleep, claims: ch.claims, regionsVersion: ch.c.regions.version, ledger: r.ledger}
	if sameSlice(r.candidates, before.arranged()) {
		a.chosen.endpoints = before.endpoints
		a.chosen.unhealthy = before.unhealthy
	} else {
		a.chosen.endpoints, a.chosen.unhealthy = r.sockets.Offered(r.candidates)
	}
	if !sameSlice(r.candidates, a.chosen.endpoints) {
		a.chosen.candidates = r.candidates
	}
	// A reader can tell by the slice that nothing has changed. But a ledger needs the very HostNames that it has given out.
	if r.ledger == nil && endpoint.Equal(before.asleep, r.asleep) {
		a.chosen.asleep = before.asleep
	}
	a.chosen.idle = uint32(r.regions.current() - len(a.chosen.endpoints))
	a.ranAtHome = len(endpoint.HomeOf(r.candidates)) > 0 || a.ranAtHome && !fellAsleepAtHome(before.asleep, r.asleep)
	ch.c.setRefusals(ch.name, r.refusals)
	ch.c.spills.note(ch.name, a, r)
	for region, p := range a.parts { // in any order
		p.claims = shrink(p.claims)
		p.isChosen = true
		p.contact = ch.c.contactOf(a, region)
		p.ledger = r.ledger
	}
}

// newRoster decodes all claims of an app, and collects its routes.
func (ch chooser) newRoster() roster {
	c := ch.c
	c.work += ch.claims
	parts := resolveMoves(ch.a.parts, c.Place.Home)
	regions := make(censuses, 0, len(parts))
	for _, region := range slices.Sorted(maps.Keys(parts)) {
		if c.mayUse(region) {
			regions = append(regions, census{region: region})
		}
	}
	regions.count(parts, +1, c.KeepRoutes)
	regions.updateNames()
	c.Routes.collectClaims(ch.name, regions)
	candidates, asleep := ch.decode(parts, regions, ch.claims)
	refusals := c.admit(nil, candidates)
	c.place().ArrangeAsleep(asleep)
	return roster{
		candidates: shrink(c.place().Arrange(candidates)), asleep: shrink(asleep), refusals: refusals, regions: regions,
		ledger: newLedger(regions, len(parts), ch.claims),
	}
}

// decode returns the machines in a result of resolveMoves, with the host names that regions has. It reserves
// memory for some claims.
func (ch chooser) decode(parts map[string]*part, regions censuses, claims int) (candidates, asleep []Endpoint) {
	c := ch.c
	candidates = slices.Grow(candidates, claims)
	addresses := make([]string, 0, claims)
	for _, r := range regions {
		p := parts[r.region]
		contact := c.contactOf(ch.a, r.region)
		common := Endpoint{
			App: ch.name, Region: r.region, Locality: c.regions.locality(r.region), Suspect: c.regions.isDrained(r.region),
			Silent: contact.silent, PortsAnswer: contact.portsAnswer,
		}
		firstCandidate := len(candidates)
		firstAsleep := len(asleep)
		var sleepers int
		candidates, sleepers = p.endpoints(candidates, flagsOfCandidates, common, &addresses)
		if sleepers > 0 {
			asleep, _ = p.endpoints(slices.Grow(asleep, sleepers), flagAsleep, common, &addresses)
		}
		c.Probes.demote(ch.name, p, candidates[firstCandidate:])
		p.nameHosts(r.names, candidates[firstCandidate:], asleep[firstAsleep:]) // it needs a machine for each claim
		if len(c.lockedOut) > 0 {
			candidates = candidates[:firstCandidate+len(slices.DeleteFunc(candidates[firstCandidate:], c.isLockedOut))]
			asleep = asleep[:firstAsleep+len(slices.DeleteFunc(asleep[firstAsleep:], c.isLockedOut))]
		}
	}
	return candidates, asleep
}

// SetLockedOut replaces the sorted REGION/NAME of the workers whose last host is revoked. Their machines get
// no traffic, unless a node vouches for them. A region cannot say so itself once all its nodes are revoked.
func (c *Core) SetLockedOut(workers []string) {
	c.lockedOut = workers
	c.regions.version++
	c.changeAll()
}

func (c *Core) isLockedOut(e Endpoint) bool {
	_, found := slices.BinarySearch(c.lockedOut, e.Region+"/"+e.Worker)
	return found && (e.Suspect || e.Silent)
}
