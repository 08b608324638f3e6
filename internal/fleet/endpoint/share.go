package endpoint

import "iter"

// region has the targets of one region, for a proxy with a home.
type region struct {
	targets []Target // at least one
	started int      // see Started
	healthy int
	best    int     // healthy machines without a warning, on a node that runs
	share   float64 // of the traffic; the shares of a pool may add up to less than 1
	next    bool    // it is the backup of the regions that have a share
}

func regionOf(targets []Target) region {
	r := region{targets: targets}
	for i := range targets {
		t := &targets[i]
		if Started(t.Endpoint) {
			r.started += t.machines()
		}
		if Healthy(t.Endpoint) {
			r.healthy += t.machines()
		}
		if flawless(t.Endpoint) {
			r.best += t.machines()
		}
	}
	return r
}

// Started reports whether a machine counts among those that its region should have.
func Started(e *Endpoint) bool { return !e.Terminating && !e.Expired }

// Healthy reports whether a machine counts towards its region's capacity.
func Healthy(e *Endpoint) bool { return !e.Failing && (!e.Suspect || e.Restarting) }

func flawless(e *Endpoint) bool { return !e.Failing && !e.Suspect && !e.Warning }

// first returns a machine, for the fields that all machines of the region share.
func (r *region) first() *Endpoint { return r.targets[0].Endpoint }

// capacity returns how much of the traffic that reaches it the region takes.
func (r *region) capacity() float64 { return Capacity(r.healthy, r.started) }

// Capacity returns how much of the traffic that reaches it a region takes, from 0 to 1. The arguments count
// its machines that are Healthy, and those that have Started.
func Capacity(healthy, started int) float64 {
	return min(1, 2*float64(healthy)/float64(max(started, 1)))
}

// isHealthyHome reports whether the pool needs no other region, not even as a backup.
func (r *region) isHealthyHome() bool {
	return AtHome(r.first()) && !r.first().Silent && r.capacity() == 1
}

// divide gives each region its share of the traffic, and marks the backup regions. A foreign region
// that may be dead gets no share. divide reports whether any region has a share.
func divide(regions []region) (shared bool) {
	left := 1.0
	for len(regions) > 0 {
		n := 1
		for n < len(regions) && level(regions[n].first()) == level(regions[0].first()) {
			n++
		}
		equals := regions[:n]
		regions = regions[n:]
		healthy := 0
		passedOn := left
		for _, r := range equals {
			healthy += r.healthy
			passedOn *= 1 - r.capacity()
		}
		if healthy == 0 {
			continue
		}
		if left == 0 || mayBeDead(equals[0].first()) {
			for i := range equals {
				equals[i].next = true
			}
			break
		}
		for i, r := range equals {
			equals[i].share = (left - passedOn) * float64(r.healthy) / float64(healthy)
		}
		left = passedOn
	}
	return left < 1
}

// runs yields the longest parts of a list whose elements are all alike.
func runs(list []Target, alike func(a, b *Target) bool) iter.Seq[[]Target] {
	return func(yield func([]Target) bool) {
		for len(list) > 0 {
			n := 1
			for n < len(list) && alike(&list[0], &list[n]) {
				n++
			}
			if !yield(list[:n]) {
				return
			}
			list = list[n:]
		}
	}
}

func sameRegion(a, b *Target) bool { return a.Region == b.Region }

func sameRank(a, b *Target) bool { return a.Rank == b.Rank }
