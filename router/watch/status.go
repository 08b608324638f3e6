package watch

import (
	"cmp"
	"fmt"

	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
)

// toldStatus is what the subscribers of an app were last told.
type toldStatus struct {
	detail  string
	state   coverage.State
	pending bool
	held    bool // some status has counted machines as held
}

// updateStatus queues the app's status for all subscribers if it changed. It also gives them the first list,
// once the region has sent one or does not answer.
func (r *Region) updateStatus(it *interest, now instant.Instant) {
	r.noteCondition(now) // it may change back before the next Tick
	pending := r.pending(it)
	if !it.open && !pending {
		it.open = true
		for _, sub := range it.subscribers {
			r.queueList(it, sub)
		}
	}
	p := r.part(it, now)
	if next := (toldStatus{p.Detail, p.State, pending, it.told.held}); next != it.told {
		it.told = next
		r.queueStatus(it, it.subscribers)
	}
}

// queueList queues the machines of which a subscriber gets a version.
func (r *Region) queueList(it *interest, sub Subscriber) {
	d := r.outboxes.eventsOf(it, sub)
	d.status = true
	d.changes.reserve(it.machines.len())
	for e := range it.machines.all() {
		k := keyOf(e.Machine)
		if m, _ := r.Gate.Shown(sub, it.app, k, e.Machine); m != "" || r.outboxes.isUngated(sub) {
			d.add(k, false)
		}
	}
}

func (r *Region) queueStatus(it *interest, subs []Subscriber) {
	for _, sub := range subs {
		r.outboxes.statusOf(it, sub).status = true
	}
}

func (r *Region) queueStatusAbroad(it *interest) {
	it.told.held = false
	for _, sub := range it.subscribers {
		if !r.outboxes.isUngated(sub) {
			r.outboxes.statusOf(it, sub).status = true
		}
	}
}

// announceHeld must be called when the number of held machines may have changed. Proxies hear of that if
// the app has no other: they then keep requests waiting, and do not answer that it has no machine.
func (r *Region) announceHeld(it *interest) {
	hidden := r.Gate.Hidden(it.app)
	if it.open && (it.told.held || hidden > 0 && hidden == it.machines.len()) {
		r.queueStatusAbroad(it)
	}
}

// part returns the app's coverage in this region.
func (r *Region) part(it *interest, now instant.Instant) coverage.Part {
	g := &r.gateway
	p := coverage.Part{Region: r.name, State: coverage.Stale, Age: -1}
	isKnown := it.open && it.everComplete
	if isKnown {
		p.Age = now.Since(r.confirmedAt(it))
	}
	switch {
	case it.fault != "":
		p.State = coverage.Refused
		p.Detail = it.fault
	case !g.connected:
		p.Detail = cmp.Or(g.lostReason, "not connected to a gateway yet")
		if !isKnown {
			p.State = coverage.Unreachable
		}
	case !g.hasStatus || now.Since(g.statusAt) > coverage.MaxAge:
		p.Detail = "the gateway has not reported its status recently"
	case g.status.State == coverage.Stale:
		p.Age = max(p.Age, g.status.Age)
		p.Withheld = g.status.Withheld
		p.Detail = "the gateway has not caught up with its region"
	case g.status.State != coverage.Live:
		p.State = coverage.Refused
		p.Detail = fmt.Sprintf("the gateway reports the coverage state %v", g.status.State)
	case !it.complete:
		p.Detail = "the initial list of the app's machines is not complete yet"
	default:
		p = coverage.Part{Region: r.name, State: coverage.Live, AsOf: g.statusAt.Time(), Withheld: g.status.Withheld}
	}
	return p
}

// pending reports whether the region's first answer about the app is still on its way: no
// stream has been tried yet, or the stream has not sent all machines. A gateway that is not
// ready also sends them.
func (r *Region) pending(it *interest) bool {
	if !r.gateway.connected {
		return r.gateway.lostReason == ""
	}
	return it.fault == "" && !it.complete && (!r.gateway.hasStatus || !it.synced || r.Live())
}
