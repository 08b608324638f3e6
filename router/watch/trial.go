package watch

import (
	"slices"

	"google.golang.org/protobuf/proto"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/canary"
)

// trial is a machine whose newest version no proxy has survived. Subscribers get an older one.
type trial struct {
	newest   version // for Exposed subscribers
	survived version // for Answering subscribers
	shown    version // for Silent ones: survived, or a later one that no proxy could try

	suspect, held bool // at some time since survived was set
}

// version is a state of one machine.
type version struct {
	number  uint64
	machine *regionv1.Machine // nil if it is gone
	ended   bool
	cached  bool // it is from the last known machines: it may be hours old, and no subscriber gets it
	own     bool // the subscriber has brought it from an earlier stream
}

func versionOf(c canary.Change) version {
	return version{number: c.Version, machine: c.Machine, ended: c.Ended}
}

// UseCanaries makes subscribers get only those changes that Obey and Try give them. Call it
// before any other method. From then on, pass the result of TakeNotes to a canary.Core, and its
// orders to Obey.
func (r *Region) UseCanaries() { r.useCanaries = true }

// Role says which versions of machines a subscriber gets.
type Role uint8

// The roles.
const (
	Silent    Role = iota // survived versions, and those that no proxy can try
	Answering             // survived versions, and those that it tries as a canary
	Exposed               // the newest versions
)

// RoleOf returns the role that a client asks for.
func RoleOf(hello *routerv1.WatchHello) Role {
	switch {
	case hello.GetNewest():
		return Exposed
	case hello.GetAnswers():
		return Answering
	}
	return Silent
}

// SetRole must be called before a subscriber's first app, unless it is Silent.
func (r *Region) SetRole(sub Subscriber, role Role) { r.outbox(sub).role = role }

// TakeNotes returns the reports for the canaries, and clears them.
func (r *Region) TakeNotes() []canary.Note {
	out := r.notes
	r.notes = nil
	return out
}

func (r *Region) note(kind canary.NoteKind, it *interest, sub Subscriber) {
	if r.useCanaries {
		r.notes = append(r.notes, canary.Note{Kind: kind, Change: canary.Change{Row: r.row(it, Key{})}, Watcher: sub})
	}
}

func (r *Region) row(it *interest, k Key) canary.Row {
	return canary.Row{Topic: canary.Topic{Region: r.name, App: it.app}, Worker: k.Worker, ID: k.ID}
}

// change replaces the newest version of a machine; nil means that it is gone.
func (r *Region) change(it *interest, k Key, m *regionv1.Machine, ended bool) {
	r.lastVersion++
	newest, w := version{number: r.lastVersion, machine: m, ended: ended}, goneChange(ended)
	for _, c := range it.catchups {
		if c.id != 0 {
			c.changed[k] = w
		}
	}
	t := it.trials[k]
	if t == nil {
		before := version{number: newest.number - 1, machine: it.machines[k].machine}
		if cached := it.cached[k]; cached != nil {
			before.machine, before.cached = cached, true
			delete(it.cached, k)
		}
		if !r.useCanaries || same(before.machine, m) {
			it.store(k, m)
			r.queueChange(it, k, w)
			return
		}
		t = r.beginTrial(it, k, before)
	}
	kind := canary.Changed
	if same(t.survived.machine, m) {
		kind, newest.machine = canary.Reverted, t.survived.machine // subscribers that have it get nothing
	}
	it.store(k, newest.machine)
	r.amend(it, k, t, func() { t.newest = newest })
	r.notes = append(r.notes, canary.Note{Kind: kind, Change: canary.Change{Row: r.row(it, k), Version: newest.number, Machine: newest.machine, Ended: ended}})
}

func same(a, b *regionv1.Machine) bool { return a == b || a != nil && b != nil && proto.Equal(a, b) }

// store sets the newest version of a machine.
func (it *interest) store(k Key, m *regionv1.Machine) {
	if m == nil {
		delete(it.machines, k)
	} else {
		it.machines[k] = entry{m, it.round}
	}
}

// beginTrial adds the trial of a machine. Subscribers that wait for their first list wait for
// it too, unless they have got the version before.
func (r *Region) beginTrial(it *interest, k Key, before version) *trial {
	if it.trials == nil {
		it.trials = map[Key]*trial{}
	}
	t := &trial{newest: before, survived: before, shown: before}
	it.trials[k] = t
	if before.cached || before.machine == nil && !it.synced {
		for _, sub := range it.unsynced {
			if r.outboxes[sub].role != Exposed {
				it.view(sub).await(k, false)
			}
		}
	}
	return t
}

// count adds a trial to the counts of its interest, or subtracts it.
func (it *interest) count(t *trial, sign int) {
	if t.shown.number < t.newest.number {
		it.unshown += sign
	}
	if t.held && t.survived.machine == nil {
		it.missing += sign
	}
}

// Obey carries out orders of the canaries.
func (r *Region) Obey(orders []canary.Order) {
	for _, o := range orders {
		it, k, t := r.trialOf(o.Change)
		if t == nil {
			continue
		}
		r.amend(it, k, t, func() {
			switch o.Kind {
			case canary.Pass:
				r.pass(it, k, t, versionOf(o.Change))
			case canary.Show:
				r.show(it, k, t, versionOf(o.Change), o.Watchers)
			case canary.TakeBack:
				if v := it.views[o.Watchers[0]]; v != nil {
					v.takeBack(k, t)
				}
			case canary.Suspect:
				t.suspect = true
			case canary.Held:
				r.hold(it, k, t)
			}
		})
	}
}

// trialOf returns the trial of a change, or nil if that version or a later one is survived.
func (r *Region) trialOf(c canary.Change) (*interest, Key, *trial) {
	it, k := r.interests[c.App], Key{c.Worker, c.ID}
	if it == nil || it.trials[k] == nil || c.Version <= it.trials[k].survived.number {
		return nil, k, nil
	}
	return it, k, it.trials[k]
}

// pass makes a version the survived one. The trial ends if it is the newest.
func (r *Region) pass(it *interest, k Key, t *trial, v version) {
	t.survived, t.suspect, t.held = v, false, false
	if t.shown.number < v.number {
		t.shown = v
	}
	for _, view := range it.views { // in any order
		view.catchUp(k, v.number)
	}
	if v.number == t.newest.number {
		delete(it.trials, k)
	}
}

// show gives a version to all Silent subscribers, and to some Answering ones.
func (r *Region) show(it *interest, k Key, t *trial, v version, answering []Subscriber) {
	t.shown, t.held = v, false
	slices.Sort(answering)
	for _, sub := range it.subscribers {
		if _, named := slices.BinarySearch(answering, sub); named {
			it.view(sub).lead(k, v)
		} else if view := it.views[sub]; view != nil && r.outboxes[sub].role == Silent {
			view.catchUp(k, v.number)
		}
	}
}

// hold ends every wait for a machine that is held.
func (r *Region) hold(it *interest, k Key, t *trial) {
	t.suspect, t.held = true, true
	for _, v := range []*version{&t.survived, &t.shown} {
		if v.cached { // its machine may have ended long ago: subscribers keep what they have instead
			v.machine, v.cached = nil, false
		}
	}
	for _, sub := range it.subscribers {
		if v := it.views[sub]; v != nil {
			v.giveUp(k, r.baseOf(t, sub))
		}
	}
}

// Try returns the events that give changes to a canary ahead of the other subscribers. They
// must reach it before the events of the next Drain.
func (r *Region) Try(sub Subscriber, changes []canary.Change) (events []Event) {
	c := r.outboxes[sub]
	for _, ch := range changes {
		it, k, t := r.trialOf(ch)
		if t == nil || c == nil {
			continue
		}
		had := r.seenBy(it, k, t, sub)
		if had.number > ch.Version { // its answer must be about this version
			delete(it.view(sub).ahead, k)
		}
		it.view(sub).lead(k, versionOf(ch))
		r.releaseList(it, sub)
		d := c.apps[it.app]
		if had.number == ch.Version && (d == nil || d.changes[k] == unchanged) {
			continue // it has this version already
		}
		if d != nil {
			if delete(d.changes, k); d.reset {
				events, d.reset = append(events, Event{App: it.app, Kind: Reset}), false
			}
		}
		events = append(events, machineEvent(it.app, k, ch.Machine, goneChange(ch.Ended)))
	}
	return events
}
