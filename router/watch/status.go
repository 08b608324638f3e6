package watch

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
)

// Tick updates what depends on the time. Call it about once a second.
func (r *Region) Tick(now instant.Instant) {
	live := r.Live() && now.Since(r.statusAt) <= coverage.MaxAge
	if live && !r.unsettled {
		return
	}
	r.unsettled = !live
	needsWork := func(it *interest) bool {
		if live && it.isSettled() {
			it.liveAt = r.statusAt
			return false
		}
		r.unsettled = true
		if live && r.awaitsReaders(it) {
			it.liveAt = r.statusAt
			return false
		}
		return !live || !it.awaitsList()
	}
	for _, it := range r.selectApps(needsWork) {
		r.reconcile(it, now)
	}
	r.requestQueued(now)
}

// isSettled reports whether all subscribers have the app's complete list and know that it is live.
// Time changes nothing for such an app, as long as its gateway is fit.
func (it *interest) isSettled() bool { return it.isWhole() && len(it.unsynced) == 0 }

// isWhole reports whether the app's list is complete, and nothing is left to do but to send it.
func (it *interest) isWhole() bool {
	return it.complete && it.fault == "" && it.toldState == coverage.Live && !it.unreported && len(it.catchups) == 0
}

// awaitsReaders reports whether the app is settled once its subscribers have read what is queued for them.
// A client that is far behind has most of its apps in this state, and a tick must not slow it further.
func (r *Region) awaitsReaders(it *interest) bool {
	return it.isWhole() && !it.waits && !slices.ContainsFunc(it.unsynced, func(sub Subscriber) bool {
		d := r.outboxes[sub].apps[it.app]
		return d == nil || !d.synced || !d.inOrder
	})
}

// awaitsList reports whether all subscribers know that the app's list is on its way, and time changes
// nothing for it, as long as its gateway is fit.
func (it *interest) awaitsList() bool {
	return !it.synced && it.fault == "" && it.toldDetail == listOnItsWay && len(it.catchups) == 0
}

const listOnItsWay = "the snapshot is not complete yet"

// updateStatus queues the app's status for all subscribers if it changed.
func (r *Region) updateStatus(it *interest, now instant.Instant) {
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
		p.Age = now.Since(it.liveAt)
	}
	switch {
	case it.fault != "":
		p.State, p.Detail = coverage.Refused, it.fault
	case !r.connected:
		p.Detail = cmp.Or(r.lostReason, "no stream yet")
		if !it.everComplete {
			p.State = coverage.Unreachable
		}
	case !r.hasStatus || now.Since(r.statusAt) > coverage.MaxAge:
		p.Detail = "the gateway does not say how it stands"
	case r.gatewayStatus.State == coverage.Stale:
		p.Age, p.Withheld, p.Detail = max(p.Age, r.gatewayStatus.Age), r.gatewayStatus.Withheld, "the gateway is not fit"
	case r.gatewayStatus.State != coverage.Live:
		p.State, p.Detail = coverage.Refused, fmt.Sprintf("the gateway stands as %v", r.gatewayStatus.State)
	case !it.complete:
		p.Detail = listOnItsWay
	default:
		p = coverage.Part{Region: r.name, State: coverage.Live, AsOf: r.statusAt.Time(), Withheld: r.gatewayStatus.Withheld}
	}
	return p
}

// pending reports whether the region's first answer about the app is still on its way: no
// stream has been tried yet, or the stream has not sent all machines. A gateway that is not
// fit also sends them.
func (r *Region) pending(it *interest) bool {
	if !r.connected {
		return r.lostReason == ""
	}
	return it.fault == "" && !it.complete && (!r.hasStatus || !it.synced || r.Live())
}
