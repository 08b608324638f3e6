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
	regions    censuses
	sockets    *endpoint.Sockets // of the candidates; may be nil
	ledger     *ledger           // nil for a small app
}

// newRoster decodes all claims of an app, and collects its routes.
func (c *Core) newRoster(name string, a *app, claims int) roster {
	c.work += claims
	parts := c.resolveMoves(a.parts)
	regions := make(censuses, 0, len(parts))
	for _, region := range slices.Sorted(maps.Keys(parts)) {
		if c.mayUse(region) {
			regions = append(regions, census{region: region})
		}
	}
	regions.count(parts, +1, c.KeepRoutes)
	regions.updateNames(c.Place.Home)
	c.collectClaims(name, regions)
	candidates, asleep := c.decode(name, a, parts, regions, claims)
	c.place().ArrangeAsleep(asleep)
	return roster{
		candidates: shrink(c.place().Arrange(candidates)), asleep: shrink(asleep), regions: regions,
		ledger: newLedger(regions, len(parts), claims),
	}
}

// decode returns the machines in a result of resolveMoves, with the host names that regions has. It reserves
// memory for some claims.
func (c *Core) decode(name string, a *app, parts map[string]*part, regions censuses, claims int) (candidates, asleep []Endpoint) {
	candidates = slices.Grow(candidates, claims)
	addresses := make([]string, 0, claims)
	for _, r := range regions {
		p := parts[r.region]
		common := Endpoint{App: name, Region: r.region, Locality: c.regions.locality(r.region), Suspect: c.regions.isDrained(r.region), Silent: c.isSilent(a, r.region)}
		firstCandidate := len(candidates)
		firstAsleep := len(asleep)
		var sleepers int
		candidates, sleepers = p.endpoints(candidates, flagsOfCandidates, common, &addresses)
		if sleepers > 0 {
			asleep, _ = p.endpoints(slices.Grow(asleep, sleepers), flagAsleep, common, &addresses)
		}
		c.demote(name, p, candidates[firstCandidate:])
		p.nameHosts(r.names, candidates[firstCandidate:], asleep[firstAsleep:])
	}
	return candidates, asleep
}
