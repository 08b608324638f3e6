package endpoint

import (
	"slices"
	"sort"
)

// Rearrange updates a result of Arrange: next replaces old. An old machine need not be in the list, and may
// have been demoted differently there. Rearrange modifies old and next, and updates sockets, which must be
// those of arranged. The result is a copy, or arranged itself if nothing is removed or inserted.
func (p Place) Rearrange(arranged, old, next []Endpoint, sockets *Sockets) []Endpoint {
	var removed []int
	for i := range old {
		if at, found := p.find(arranged, &old[i]); found {
			removed = append(removed, at)
			sockets.remove(&arranged[at])
		}
	}
	next = p.Arrange(next)
	for i := range next {
		sockets.add(&next[i])
	}
	return replace(arranged, removed, next, p.compare)
}

// find returns the position of a machine, whatever Demote has done to it. It modifies e.
func (p Place) find(arranged []Endpoint, e *Endpoint) (at int, found bool) {
	if p.Home != "" {
		e.Distance = p.Distance(e.Region, e.Locality)
	}
	for demotion := 0; demotion < 3 && !found; demotion++ {
		e.Failing = demotion > 0
		e.Unreachable = demotion > 1
		at, found = search(arranged, e, p.compare)
	}
	return at, found
}

// RearrangeAsleep is Rearrange for a result of ArrangeAsleep.
func (p Place) RearrangeAsleep(arranged, old, next []Endpoint) []Endpoint {
	p.ArrangeAsleep(old)
	p.ArrangeAsleep(next)
	var removed []int
	for i := range old {
		if at, found := search(arranged, &old[i], p.compareAsleep); found {
			removed = append(removed, at)
		}
	}
	return replace(arranged, removed, next, p.compareAsleep)
}

// search returns the position of a machine in a sorted list, or where to insert it.
func search(list []Endpoint, e *Endpoint, compare func(a, b *Endpoint) int) (at int, found bool) {
	return sort.Find(len(list), func(i int) int { return compare(e, &list[i]) })
}

// replace merges two sorted lists, and leaves out some positions of the first.
func replace(list []Endpoint, removed []int, next []Endpoint, compare func(a, b *Endpoint) int) []Endpoint {
	if len(removed)+len(next) == 0 {
		return list
	}
	slices.Sort(removed)
	out := make([]Endpoint, 0, len(list)-len(removed)+len(next))
	from := 0
	copyUpTo := func(end int) {
		for ; len(removed) > 0 && removed[0] < end; removed = removed[1:] {
			out = appendInSteps(out, list[from:removed[0]])
			from = removed[0] + 1
		}
		out = appendInSteps(out, list[from:end])
		from = end
	}
	for i := range next {
		at, _ := search(list, &next[i], compare)
		copyUpTo(at)
		out = append(out, next[i])
	}
	copyUpTo(len(list))
	return out
}

// appendInSteps is append for a long list. The runtime cannot interrupt a copy, and a garbage collector
// that waits for one spins. So this copies a little at a time, and yields to it in between.
func appendInSteps(out, list []Endpoint) []Endpoint {
	for step := range slices.Chunk(list, 64) {
		out = appendStep(out, step)
	}
	return out
}

// appendStep is a call, at which a goroutine can be stopped.
//
//go:noinline
func appendStep(out, step []Endpoint) []Endpoint { return append(out, step...) }
