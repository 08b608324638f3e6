package watch

import (
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/router/follow"
)

// outboxes has the outbox of each subscriber of a region.
type outboxes struct {
	all    map[Subscriber]*outbox
	toWake map[Subscriber]struct{}
}

func newOutboxes() outboxes {
	return outboxes{all: map[Subscriber]*outbox{}, toWake: map[Subscriber]struct{}{}}
}

func (o *outboxes) add(sub Subscriber, ungated bool) {
	o.all[sub] = &outbox{apps: map[fleet.App]*pendingApp{}, ungated: ungated}
}

func (o *outboxes) remove(sub Subscriber) {
	delete(o.all, sub)
	delete(o.toWake, sub)
}

func (o *outboxes) isUngated(sub Subscriber) bool { return o.all[sub].ungated }

// drop removes the events of an app. Drain skips it in its queue.
func (o *outboxes) drop(sub Subscriber, app fleet.App) { delete(o.all[sub].apps, app) }

// eventsOf returns a subscriber's events of an app. It queues them, and wakes the subscriber.
func (o *outboxes) eventsOf(it *interest, sub Subscriber) *pendingApp {
	o.toWake[sub] = struct{}{}
	c := o.all[sub]
	d := c.app(it.app)
	if !d.inOrder {
		d.inOrder = true
		c.order = append(c.order, it.app)
	}
	return d
}

// statusOf is eventsOf for a status. After a restart, thousands of apps wait for their first list, and that
// must not delay the lists that come.
func (o *outboxes) statusOf(it *interest, sub Subscriber) *pendingApp {
	if it.open {
		return o.eventsOf(it, sub)
	}
	o.toWake[sub] = struct{}{}
	c := o.all[sub]
	if c.apps[it.app] == nil {
		c.later = append(c.later, it.app)
	}
	return c.app(it.app)
}

// change queues a change of a machine, unless the app's first list is still to come.
func (o *outboxes) change(it *interest, sub Subscriber, k Key, ended bool) {
	if it.open {
		o.eventsOf(it, sub).add(k, ended)
	}
}

// outbox holds the events that wait for one subscriber. It holds at most one per machine, and the
// subscriber gets the machine's latest state.
type outbox struct {
	apps    map[fleet.App]*pendingApp
	order   []fleet.App // in the order in which they got their first event
	later   []fleet.App // apps whose events only say that their machines are on their way; these wait for order
	ungated bool        // see Region.Join
	large   bool        // apps has had many entries, and a map never shrinks
}

// app returns the events of an app. If they are new, the caller must queue them.
func (c *outbox) app(app fleet.App) *pendingApp {
	d := c.apps[app]
	if d == nil {
		d = &pendingApp{}
		c.large = c.large || len(c.apps) > 64
		c.apps[app] = d
	}
	return d
}

// queue returns the queue whose first app has its turn, or nil if there is none. It skips apps
// that were removed or have had their turn.
func (c *outbox) queue() *[]fleet.App {
	for _, q := range []*[]fleet.App{&c.order, &c.later} {
		for ; len(*q) > 0; *q = (*q)[1:] {
			if c.apps[(*q)[0]] != nil {
				return q
			}
		}
		*q = nil
	}
	if c.large {
		c.apps, c.large = map[fleet.App]*pendingApp{}, false
	}
	return nil
}

// pendingApp holds the events of one app.
type pendingApp struct {
	reset, synced, status bool
	inOrder               bool  // it is in outbox.order
	keys                  []Key // of changes, in the order of their first change
	changes               sorted[pendingChange]
}

type pendingChange struct {
	key   Key
	ended bool // by its owner
}

func (d *pendingApp) add(k Key, ended bool) {
	c := d.changes.insert(func(c *pendingChange) int { return follow.Compare(c.key, k) })
	if c.key != k {
		d.keys = append(d.keys, k)
	}
	*c = pendingChange{k, ended}
}

// take removes the first change.
func (d *pendingApp) take() (k Key, ended bool) {
	k = d.keys[0]
	d.keys = d.keys[1:]
	place := func(c *pendingChange) int { return follow.Compare(c.key, k) }
	ended = d.changes.find(place).ended
	d.changes.delete(place)
	return k, ended
}
