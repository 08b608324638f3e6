package watch

import (
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
)

// condition is the state of a region's stream, as far as the status of its apps depends on it.
type condition struct {
	connected, hasStatus bool
	overdue              bool // the gateway's last status is too old
	gateway              coverage.State
	lostReason           string
}

// Tick updates what depends on the time. Call it about once a second.
func (r *Region) Tick(now instant.Instant) {
	r.reconcileAll(now)
	r.Gate.Tick()
}

// reconcileAll looks at all apps only if the stream's condition has changed, so a router that is far behind
// does not fall further behind by it.
func (r *Region) reconcileAll(now instant.Instant) {
	r.noteCondition(now)
	if !r.allDue {
		return
	}
	r.allDue = false
	for _, it := range r.selectApps(everyApp) {
		r.reconcile(it, now)
	}
}

// noteCondition makes reconcileAll look at all apps if the stream's condition has changed.
func (r *Region) noteCondition(now instant.Instant) {
	g := &r.gateway
	c := condition{
		connected: g.connected, hasStatus: g.hasStatus, overdue: now.Since(g.statusAt) > coverage.MaxAge,
		gateway: g.status.State, lostReason: g.lostReason,
	}
	if c != r.condition {
		r.condition = c
		r.allDue = true
	}
}

// confirmedAt returns when the app's machines were last confirmed as complete.
func (r *Region) confirmedAt(it *interest) instant.Instant {
	if it.complete {
		return r.gateway.readyAt
	}
	return it.confirmedAt
}

// markIncomplete notes that the app's machines may differ from those of the gateway from now on.
func (r *Region) markIncomplete(it *interest) {
	it.confirmedAt = r.confirmedAt(it)
	it.complete = false
}
