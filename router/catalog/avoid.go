package catalog

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
)

// order shuffles equally good machines by their weights, and puts those that could not be reached
// recently last.
func (t *Transport) order(list []endpoint.Target) {
	endpoint.Shuffle(list, rand.Float64)
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	if now.After(t.avoidUntil) {
		clear(t.avoided)
		return
	}
	sortByClass(list, func(m *endpoint.Target) uint8 { return t.lateness(m.Addr, now) })
}

// lateness returns 2 for a port that has failed recently, 1 for another port of a silent host, and else 0. The
// caller holds t.mu.
func (t *Transport) lateness(at netip.AddrPort, now time.Time) uint8 {
	isRecent := func(at netip.AddrPort) bool {
		failed, found := t.avoided[at]
		return found && now.Sub(failed) < avoidFor
	}
	switch {
	case isRecent(at):
		return 2
	case isRecent(netip.AddrPortFrom(at.Addr(), 0)):
		return 1
	}
	return 0
}

// sortByClass is a stable sort by a few small numbers. It asks once for the class of each machine.
func sortByClass(list []endpoint.Target, classOf func(*endpoint.Target) uint8) {
	classes := make([]uint8, len(list))
	for i := range list {
		classes[i] = classOf(&list[i])
	}
	if slices.IsSorted(classes) {
		return
	}
	unsorted := slices.Clone(list)
	list = list[:0]
	for class := range slices.Max(classes) + 1 {
		for i := range unsorted {
			if classes[i] == class {
				list = append(list, unsorted[i])
			}
		}
	}
}

// avoid notes that a port has failed. If its host did not answer at all, the other machines at
// that address are tried late too.
func (t *Transport) avoid(at netip.AddrPort, hostSilent bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	if len(t.avoided) >= maxAvoided {
		clear(t.avoided)
	}
	t.avoided[at], t.avoidUntil = now, now.Add(avoidFor)
	if hostSilent {
		t.avoided[netip.AddrPortFrom(at.Addr(), 0)] = now
	}
}
