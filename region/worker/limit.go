package worker

import (
	"maps"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

const (
	burst      = 10               // writes that a machine may have at once
	refill     = 15 * time.Second // after that, one in this time
	shortLived = 5 * time.Second  // a machine that ends sooner counts against its app
)

// limits bounds the writes of machines that keep changing. Each machine has a token bucket for its
// writes. Each app has one for machines that end at once, as in a crash loop that makes a new id
// each time; while it is empty, the app's new machines must last for a while to be published.
//
// A write that takes traffic away is free. There are at most three of these after each other write.
// Falling asleep and waking are free too, because a request may wait for them. Only the node limits them.
type limits struct {
	machines, apps buckets
	unsteady       map[string]string // id → source, of machines that were delayed and whose bucket is still low
	waiting        bool              // a write was delayed in the last round
}

// buckets holds for each key the time at which its bucket is full again.
type buckets map[string]time.Time

// tokens returns how many tokens a bucket has.
func (b buckets) tokens(key string, now time.Time) int {
	return int((burst*refill - max(b[key].Sub(now), 0)) / refill)
}

func (b buckets) take(key string, now time.Time) {
	b[key] = now.Add(min(max(b[key].Sub(now), 0)+refill, burst*refill))
}

func newLimits() limits {
	return limits{machines: buckets{}, apps: buckets{}, unsteady: map[string]string{}}
}

// allow reports whether the row of e may be written now. The node has row, or nil.
func (l *limits) allow(e *entry, row *regionv1.Machine, now time.Time) bool {
	switch {
	case isFree(e, row):
		return true
	case l.machines.tokens(e.id, now) == 0:
		l.unsteady[e.id] = e.source.Name
	case row != nil || l.apps.tokens(e.want.App, now) > 0 || now.Sub(e.born) >= shortLived:
		return true
	}
	l.waiting = true
	return false
}

func (l *limits) wrote(e *entry, before *regionv1.Machine, now time.Time) {
	if !isFree(e, before) {
		l.machines.take(e.id, now)
	}
	e.waking = e.want.State == starting && (e.waking || claim.Sleeps(before))
}

func (l *limits) ended(e *entry, now time.Time) {
	if !e.source.Trusted && now.Sub(e.born) < shortLived {
		l.apps.take(e.want.App, now)
	}
}

// forget begins a round, and removes what no longer limits anything.
func (l *limits) forget(now time.Time) {
	full := func(_ string, at time.Time) bool { return !at.After(now) }
	maps.DeleteFunc(l.machines, full)
	maps.DeleteFunc(l.apps, full)
	maps.DeleteFunc(l.unsteady, func(id, _ string) bool { return l.machines.tokens(id, now) >= burst/2 })
	l.waiting = false
}

func (l *limits) delays() bool { return l.waiting || len(l.unsteady) > 0 }

// mayLoop reports whether a write could be part of a loop, which the node should delay. It cannot if
// it takes traffic away, or if the machine has had few writes. Free writes are not counted.
func (l *limits) mayLoop(e *entry, row *regionv1.Machine, now time.Time) bool {
	if losesTraffic(e, row) {
		return false
	}
	return isFree(e, row) || l.machines.tokens(e.id, now) < burst/2
}

func isFree(e *entry, row *regionv1.Machine) bool {
	return e.source.Trusted || losesTraffic(e, row) || sleepsOrWakes(e, row)
}

// losesTraffic reports whether a write takes traffic from a machine. The node has row, or nil.
func losesTraffic(e *entry, row *regionv1.Machine) bool {
	return row != nil && traffic(e.want) < traffic(row)
}

// sleepsOrWakes reports whether a write puts a machine to sleep, or is a step from there to started.
func sleepsOrWakes(e *entry, row *regionv1.Machine) bool {
	return row != nil && (claim.Sleeps(row) != claim.Sleeps(e.want) || e.waking && e.want.State == started)
}

// fullTraffic is the highest result of traffic.
const fullTraffic = 2

// traffic orders rows by how much traffic they get: none, only as a last resort, or their share.
func traffic(row *regionv1.Machine) int {
	switch traits := trait.ForTraffic(row.Metadata); {
	case traits.EffectiveWeight() == 0 || row.State != started && !traits.Terminating:
		return 0
	case row.State == started && row.Health != failing:
		return fullTraffic
	case traits.IsLastResort():
		return 1
	}
	return 0
}
