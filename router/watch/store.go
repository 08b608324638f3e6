package watch

import (
	"iter"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
	"github.com/firebreak-dev/firebreak/router/content"
	"github.com/firebreak-dev/firebreak/router/follow"
	"github.com/firebreak-dev/firebreak/router/watch/packed"
)

// row is a gateway's version of a machine. It implements follow.Row.
type row entry

func (r row) Addresses() []string { return r.Machine.Unpack().GetAddresses() }

func (r row) Sockets() []evidence.Socket { return evidence.SocketsOf(r.Machine.Unpack()) }

func (r row) Confirmed() bool {
	m := r.Machine.Unpack()
	return !m.GetSuspect() && evidence.Judge(evidence.Of(m)) == evidence.None
}

func (r row) Standing() follow.Standing {
	m := r.Machine.Unpack()
	e, isCandidate := endpoint.Of(m)
	switch {
	case m.GetDisplacedBy() != "":
		return follow.Displaced
	case !isCandidate:
		return follow.Idle
	case e.Failing:
		return follow.LastResort
	case e.Suspect:
		return follow.Suspect
	}
	return follow.Serving
}

// store applies to an app what the follower believes. It implements follow.App.
type store struct {
	r  *Region
	it *interest
}

func (s store) Name() fleet.App      { return s.it.app }
func (s store) Marks() *follow.Marks { return &s.it.marks }

func (s store) Source() follow.Source {
	g := &s.r.gateway
	return follow.Source{
		Ready: g.isLive() && s.it.ready, ReadyFor: g.statusAt.Mono - g.readySince,
		Positions: g.positions, Withholds: g.status.Withheld > 0 || s.it.fault != "",
	}
}

func (s store) Keys() iter.Seq[Key] {
	return func(yield func(Key) bool) {
		for e := range s.it.machines.all() {
			if !yield(keyOf(e.Machine)) {
				return
			}
		}
	}
}

func (s store) Get(k Key) (row, bool) {
	if e := s.it.machines.find(placeOf(k)); e != nil {
		return row{Machine: e.Machine}, true
	}
	return row{}, false
}

func (s store) Set(k Key, next row) {
	r := s.r
	e := s.it.machines.insert(placeOf(k))
	before := *e
	if before.Machine == next.Machine {
		return
	}
	*e = entry{Machine: next.Machine}
	visibleAbroad := true
	if !r.Gate.IsOpen(s.it.app) {
		if next.Digest == 0 {
			next.Digest = content.DigestOf(next.Machine.Unpack())
		}
		e.Digest, visibleAbroad = r.Gate.Change(s.it.app, k, before, entry(next), !s.it.synced)
		e.Untried = before.Untried
	}
	for _, sub := range s.it.subscribers {
		if visibleAbroad || r.outboxes.isUngated(sub) {
			r.outboxes.change(s.it, sub, k, false)
		}
	}
	r.announceHeld(s.it)
}

func (s store) Remove(k Key, ended bool) {
	r := s.r
	if _, had := s.Get(k); !had && r.Live() {
		return // otherwise a subscriber may have it from another router
	}
	s.it.machines.delete(placeOf(k))
	r.Gate.End(s.it.app, k)
	for _, sub := range s.it.subscribers {
		r.outboxes.change(s.it, sub, k, ended)
	}
	if !r.Live() {
		r.queueStatus(s.it, s.it.subscribers) // the machine may have held back the positions
	}
	r.announceHeld(s.it)
}

// border carries out what the gate decides. It implements gate.Watchers.
type border struct{ r *Region }

func (b border) Of(app fleet.App) []Subscriber {
	if it := b.r.interests[app]; it != nil {
		return it.subscribers
	}
	return nil
}

func (b border) Resend(app fleet.App, k Key, to ...Subscriber) {
	for _, sub := range to {
		if sub != 0 && slices.Contains(b.Of(app), sub) {
			b.r.outboxes.change(b.r.interests[app], sub, k, false)
		}
	}
}

func (b border) Pass(app fleet.App, k Key, except Subscriber, untried bool) {
	it := b.r.interests[app]
	it.machines.find(placeOf(k)).Untried = untried
	for _, sub := range it.subscribers {
		if sub != except && !b.r.outboxes.isUngated(sub) {
			b.r.outboxes.change(it, sub, k, false)
		}
	}
	b.r.announceHeld(it)
}

func (b border) StatusChanged(app fleet.App) {
	if it := b.r.interests[app]; it != nil {
		b.r.queueStatusAbroad(it)
	}
}

func (b border) Wake(sub Subscriber) { b.r.outboxes.toWake[sub] = struct{}{} }

// shown returns the version of a machine that a subscriber gets, which may be None, and the newest one.
func (r *Region) shown(it *interest, sub Subscriber, k Key) (m, newest packed.Machine, onTrial bool) {
	e := it.machines.find(placeOf(k))
	switch {
	case e == nil:
		return packed.None, packed.None, false
	case r.outboxes.isUngated(sub):
		return e.Machine, e.Machine, false
	}
	m, onTrial = r.Gate.Shown(sub, it.app, k, e.Machine)
	return m, e.Machine, onTrial || e.Untried
}
