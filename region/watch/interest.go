package watch

import (
	"fmt"
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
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
	owner  *interest // only its session follows this pointer

	// Guarded by the hub's mu.
	queue  queue
	dirty  bool       // listed in inbox.dirty
	urgent bool       // it has got a change that must not wait behind a large one: see urgent.go
	timed  commitTime // of one of the queued keys; zero for none
}

// commitTime says when a row's change was committed.
type commitTime struct {
	key  record.Key
	wall int64 // Unix milliseconds
}

// inbox collects the subscriptions of a session that have pending changes.
type inbox struct {
	wake chan struct{} // capacity 1

	// Guarded by the hub's mu.
	dirty  []*Subscription
	urgent []*Subscription // those that get an extra turn, the oldest first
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
type interests map[Target][]*Subscription

// queueRow queues a row for subscriptions to its table or to the row. It returns the
// number of queues that overflowed.
func (i interests) queueRow(name string, k record.Key, wake wakeups) int {
	return queueKey(i[Target{Table: name}], k, wake) + queueKey(i[Target{Table: name, Key: k}], k, wake)
}

// timeMachine notes the commit of a queued machine in the subscriptions to an app, unless they
// have one already.
func (i interests) timeMachine(app fleet.App, t commitTime) {
	for _, s := range i[Target{App: app}] {
		if _, queued := s.queue.has[t.key]; queued && s.timed.wall == 0 {
			s.timed = t
		}
	}
}

func queueKey(subs []*Subscription, k record.Key, wake wakeups) int {
	lost := 0
	for _, s := range subs {
		if s.queue.add(k) {
			lost++
		}
		s.inbox.add(s, wake)
	}
	return lost
}

// overflowAll marks all queues as overflowed, so that every watch restarts with a
// snapshot.
func (i interests) overflowAll() wakeups {
	wake := wakeups{}
	for _, subs := range i {
		for _, s := range subs {
			s.queue.overflowed = true
			s.inbox.add(s, wake)
		}
	}
	return wake
}

// subscribe registers a subscription. Its changes are queued from now on.
func (h *Hub) subscribe(what Target, in *inbox, owner *interest) *Subscription {
	s := &Subscription{target: what, inbox: in, owner: owner, queue: queue{limit: queueLimit}}
	h.mu.Lock()
	h.interests[what] = append(h.interests[what], s)
	h.mu.Unlock()
	h.metrics.interests.Inc()
	return s
}

func (h *Hub) unsubscribe(s *Subscription) {
	h.mu.Lock()
	h.interests[s.target] = slices.DeleteFunc(h.interests[s.target], func(other *Subscription) bool { return other == s })
	if len(h.interests[s.target]) == 0 {
		delete(h.interests, s.target)
	}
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
	b := batch{keys: keys, last: len(s.queue.order) == 0, position: h.position, suspects: h.suspectsSum}
	if _, waits := s.queue.has[s.timed.key]; !waits {
		b.timed, s.timed = s.timed, commitTime{}
	}
	return b
}

// endOverflow lets s queue changes again. Call it before the keys of a snapshot are read, or the rows
// that are written in between would be lost.
func (h *Hub) endOverflow(s *Subscription) {
	h.mu.Lock()
	defer h.mu.Unlock()
	s.queue.overflowed = false
}

// queueKeys queues the keys of a snapshot before all pending changes.
func (h *Hub) queueKeys(s *Subscription, keys []record.Key) {
	h.mu.Lock()
	s.queue.restart(keys)
	h.mu.Unlock()
}

// queueAgain queues a key that the session took and did not send. It does not wake the session,
// which is the caller.
func (h *Hub) queueAgain(s *Subscription, k record.Key) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.metrics.lost.Add(float64(queueKey([]*Subscription{s}, k, wakeups{})))
}

// queueApp queues all machines of an app, for a snapshot.
func (h *Hub) queueApp(s *Subscription) {
	h.mu.Lock()
	defer h.mu.Unlock()
	machines := h.machineIndex.AppKeys(s.target.App)
	keys := make([]record.Key, len(machines))
	for i, k := range machines {
		keys[i] = rowKey(k)
	}
	s.queue.restart(keys)
}

// appClaims returns the claims of an app. An up-to-date client has exactly these
// machines.
func (h *Hub) appClaims(app fleet.App) []record.Key {
	var out []record.Key
	for _, k := range h.machineIndex.AppKeys(app) {
		if h.machineIndex.IsClaim(k) {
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

func hashSuspect(w fleet.Worker, state evidence.Node) uint64 {
	return xxh3.HashString(fmt.Sprintf("%s %d", w, state))
}
