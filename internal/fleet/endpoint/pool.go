package endpoint

import (
	"math"
	"slices"
)

// role says why a machine is in the pool of a proxy with a home. The proxy tries the roles in this
// order. The machines of the first role that has any get the traffic, and the others are backups.
type role int8

const (
	serving       role = iota // it is healthy, and its region has a share
	passedOver                // the same, but at least half of its region's machines are better
	nextRegion                // it is healthy, and in the first region without a share
	suspect                   // its node is dead, or it is being drained
	silentRegion              // it was healthy when its foreign region last answered, and that has no share
	silentSuspect             // it was suspect then
	terminating               // it got its stop signal, and no machine is sure to answer
	lastResort                // its checks fail or its port has refused probes, and no machine is sure to answer
	expired                   // its host has expired, and no machine is sure to answer
	unreachable               // its host does not answer probes, and no machine is sure to answer
	unused
)

// pool sets the Rank and Load of targets for a proxy with a home, and removes those that the proxy
// does not need. The targets are in the order of Arrange. It works in place.
func pool(targets []Target) []Target {
	targets = setRanks(targets)
	for rank := range runs(targets, sameRank) {
		setLoads(rank)
	}
	return targets
}

// setRanks is the part of pool that reads no weight. It sets each Load to the share of the target's region.
func setRanks(targets []Target) []Target {
	regions := make([]region, 0, 8)
	for own := range runs(targets, sameRegion) {
		r := regionOf(own)
		regions = append(regions, r)
		if r.isHealthyHome() {
			targets = own
			break
		}
	}
	shared := divide(regions)
	anySure := slices.ContainsFunc(regions, func(r region) bool { return r.healthy > 0 && !r.first().Silent })
	for _, r := range regions {
		for i := range r.targets {
			t := &r.targets[i]
			t.role = r.roleOf(t.Endpoint, shared, anySure)
			t.Load = r.share
		}
	}
	targets = sortByRole(targets)
	rank := 0
	for equals := range runs(targets, equallyGood) {
		for i := range equals {
			equals[i].Rank = rank
		}
		rank++
	}
	return targets
}

// sortByRole removes the unused targets, and sorts the others. Usually they are sorted already.
func sortByRole(targets []Target) []Target {
	n := 0
	isSorted := true
	for i := range targets {
		if targets[i].role == unused {
			continue
		}
		isSorted = isSorted && (n == 0 || targets[n-1].role <= targets[i].role)
		if n != i {
			targets[n] = targets[i]
		}
		n++
	}
	clear(targets[n:])
	if !isSorted {
		slices.SortStableFunc(targets[:n], func(a, b Target) int { return int(a.role - b.role) })
	}
	return targets[:n]
}

// roleOf returns the role of one of the region's machines. shared says that some region has a
// share, and anySure that some region answers and has a healthy machine.
func (r *region) roleOf(e *Endpoint, shared, anySure bool) role {
	switch {
	case e.Gone, e.Failing && anySure:
		return unused
	case e.Unreachable:
		return unreachable
	case e.Expired:
		return expired
	case e.Terminating:
		return terminating
	case e.Failing:
		return lastResort
	case shared && r.share == 0 && !AtHome(e) && !(r.next && Healthy(e)):
		return unused
	case silentAbroad(e) && Healthy(e) && r.share == 0:
		return silentRegion
	case silentAbroad(e) && !Healthy(e):
		return silentSuspect
	case !Healthy(e):
		return suspect
	case r.next:
		return nextRegion
	case !flawless(e) && 2*r.best >= r.started:
		return passedOver
	}
	return serving
}

func equallyGood(a, b *Target) bool {
	return a.role == b.role && (a.role == serving || level(a.Endpoint) == level(b.Endpoint))
}

// setLoads sets the loads of one rank, so that a weight counts only within its region. The Load of
// a serving target must be its region's share. Among backups, a region counts by its machines.
func setLoads(rank []Target) {
	if !spansRegions(rank) {
		for i := range rank {
			rank[i].Load = float64(Weight(rank[i].Endpoint))
		}
		limitWeights(rank)
		return
	}
	for own := range runs(rank, sameRegion) {
		share := 0.0
		weights := 0.0
		for i := range own {
			share += float64(own[i].machines())
			weights += float64(own[i].machines() * Weight(own[i].Endpoint))
		}
		if own[0].role == serving {
			share = own[0].Load
		}
		for i := range own {
			own[i].Load = share * float64(Weight(own[i].Endpoint)) / weights
		}
	}
	limited := limitLoads(rank)
	lightest, heaviest := loadRange(rank)
	for i := range rank {
		if heaviest < 1.001*lightest {
			rank[i].Load = 1 // a proxy's files need no weights then
		} else {
			rank[i].Load *= math.MaxUint16 / heaviest // large, so that rounding keeps the shares
		}
	}
	if limited {
		weighByLoads(rank)
	}
}

// loadRange returns the least and the greatest Load of a rank.
func loadRange(rank []Target) (lightest, heaviest float64) {
	lightest = math.Inf(1)
	for i := range rank {
		lightest = min(lightest, rank[i].Load)
		heaviest = max(heaviest, rank[i].Load)
	}
	return lightest, heaviest
}

// spansRegions reports whether several regions share a rank, for a proxy with a home.
func spansRegions(rank []Target) bool {
	if rank[0].Distance == noHome {
		return false
	}
	for i := range rank {
		if rank[i].Region != rank[0].Region {
			return true
		}
	}
	return false
}
