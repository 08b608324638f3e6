package watch

import (
	"cmp"
	"fmt"

	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
)

// updateStatus queues the app's status for all subscribers if it changed.
func (r *Region) updateStatus(it *interest, now instant.Instant) {
	r.noteCondition(now) // it may change back before the next Tick
	p, waits := r.part(it, now), r.pending(it)
	if p.State == it.toldState && p.Detail == it.toldDetail && waits == it.toldPending {
		return
	}
	it.toldState, it.toldDetail, it.toldPending = p.State, p.Detail, waits
	for _, sub := range it.allSubscribers() {
		r.statusEvents(it, sub).status = true
	}
}

// part returns the app's coverage in this region.
func (r *Region) part(it *interest, now instant.Instant) coverage.Part {
	p := coverage.Part{Region: r.name, State: coverage.Stale, Age: -1}
	if it.everComplete {
		p.Age = now.Since(r.confirmedAt(it))
	}
	switch {
	case it.fault != "":
		p.State, p.Detail = coverage.Refused, it.fault
	case !r.connected:
		p.Detail = cmp.Or(r.lostReason, "not connected to a gateway yet")
		if !it.everComplete {
			p.State = coverage.Unreachable
		}
	case !r.hasStatus || now.Since(r.statusAt) > coverage.MaxAge:
		p.Detail = "the gateway has not reported its status recently"
	case r.gatewayStatus.State == coverage.Stale:
		p.Age, p.Withheld, p.Detail = max(p.Age, r.gatewayStatus.Age), r.gatewayStatus.Withheld, "the gateway has not caught up with its region"
	case r.gatewayStatus.State != coverage.Live:
		p.State, p.Detail = coverage.Refused, fmt.Sprintf("the gateway reports the coverage state %v", r.gatewayStatus.State)
	case !it.complete:
		p.Detail = "the initial list of the app's machines is not complete yet"
	default:
		p = coverage.Part{Region: r.name, State: coverage.Live, AsOf: r.statusAt.Time(), Withheld: r.gatewayStatus.Withheld}
	}
	return p
}

// pending reports whether the region's first answer about the app is still on its way: no
// stream has been tried yet, or the stream has not sent all machines. A gateway that is not
// ready also sends them.
func (r *Region) pending(it *interest) bool {
	if !r.connected {
		return r.lostReason == ""
	}
	return it.fault == "" && !it.complete && (!r.hasStatus || !it.synced || r.Live())
}
