package watch

import (
	"cmp"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/watch/canary"
	"github.com/firebreak-dev/firebreak/router/watch/packed"
)

// UseCanaries makes subscribers get only those changes that Obey and Try give them. Call it
// before any other method. From then on, pass the result of TakeNotes to a canary.Core, and its
// orders to Obey.
func (r *Region) UseCanaries() { r.useCanaries = true }

// Role says which versions of machines a subscriber gets.
type Role uint8

// The roles.
const (
	Silent    Role = iota // passed versions
	Answering             // also those that it tries as a canary; it understands Kept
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

// ReuseNotes takes back the result of TakeNotes, for the next notes.
func (r *Region) ReuseNotes(notes []canary.Note) {
	if r.notes == nil {
		r.notes = notes[:0]
	}
}

func (r *Region) note(kind canary.NoteKind, it *interest, sub Subscriber) {
	if r.useCanaries {
		r.notes = append(r.notes, canary.Note{Kind: kind, Change: canary.Change{Row: r.row(it, Key{})}, Watcher: sub})
	}
}

func (r *Region) row(it *interest, k Key) canary.Row {
	return canary.Row{Topic: canary.Topic{Region: r.name, App: it.app}, Worker: k.Worker, ID: k.ID}
}

// change replaces the newest version of a machine. The caller sets Row, Machine, AsOf and Ended.
func (r *Region) change(it *interest, ch canary.Change) {
	r.lastVersion++
	ch.Version = r.lastVersion
	k := Key{ch.Worker, ch.ID}
	m := ch.Machine
	previous := it.newest(k)
	previous.number = ch.Version - 1
	before := previous.machine
	for _, c := range it.catchups {
		if c.id != 0 {
			c.changed[k] = goneChange(ch.Ended)
		}
	}
	it.store(k, ch)
	u := it.untriedOf(k)
	if u == nil && (!r.useCanaries || before == packed.None && r.wasLastKnown(it, m)) {
		r.queueChange(it, ch)
		return
	}
	if u == nil {
		u = &untried{newest: ch, passed: previous}
		if before == packed.None && !it.synced {
			u.state = awaited
		}
		*it.untried.insert(k.compareUntried) = u
		if before == packed.None && it.synced && it.machines.len() == 1 {
			r.announce(it)
		}
	}
	for _, sub := range it.subscribers {
		if r.outboxes[sub].role == Exposed {
			r.touch(it, sub).addChange(ch)
		}
	}
	if u.state == denied {
		u.state = awaited
		r.queueStatus(it, it.subscribers)
	}
	if it.waits {
		r.queueStatusAtHome(it) // they may have had all changes so far
	}
	ch.Serves = m.Serves()
	ch.Reverts = u.passed.machine == m
	ch.Withdraws = !ch.Serves && withdraws(u.passed.machine, m)
	ch.Stops = ch.Withdraws && claim.OnlyStops(m.Unpack())
	ch.Evicts = !ch.Serves && u.isSent() && evidence.IsGone(m.Unpack())
	ch.TakesOver = ch.Serves && m.Epoch() > 1 && !u.passed.machine.Serves()
	ch.AddsRoute = r.lastRoutes.addsRoute(u.passed.machine, m)
	ch.HomeOnly = staysHome(u.passed.machine) && staysHome(m)
	u.newest = ch
	switch {
	case ch.Reverts && it.untried.len() == 1: // it overtakes no other change
		r.pass(it, k, u, ch)
		r.notes = append(r.notes, canary.Note{Kind: canary.Reverted, Change: ch})
	case it.synced:
		r.notes = append(r.notes, canary.Note{Kind: canary.Changed, Change: ch})
	default:
		it.unreported = true
	}
}

// reportSnapshot reports the changes of a snapshot together, so that one trial covers them.
func (r *Region) reportSnapshot(it *interest) {
	if !it.unreported || !it.synced && r.pending(it) {
		return
	}
	it.unreported = false
	first := len(r.notes)
	r.notes = slices.Grow(r.notes, it.untried.len())
	for _, u := range it.allUntried() {
		r.notes = append(r.notes, canary.Note{Kind: canary.Changed, Change: u.newest})
	}
	slices.SortFunc(r.notes[first:], func(a, b canary.Note) int { return cmp.Compare(a.Version, b.Version) })
}

// store sets the newest version of a machine.
func (it *interest) store(k Key, ch canary.Change) {
	if ch.Machine == packed.None {
		it.machines.delete(k.compareEntry)
	} else {
		*it.machines.insert(k.compareEntry) = entry{machine: ch.Machine, asOf: ch.AsOf, round: it.round}
	}
}

// Obey carries out orders of the canaries.
func (r *Region) Obey(orders []canary.Order) {
	for i := range orders {
		o := &orders[i]
		if i == 0 || o.App != orders[i-1].App {
			r.reserveEvents(orders[i:])
		}
		switch it, k, u := r.find(o.Change); {
		case it != nil && (o.Kind == canary.Wait || o.Kind == canary.Resume):
			it.waits, it.waitsSince = o.Kind == canary.Wait, o.Since
			r.startTicks(it)
			r.queueStatus(it, it.subscribers)
		case it != nil && o.Kind == canary.Withdraw:
			r.withdraw(it, *o)
		case u == nil:
		case o.Kind == canary.Pass:
			r.pass(it, k, u, o.Change)
		case o.Kind == canary.PassAtHome:
			r.passAtHome(it, k, u, o.Change)
		case o.Kind == canary.TakeBack:
			r.takeBack(it, k, u, o.Watcher)
		case o.Kind == canary.Deny && o.Version == u.newest.Version:
			r.deny(it, k, u)
		}
	}
}

// reserveEvents makes room for the changes of one app with which orders begins. It does so only for
// the subscribers that wait for the end of the app's list, because these get every change.
func (r *Region) reserveEvents(orders []canary.Order) {
	it := r.interests[orders[0].App]
	if it == nil {
		return
	}
	n := 1
	for n < len(orders) && orders[n].App == it.app {
		n++
	}
	for _, sub := range it.unsynced {
		if d := r.outboxes[sub].apps[it.app]; d != nil {
			d.keys = slices.Grow(d.keys, n)
			d.changes.reserve(n)
		}
	}
}

// deny takes the newest version of a machine back from the subscribers that have it.
func (r *Region) deny(it *interest, k Key, u *untried) {
	u.state = denied
	r.queueStatus(it, it.subscribers)
	for _, sub := range it.subscribers {
		if r.versionFor(u, sub).number == u.newest.Version {
			r.takeBack(it, k, u, sub)
		}
	}
	if u.atHome.number == u.newest.Version {
		u.atHome = version{}
	}
}

// find returns the machine of a change. The last result is nil if that version or a later one
// has passed.
func (r *Region) find(ch canary.Change) (*interest, Key, *untried) {
	it, k := r.interests[ch.App], Key{ch.Worker, ch.ID}
	if it == nil {
		return nil, k, nil
	}
	if u := it.untriedOf(k); u != nil && ch.Version > u.passed.number {
		return it, k, u
	}
	return it, k, nil
}

// pass gives a version to all subscribers that do not have it or a later one.
func (r *Region) pass(it *interest, k Key, u *untried, ch canary.Change) {
	if ch.Version == u.newest.Version {
		it.untried.delete(k.compareUntried)
	}
	for _, sub := range it.subscribers {
		// Even a version that equals the passed one is sent: a subscriber may have another from another router.
		if r.outboxes[sub].role != Exposed && r.versionFor(u, sub).number < ch.Version {
			r.touch(it, sub).addChange(ch)
		} else if it.untried.isEmpty() {
			r.touch(it, sub) // for the position
		}
	}
	if u.state != unnoticed {
		r.queueStatus(it, it.subscribers)
	}
	u.passed = versionOf(ch)
	u.state = unnoticed
}

// announce queues the status for proxies when the trial of an app's only machine begins. They then
// keep requests waiting, and do not answer that the app has no machine.
func (r *Region) announce(it *interest) {
	for _, sub := range it.subscribers {
		if r.outboxes[sub].role == Answering {
			r.touch(it, sub).status = true
		}
	}
}

func (r *Region) takeBack(it *interest, k Key, u *untried, sub Subscriber) {
	if has := r.versionFor(u, sub); has != u.passed && !has.brought {
		delete(u.ahead, sub)
		d := r.touch(it, sub)
		d.add(k, changed)
		d.status = d.status || u.passed.machine == packed.None // the machine counts as held again
		it.spoilCatchup(sub)
	}
}

// queueStatus queues the app's status for some subscribers, and Synced for those that lack it.
func (r *Region) queueStatus(it *interest, subs []Subscriber) {
	for _, sub := range subs {
		d := r.touch(it, sub)
		d.status, d.synced = true, d.synced || it.complete && r.Live() && slices.Contains(it.unsynced, sub)
	}
}

// Try returns the events that give changes of one app to a canary ahead of the other subscribers.
// They must reach it before the events of the next Drain.
func (r *Region) Try(sub Subscriber, changes []canary.Change) (events []Event) {
	for _, ch := range changes {
		it, k, u := r.find(ch)
		if u == nil || u.state == denied || !it.has(sub) {
			continue
		}
		if has := r.versionFor(u, sub); has.brought && has.number == ch.Version {
			continue
		}
		if u.atHome.number > ch.Version && r.outboxes[sub].atHome {
			continue
		}
		u.lead(sub, ch, false)
		d := r.touch(it, sub)
		if d.changes.delete(k.compareChange); d.reset {
			events, d.reset = append(events, Event{App: it.app, Kind: Reset}), false
		}
		if u.state == awaited && slices.Contains(it.unsynced, sub) {
			r.queueStatus(it, []Subscriber{sub})
		}
		events = append(events, machineEvent(it.app, k, versionOf(ch), goneChange(ch.Ended)))
	}
	return events
}

// machineFor returns the version of a machine that a subscriber gets, or None.
func (r *Region) machineFor(it *interest, k Key, sub Subscriber) packed.Machine {
	return r.versionSent(it, k, sub).machine
}

// versionSent returns the version of a machine that a subscriber gets. If the machine has returned to
// that version, the result has the position of its return.
func (r *Region) versionSent(it *interest, k Key, sub Subscriber) version {
	if u := it.untriedOf(k); u != nil && r.outboxes[sub].role != Exposed {
		if v := r.versionFor(u, sub); v.machine != u.newest.Machine {
			return v
		}
	}
	return it.newest(k)
}

// isCurrent reports whether a subscriber gets the newest version of every machine of an app.
func (r *Region) isCurrent(it *interest, sub Subscriber) bool {
	return it.untried.isEmpty() || r.outboxes[sub].role == Exposed
}

// missing returns the machines of which a subscriber gets no version, sorted.
func (r *Region) missing(it *interest, sub Subscriber) (keys []Key) {
	for k, u := range it.allUntried() {
		if u.newest.Machine != packed.None && r.machineFor(it, k, sub) == packed.None {
			keys = append(keys, k)
		}
	}
	return keys
}

// countMissing records that a status counts some machines as missing.
func (it *interest) countMissing(missing []Key, now instant.Instant) {
	state := counted
	if it.hasWaitedLong(now) {
		state = awaited
	}
	for _, k := range missing {
		u := it.untriedOf(k)
		u.state = max(u.state, state)
	}
}

func (it *interest) hasWaitedLong(now instant.Instant) bool {
	return it.waits && now.Mono-it.waitsSince >= canary.TroubleAfter
}

// statusFor returns the app's status as a subscriber gets it. missing is the subscriber's result of
// r.missing.
func (r *Region) statusFor(it *interest, sub Subscriber, missing []Key, now instant.Instant) Event {
	e := Event{App: it.app, Kind: Status, Part: r.part(it, now), Pending: r.pending(it), Held: len(missing)}
	role := r.outboxes[sub].role
	misses := func(state untriedState) bool {
		return slices.ContainsFunc(missing, func(k Key) bool { return it.untriedOf(k).state == state })
	}
	listWaits := misses(awaited) && slices.Contains(it.unsynced, sub)
	stale := func(age time.Duration, detail string) {
		e.Part = coverage.Part{Region: r.name, State: coverage.Stale, Age: age, Detail: detail}
	}
	switch {
	case e.Part.State != coverage.Live:
	case it.waits && role != Exposed && !r.hasAllAtHome(it, sub):
		stale(now.Mono-it.waitsSince, "its changes wait for a canary (one proxy that tries them first): see 'firebreak canary list'")
		e.Waits = !listWaits || it.hasWaitedLong(now) // a proxy should not start with a part of the list, if it can wait
	case listWaits || !slices.Contains(it.subscribers, sub): // or it catches up
		stale(-1, "its machines are still being sent")
		e.Pending = true
	case role == Silent && misses(denied): // it would read the list as whole
		stale(0, "an operator has denied a machine's change, so proxies do not get it: see 'firebreak canary list'")
		e.Waits = true
	}
	return e
}

// keys returns the machines that exist, sorted.
func (it *interest) keys() []Key {
	keys := make([]Key, 0, it.machines.len())
	for e := range it.machines.all() {
		keys = append(keys, keyOf(e.machine))
	}
	return keys
}

// allKeys returns the machines that exist or are untried, sorted.
func (it *interest) allKeys() []Key {
	keys := it.keys()
	for k := range it.allUntried() {
		keys = append(keys, k)
	}
	slices.SortFunc(keys, compareKeys)
	return slices.Compact(keys)
}
