package core

import (
	"slices"
	"time"
)

// stopWithin is how long a machine that is only stopping waits for a replacement that is held. The canary
// may only be slow.
const stopWithin = 10 * time.Second

// queued is a machine of the home with changes that wait.
type queued struct {
	served   string // the data of its claim; empty for none
	approved string // the version that the router has passed, or wants this proxy to try
	queue    []change
}

// veto has what decides about all changes of an app.
type veto struct {
	now         time.Duration
	noRouter    bool
	denied      bool // the router's control file denies the app
	othersServe bool // a machine without changes takes traffic
}

// release returns for each machine of an app how many of its changes apply now. It modifies nothing.
//
// A change applies when the router approves it, or when it is due and not held. A withdrawal needs
// neither, but waits for its replacement. An eviction waits for nothing.
func release(machines []queued, v veto) []int {
	applied := make([]int, len(machines))
	r := replacements{since: never, heldSince: never, staying: v.othersServe}
	for i, m := range machines {
		for n, ch := range m.queue {
			if ch.evicts && m.served != "" || serves(ch.data) && v.allows(m, ch) {
				applied[i] = n + 1
			}
		}
		r.add(m, applied[i])
	}
	for i, m := range machines {
		if ch := m.queue[0]; applied[i] == 0 && !serves(ch.data) && !r.delay(m, v.now) && v.allows(m, ch) {
			applied[i] = 1
		}
	}
	return applied
}

func (v veto) allows(m queued, ch change) bool {
	switch {
	case v.denied:
		return false
	case ch.data == m.approved:
		return true
	case ch.held:
		return false
	}
	return withdraws(m.served, ch.data) || v.noRouter || ch.due <= v.now
}

// replacements describes the changes of an app that would give it a new machine, and still wait.
type replacements struct {
	since     time.Duration // arrival of the first that is not held; never if there is none
	heldSince time.Duration // since when the first of the others is held; never if there is none
	staying   bool          // a machine takes traffic, and no waiting change withdraws it
}

// add takes in a machine, after some of its changes have applied.
func (r *replacements) add(m queued, applied int) {
	served := m.served
	if applied > 0 {
		served = m.queue[applied-1].data
	}
	rest := m.queue[applied:]
	r.staying = r.staying || serves(served) && !slices.ContainsFunc(rest, func(ch change) bool { return !serves(ch.data) })
	for _, ch := range rest {
		switch {
		case !serves(ch.data) || serves(served) && sameSockets(served, ch.data):
		case ch.held:
			r.heldSince = min(r.heldSince, ch.heldAt)
		default:
			r.since = min(r.since, ch.arrived)
		}
	}
}

// delay reports whether a machine must keep its traffic until a replacement has it. So a deploy that starts
// a machine before it stops another never leaves a proxy with neither. A machine that fails its check
// would fail requests meanwhile, so it waits only if no other machine stays.
func (r *replacements) delay(m queued, now time.Duration) bool {
	ch := m.queue[0]
	switch {
	case !serves(m.served), ch.fails && r.staying:
		return false
	case r.since <= ch.arrived, r.since != never && !r.staying:
		return true
	}
	return ch.stops && r.heldSince != never && now < r.heldSince+stopWithin
}
