package watch

import (
	"context"
	"errors"
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/region/roster"
	"github.com/firebreak-dev/firebreak/region/table"
)

// Target is what an interest watches: the machines of an app, a table, or one row of a
// table.
type Target struct {
	App   fleet.App
	Table string
	Key   record.Key // with Table: only the row with this key
}

// Subscription registers one interest of a session with the hub.
type Subscription struct {
	target Target
	inbox  *inbox

	// Guarded by the hub's mu.
	queue *queue
	dirty bool       // listed in inbox.dirty
	timed commitTime // of one of the queued keys; zero for none
}

// commitTime says when a row's change was committed.
type commitTime struct {
	key  record.Key
	wall int64 // Unix milliseconds
}

// inbox collects the subscriptions of a session that have pending changes.
type inbox struct {
	wake chan struct{} // capacity 1

	dirty []*Subscription // guarded by the hub's mu
}

func newInbox() *inbox { return &inbox{wake: make(chan struct{}, 1)} }

func (i *inbox) add(s *Subscription, wake wakeups) {
	if !s.dirty {
		s.dirty = true
		i.dirty = append(i.dirty, s)
	}
	wake[i.wake] = struct{}{}
}

// wakeups collects the channels of sessions to wake after h.mu is released.
type wakeups map[chan struct{}]struct{}

// queueLimit limits the changed keys that are queued for one subscription.
const queueLimit = 64 << 10

// interests finds the subscriptions that a change concerns. Guarded by the hub's mu.
type interests struct {
	apps   map[fleet.App]map[*Subscription]struct{}
	tables map[string]map[*Subscription]struct{}
	keys   map[Target]map[*Subscription]struct{}
}

func newInterests() interests {
	return interests{
		apps:   map[fleet.App]map[*Subscription]struct{}{},
		tables: map[string]map[*Subscription]struct{}{},
		keys:   map[Target]map[*Subscription]struct{}{},
	}
}

func (i *interests) add(s *Subscription) {
	switch {
	case s.target.App != "":
		addTo(i.apps, s.target.App, s)
	case s.target.Key != "":
		addTo(i.keys, s.target, s)
	default:
		addTo(i.tables, s.target.Table, s)
	}
}

func (i *interests) remove(s *Subscription) {
	switch {
	case s.target.App != "":
		removeFrom(i.apps, s.target.App, s)
	case s.target.Key != "":
		removeFrom(i.keys, s.target, s)
	default:
		removeFrom(i.tables, s.target.Table, s)
	}
}

// queueRow queues a row for subscriptions to its table or to the row. It returns the
// number of queues that overflowed.
func (i *interests) queueRow(name string, k record.Key, wake wakeups) int {
	return queueKey(i.tables[name], k, wake) + queueKey(i.keys[Target{Table: name, Key: k}], k, wake)
}

// queueMachine queues a machine for subscriptions to an app. It returns the number of
// queues that overflowed.
func (i *interests) queueMachine(app fleet.App, k record.Key, wake wakeups) int {
	return queueKey(i.apps[app], k, wake)
}

// timeMachine notes the commit of a queued machine in the subscriptions to an app, unless they
// have one already.
func (i *interests) timeMachine(app fleet.App, t commitTime) {
	for s := range i.apps[app] {
		if _, queued := s.queue.has[t.key]; queued && s.timed.wall == 0 {
			s.timed = t
		}
	}
}

func queueKey(subs map[*Subscription]struct{}, k record.Key, wake wakeups) int {
	lost := 0
	for s := range subs {
		if s.queue.add(k) {
			lost++
		}
		s.inbox.add(s, wake)
	}
	return lost
}

// overflowAll marks all queues as overflowed, so that every watch restarts with a
// snapshot.
func (i *interests) overflowAll() wakeups {
	wake := wakeups{}
	lose := func(subs map[*Subscription]struct{}) {
		for s := range subs {
			s.queue.overflowed = true
			s.inbox.add(s, wake)
		}
	}
	for _, subs := range i.apps {
		lose(subs)
	}
	for _, subs := range i.tables {
		lose(subs)
	}
	for _, subs := range i.keys {
		lose(subs)
	}
	return wake
}

func addTo[K comparable](m map[K]map[*Subscription]struct{}, k K, s *Subscription) {
	if m[k] == nil {
		m[k] = map[*Subscription]struct{}{}
	}
	m[k][s] = struct{}{}
}

func removeFrom[K comparable](m map[K]map[*Subscription]struct{}, k K, s *Subscription) {
	if delete(m[k], s); len(m[k]) == 0 {
		delete(m, k)
	}
}

// subscribe registers a subscription. Its changes are queued from now on.
func (h *Hub) subscribe(what Target, in *inbox) *Subscription {
	s := &Subscription{target: what, inbox: in, queue: newQueue(queueLimit)}
	h.mu.Lock()
	h.interests.add(s)
	h.mu.Unlock()
	h.metrics.interests.Inc()
	return s
}

func (h *Hub) unsubscribe(s *Subscription) {
	h.mu.Lock()
	h.interests.remove(s)
	h.mu.Unlock()
	h.metrics.interests.Dec()
}

// takeDirty returns the subscriptions of a session with pending changes, and clears the
// list.
func (h *Hub) takeDirty(in *inbox) []*Subscription {
	h.mu.Lock()
	defer h.mu.Unlock()
	out := in.dirty
	in.dirty = nil
	for _, s := range out {
		s.dirty = false
	}
	return out
}

// batch is a part of the pending changes of a subscription.
type batch struct {
	keys       []record.Key
	overflowed bool // the client needs a new snapshot
	last       bool // no more changes are pending
	position   store.Position
	suspects   uint64
	timed      commitTime // of one of the keys; zero for none
}

// nextBatch takes up to n keys from the queue of s. If the batch is the last, rows that
// are read from now on include everything up to its position.
func (h *Hub) nextBatch(s *Subscription, n int) batch {
	h.mu.Lock()
	defer h.mu.Unlock()
	if s.queue.overflowed {
		return batch{overflowed: true}
	}
	keys := s.queue.takeFirst(n)
	b := batch{keys: keys, last: len(s.queue.order) == 0, position: h.position, suspects: sumWorkers(h.suspects)}
	if _, waits := s.queue.has[s.timed.key]; !waits {
		b.timed, s.timed = s.timed, commitTime{}
	}
	return b
}

// queueKeys queues the keys of a snapshot before all pending changes.
func (h *Hub) queueKeys(s *Subscription, keys []record.Key) {
	h.mu.Lock()
	h.queueKeysLocked(s, keys)
	h.mu.Unlock()
}

// queueApp queues all machines of an app, for a snapshot.
func (h *Hub) queueApp(s *Subscription) {
	h.mu.Lock()
	defer h.mu.Unlock()
	var keys []record.Key
	for _, k := range h.roster.AppKeys(s.target.App) {
		keys = append(keys, rowKey(k))
	}
	h.queueKeysLocked(s, keys)
}

// queueKeysLocked is queueKeys for callers that hold h.mu. It wakes nobody, because the
// session itself calls it.
func (h *Hub) queueKeysLocked(s *Subscription, keys []record.Key) {
	s.queue.restart(keys, queueLimit)
	s.inbox.add(s, wakeups{})
}

var errMembers = errors.New("machines of the app came and went since that position: a snapshot is needed to say which")

// resume queues the changes that s has missed since p, and returns the machines that
// the client had then. An error tells why the client needs a snapshot instead.
func (h *Hub) resume(ctx context.Context, s *Subscription, p Position) (known []record.Key, err error) {
	if err := h.extendHistory(ctx, p.Feed); err != nil {
		return nil, err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	marks, ok := h.history.since(p.Feed.Sequence)
	if !ok {
		return nil, errTooOld
	}
	var keys []record.Key
	if s.target.App != "" {
		if keys, known, err = h.changedMachines(s.target.App, marks, p); err != nil {
			return nil, err
		}
	} else {
		for _, m := range marks {
			if m.table == s.target.Table && (s.target.Key == "" || s.target.Key == m.key) {
				keys = append(keys, m.key)
			}
		}
	}
	h.queueKeysLocked(s, keys)
	return known, nil
}

// changedMachines returns the machines of an app that may have changed, and the
// machines that a client at p had.
func (h *Hub) changedMachines(app fleet.App, marks []pastChange, p Position) (keys, known []record.Key, err error) {
	now := h.appClaims(app)
	known = slices.Clone(now)
	have := make(map[record.Key]bool, len(now))
	for _, k := range now {
		have[k] = true
	}
	doubt := false
	note := func(ks ...roster.Key) {
		for _, k := range ks {
			if a, ok := h.roster.AppOf(k); ok && a == app {
				keys = append(keys, rowKey(k))
			}
		}
	}
	for _, m := range marks {
		switch m.table {
		case table.Machines:
			k, err := machineKey(m.key)
			if err != nil {
				continue
			}
			note(h.roster.MachineKeys(k.ID)...)
			switch {
			case m.appKnown && m.appBefore == app:
				keys, known = append(keys, m.key), append(known, m.key)
			case !m.appKnown && !have[m.key]:
				doubt = true
			}
		case table.Health:
			if k, err := machineKey(m.key); err == nil {
				note(k)
			}
		case table.Workers:
			if cols, err := m.key.Columns(); err == nil {
				note(h.roster.WorkerKeys(fleet.Worker(cols[0].Data))...)
			}
		}
	}
	if doubt && sumKeys(now) != p.Known {
		return nil, nil, errMembers
	}
	if sumWorkers(h.suspects) != p.Suspects {
		keys = append(keys, now...)
	}
	return keys, known, nil
}

// appClaims returns the claims of an app. An up-to-date client has exactly these
// machines.
func (h *Hub) appClaims(app fleet.App) []record.Key {
	var out []record.Key
	for _, k := range h.roster.AppKeys(app) {
		if h.roster.IsClaim(k) {
			out = append(out, rowKey(k))
		}
	}
	return out
}

// sumKeys returns a hash of a set of keys that does not depend on their order.
func sumKeys(keys []record.Key) uint64 {
	var sum uint64
	for _, k := range keys {
		sum += hashKey(k)
	}
	return sum
}

func hashKey(k record.Key) uint64 { return xxh3.HashString(string(k)) }

func sumWorkers(ws map[fleet.Worker]bool) uint64 {
	var sum uint64
	for w, yes := range ws {
		if yes {
			sum += xxh3.HashString(string(w))
		}
	}
	return sum
}
