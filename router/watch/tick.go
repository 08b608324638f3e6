package watch

import (
	"maps"
	"slices"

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

// Tick updates what depends on the time. Call it about once a second. It looks at all apps only if
// the stream's condition has changed, so a router that is far behind does not fall further behind by it.
func (r *Region) Tick(now instant.Instant) {
	r.noteCondition(now)
	maps.DeleteFunc(r.timed, func(it *interest, _ struct{}) bool { return !it.isTimed() })
	var due []*interest
	if r.allDue {
		due = r.selectApps(everyApp)
	} else if len(r.timed) > 0 {
		due = slices.SortedFunc(maps.Keys(r.timed), compareApps)
	}
	r.allDue = false
	for _, it := range due {
		r.reconcile(it, now)
	}
	r.requestQueued(now)
	if len(r.timed) == 0 {
		r.timed = nil // after a restart it had every app, and a map never shrinks
	}
}

// noteCondition makes the next Tick look at all apps if the stream's condition has changed.
func (r *Region) noteCondition(now instant.Instant) {
	c := condition{
		connected: r.connected, hasStatus: r.hasStatus, overdue: now.Since(r.statusAt) > coverage.MaxAge,
		gateway: r.gatewayStatus.State, lostReason: r.lostReason,
	}
	if c != r.condition {
		r.condition, r.allDue = c, true
	}
}

// isTimed reports whether time alone changes something for the app: a catch-up expires, and
// Event.Waits depends on the length of a wait.
func (it *interest) isTimed() bool { return len(it.catchups) > 0 || it.waits }

// startTicks makes each Tick look at an app, for as long as it is timed.
func (r *Region) startTicks(it *interest) {
	if r.timed == nil {
		r.timed = map[*interest]struct{}{}
	}
	r.timed[it] = struct{}{}
}

// confirmedAt returns when the app's machines were last confirmed as complete.
func (r *Region) confirmedAt(it *interest) instant.Instant {
	if it.complete {
		return r.readyAt
	}
	return it.confirmedAt
}

// markIncomplete notes that the app's machines may differ from those of the gateway from now on.
func (r *Region) markIncomplete(it *interest) { it.confirmedAt, it.complete = r.confirmedAt(it), false }
