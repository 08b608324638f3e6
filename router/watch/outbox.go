package watch

import (
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/router/packed"
)

// outbox holds the events that wait for one subscriber. It holds at most one per machine,
// with the machine's latest state.
type outbox struct {
	apps  map[fleet.App]*pendingApp
	order []fleet.App // in the order in which they got their first event
	role  Role
	large bool // apps has had many entries, and a map never shrinks
}

// pendingApp holds the events of one app.
type pendingApp struct {
	reset, synced, status bool
	keys                  []Key
	changes               map[Key]keyChange
}

// keyChange is the kind of a queued event of a machine.
type keyChange uint8

const (
	unchanged    keyChange = iota // the subscriber has it already
	changed                       // it changed, or is gone if the region no longer has it
	endedByOwner                  // its owner ended it
)

func goneChange(byOwner bool) keyChange {
	if byOwner {
		return endedByOwner
	}
	return changed
}

func (c *outbox) app(app fleet.App) *pendingApp {
	d := c.apps[app]
	if d == nil {
		d = &pendingApp{}
		c.apps[app] = d
		c.order, c.large = append(c.order, app), c.large || len(c.apps) > 64
	}
	return d
}

func (d *pendingApp) add(k Key, w keyChange) {
	if d.changes == nil {
		d.changes = map[Key]keyChange{}
	}
	if _, ok := d.changes[k]; !ok {
		d.keys = append(d.keys, k)
	}
	if w != unchanged || d.changes[k] == unchanged {
		d.changes[k] = w
	}
}

// queueChange queues a change of a machine for all subscribers of its app.
func (r *Region) queueChange(it *interest, k Key, w keyChange) {
	for _, sub := range it.subscribers {
		r.touch(it, sub).add(k, w)
	}
}

// touch returns a subscriber's events of an app, and wakes it.
func (r *Region) touch(it *interest, sub Subscriber) *pendingApp {
	r.toWake[sub] = struct{}{}
	return r.outboxes[sub].app(it.app)
}

// TakeToWake returns the subscribers that got new events since the last call.
func (r *Region) TakeToWake() []Subscriber {
	if len(r.toWake) == 0 {
		return nil
	}
	out := slices.Sorted(maps.Keys(r.toWake))
	clear(r.toWake)
	return out
}

// Drain returns the next events for sub, about limit of them, and reports whether there are
// more.
func (r *Region) Drain(sub Subscriber, limit int, now instant.Instant) (events []Event, more bool) {
	c := r.outboxes[sub]
	if c == nil {
		return nil, false
	}
	for len(c.order) > 0 && len(events) < limit {
		app := c.order[0]
		d, it := c.apps[app], r.interests[app]
		if d == nil || it == nil {
			c.order = c.order[1:]
			delete(c.apps, app)
			continue
		}
		events = r.drainMachines(events, sub, d, it, limit)
		if len(d.keys) > 0 {
			break // the next call goes on with this app
		}
		events = r.drainStatus(events, sub, d, it, now)
		c.order = c.order[1:]
		delete(c.apps, app)
	}
	if len(c.order) == 0 {
		c.order = nil
		if c.large {
			c.apps, c.large = map[fleet.App]*pendingApp{}, false
		}
	}
	return events, len(c.order) > 0
}

// drainMachines appends the app's Reset and the events of its machines.
func (r *Region) drainMachines(events []Event, sub Subscriber, d *pendingApp, it *interest, limit int) []Event {
	if d.reset {
		events = append(events, Event{App: it.app, Kind: Reset})
		d.reset = false
	}
	for len(d.keys) > 0 && len(events) < limit {
		k := d.keys[0]
		d.keys = d.keys[1:]
		w, queued := d.changes[k] // unless Try has sent it
		delete(d.changes, k)
		if queued {
			events = append(events, machineEvent(it.app, k, r.machineFor(it, k, sub), w))
		}
	}
	return events
}

func machineEvent(app fleet.App, k Key, m packed.Machine, w keyChange) Event {
	switch {
	case m == packed.None:
		return Event{App: app, Kind: Gone, Key: k, Ended: w == endedByOwner}
	case w == unchanged:
		return Event{App: app, Kind: Unchanged, Key: k, Machine: m}
	}
	return Event{App: app, Kind: Upsert, Key: k, Machine: m}
}

// drainStatus appends what follows the app's machines: its status, Synced and the position.
func (r *Region) drainStatus(events []Event, sub Subscriber, d *pendingApp, it *interest, now instant.Instant) []Event {
	r.updateStatus(it, now) // the status is computed once for all subscribers
	if d.status || d.synced {
		missing := r.missing(it, sub)
		status := r.statusFor(it, sub, missing, now)
		if d.status {
			events = append(events, status)
		}
		if d.synced && status.Part.State == coverage.Live { // otherwise Synced is queued again later
			events = r.appendSynced(events, it, sub, missing)
		}
	}
	if at := it.currentPosition(); at != nil && it.upToDate(sub) && r.isCurrent(it, sub) {
		events = append(events, Event{App: it.app, Kind: Bookmark, Position: at})
	}
	return events
}

// appendSynced ends a list. The subscriber may have the missing machines from another router, and
// must not drop them.
func (r *Region) appendSynced(events []Event, it *interest, sub Subscriber, missing []Key) []Event {
	if r.outboxes[sub].role == Answering {
		for _, k := range missing {
			events = append(events, Event{App: it.app, Kind: Kept, Key: k})
		}
	}
	it.markSynced(sub)
	return append(events, Event{App: it.app, Kind: Synced})
}
