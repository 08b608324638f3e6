package route

import "slices"

// How many routes one region may have at an edge. At a limit, the oldest vacant route makes room for a new one.
const (
	MaxOfRegion   = 10_000
	MaxOfWildcard = 32 // with the same wildcard, because every host name below it may inherit them
)

// usage counts routes for the limits.
type usage struct {
	counts  map[account]int
	spare   map[string][]Route // by region, the vacant routes that may make room; the oldest is last
	evicted map[Pattern]bool   // those that have
}

// account is a region's routes with one wildcard, or all of them if the wildcard is empty.
type account struct{ region, wildcard string }

func newUsage() usage {
	return usage{counts: map[account]int{}, spare: map[string][]Route{}, evicted: map[Pattern]bool{}}
}

func (u usage) add(r Route, n int) {
	u.counts[account{region: r.Region}] += n
	if r.IsWildcard() {
		u.counts[account{r.Region, r.Host}] += n
	}
}

// findSpare fills usage.spare. While the edge starts, a route may be vacant only for lack of news.
func (d *decider) findSpare() {
	for _, p := range d.patterns {
		if r := d.before[p]; r.Vacant() && !r.Accepted && len(d.claims[p]) == 0 && !d.Starting {
			d.usage.spare[r.Region] = append(d.usage.spare[r.Region], r)
		}
	}
	for _, routes := range d.usage.spare { // in any order
		slices.SortStableFunc(routes, func(a, b Route) int { return b.VacantSince.Compare(a.VacantSince) })
	}
}

// roomFor reports whether a claim is at a limit. If so, it returns the index of the spare route that would make
// room, or -1. The routes that a region already has stay, however many they are.
func (d *decider) roomFor(c Claim) (spare int, isFull bool) {
	_, hadRoute := d.before[c.Pattern]
	wildcardIsFull := d.usage.counts[account{c.Region, c.Host}] >= MaxOfWildcard
	if hadRoute || !wildcardIsFull && d.usage.counts[account{region: c.Region}] < d.limitOf(c) {
		return -1, false
	}
	for i, r := range slices.Backward(d.usage.spare[c.Region]) {
		if !wildcardIsFull || r.Host == c.Host {
			return i, true
		}
	}
	return -1, true
}

func (d *decider) hasRoom(c Claim) bool {
	spare, isFull := d.roomFor(c)
	return !isFull || spare >= 0
}

// makeRoom ends a spare route, if a claim needs its place.
func (d *decider) makeRoom(c Claim) {
	if i, _ := d.roomFor(c); i >= 0 {
		spare := d.usage.spare[c.Region]
		d.usage.add(spare[i], -1)
		d.usage.evicted[spare[i].Pattern] = true
		d.usage.spare[c.Region] = slices.Delete(spare, i, i+1)
	}
}

// limitOf returns the number of routes at which a claim's region is full. Previews must not shut out a
// route that an operator has accepted.
func (d *decider) limitOf(c Claim) int {
	if d.Home == "" || c.Region == d.Home || d.MaxForeign == 0 || d.isAccepted(c) {
		return MaxOfRegion
	}
	return d.MaxForeign
}
