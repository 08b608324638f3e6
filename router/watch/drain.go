package watch

import (
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/router/watch/gate"
	"github.com/firebreak-dev/firebreak/router/watch/packed"
)

// TakeToWake returns the subscribers that got new events or questions since the last call.
func (r *Region) TakeToWake() []Subscriber {
	if len(r.outboxes.toWake) == 0 {
		return nil
	}
	out := slices.Sorted(maps.Keys(r.outboxes.toWake))
	clear(r.outboxes.toWake)
	return out
}

// Drain returns the next events for sub, about limit of them, and reports whether there are
// more. It overwrites buffer, which may be nil.
func (r *Region) Drain(buffer []Event, sub Subscriber, limit int, now instant.Instant) (events []Event, more bool) {
	c := r.outboxes.all[sub]
	events = buffer[:0]
	if c == nil {
		return events, false
	}
	q := c.queue()
	for ; q != nil && len(events) < limit; q = c.queue() {
		app := (*q)[0]
		if d, it := c.apps[app], r.interests[app]; it != nil {
			if d.status || d.synced {
				r.updateStatus(it, now) // the status that it gets may have changed since the last Tick
			}
			if events = r.drainMachines(events, sub, d, it, limit); len(d.keys) > 0 {
				break // the next call goes on with this app
			}
			if d.status || d.synced {
				events = r.drainStatus(events, sub, d, it, now)
			}
		}
		*q = (*q)[1:]
		delete(c.apps, app)
	}
	return events, q != nil
}

// drainMachines appends the app's Reset and up to limit events of its machines. Merging has lost the
// order of their changes, so machines that serve come first.
func (r *Region) drainMachines(events []Event, sub Subscriber, d *pendingApp, it *interest, limit int) []Event {
	if d.reset {
		events = append(events, Event{App: it.app, Kind: Reset})
		d.reset = false
	}
	first := len(events)
	for len(d.keys) > 0 && len(events)-first < limit {
		k, ended := d.take()
		e := r.machineEvent(it, sub, k)
		e.Ended = ended && e.Kind == Gone
		events = append(events, e)
	}
	endpoint.ServingFirst(events[first:], func(e Event) bool { return e.Kind == Upsert && e.Machine.Serves() })
	return events
}

// machineEvent returns the present state of a machine, as a subscriber gets it.
func (r *Region) machineEvent(it *interest, sub Subscriber, k Key) Event {
	m, newest, onTrial := r.shown(it, sub, k)
	e := Event{App: it.app, Kind: Upsert, Key: k, Machine: m, AsOf: r.follower.AsOf(store{r, it}, k), OnTrial: onTrial}
	switch {
	case newest == packed.None:
		e.Kind = Gone
	case m == packed.None:
		e.Kind = Held
		e.Machine = newest
	}
	return e
}

// drainStatus appends what follows the app's machines: its status, and the end of its list.
func (r *Region) drainStatus(events []Event, sub Subscriber, d *pendingApp, it *interest, now instant.Instant) []Event {
	var wait gate.Wait
	if !r.outboxes.isUngated(sub) {
		wait = r.Gate.Wait(sub, it.app)
	}
	it.told.held = it.told.held || wait.Hidden > 0
	status := Event{App: it.app, Kind: Status, Part: r.part(it, now), Pending: r.pending(it), Held: wait.Hidden}
	isLive := status.Part.State == coverage.Live
	unsynced := slices.Contains(it.unsynced, sub)
	listWaits := unsynced && wait.ListOpen // a proxy should not start with a part of the list, if it can wait
	switch {
	case isLive && wait.Held:
		status.Part = r.stale(now.Mono-wait.Since, "its changes wait for a canary (a proxy that must survive them first): see 'firebreak canary list'")
		status.Waits = !listWaits
	case isLive && listWaits:
		status.Part = r.stale(-1, "its machines are still being sent")
		status.Pending = true
	case !isLive && it.whole && it.open && r.gateway.status.Withheld == 0:
		status.Positions = r.follower.Points(store{r, it})
	}
	if unsynced && wait.Hidden > 0 && !status.Pending {
		events = r.appendHeld(events, sub, it)
	}
	events = append(events, status)
	if isLive && !listWaits && (unsynced || d.synced) {
		events = append(events, Event{App: it.app, Kind: Synced})
	}
	if status.Part.State == coverage.Live {
		it.markSynced(sub)
	}
	return events
}

func (r *Region) stale(age time.Duration, detail string) coverage.Part {
	return coverage.Part{Region: r.name, State: coverage.Stale, Age: age, Detail: detail}
}

// appendHeld names the machines that a list lacks. The subscriber may have them from another router, and
// must not drop them.
func (r *Region) appendHeld(events []Event, sub Subscriber, it *interest) []Event {
	for k := range (store{r, it}).Keys() {
		if e := r.machineEvent(it, sub, k); e.Kind == Held {
			events = append(events, e)
		}
	}
	return events
}
