package ledger

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/region/machine"
)

// A call releases the write lock between the parts of a list, and while it waits for the node's limits.
// So later calls overtake it, and a failure waits for one part at most. The call must not undo them: it
// would bring back a machine that was withdrawn meanwhile. So it skips what they have written, which
// gives the same rows as the order of arrival.

// rowKinds is a set of the two rows of a machine.
type rowKinds uint8

const (
	machineRow rowKinds = 1 << iota
	healthRow
)

// call is a client's request that replaces rows of machines. It belongs to the holder of the write
// lock. A nil call stands for the node's own writes, which never wait and overtake nothing.
type call struct {
	list      []machine.Input                 // of PublishList or Reconcile, once it has been received
	overtaken map[fleet.MachineID]rowKinds    // written by later calls
	states    map[fleet.MachineID]claim.State // set by later take-overs, which kept the rest of the row
	listed    map[fleet.MachineID]bool        // the machines that are in every full list that has overtaken it; nil if none has
	done      chan struct{}                   // closed when the call has ended

	lapses time.Time // while its list is being received: when it loses its place; guarded by Ledger.mu
}

// skips reports whether a later call has written a row, or has left its machine out of a full list.
func (c *call) skips(id fleet.MachineID, row rowKinds) bool {
	return c != nil && (c.overtaken[id]&row != 0 || c.listed != nil && !c.listed[id])
}

// stateOf returns the state that a later take-over has given a machine, or zero.
func (c *call) stateOf(id fleet.MachineID) claim.State {
	if c == nil {
		return 0
	}
	return c.states[id]
}

// receiveWithin is how long a list keeps its place among the calls while it is being received. It
// bounds what the ledger remembers for a client that has stalled.
const receiveWithin = time.Minute

type callKey struct{}

// Announce gives a list its place among the calls before all of it has been received. So a list does not
// undo a failure that was reported while it was on its way. Pass the returned context to
// PublishList or Reconcile, and call end afterwards.
func (l *Ledger) Announce(ctx context.Context) (_ context.Context, end func()) {
	c := l.addCall(time.Now().Add(receiveWithin))
	return context.WithValue(ctx, callKey{}, c), func() { l.removeCall(c) }
}

// beginCall is lockWrites for a call.
func (l *Ledger) beginCall(ctx context.Context) (c *call, end func(), err error) {
	unlock, err := l.lockWrites(ctx)
	if err != nil {
		return nil, nil, err
	}
	c, end = l.newCall(ctx, unlock)
	return c, end, nil
}

// newCall begins a call for the holder of the write lock. End calls unlock.
func (l *Ledger) newCall(ctx context.Context, unlock func()) (c *call, end func()) {
	c, _ = ctx.Value(callKey{}).(*call)
	if !l.keepPlace(c) {
		c = l.addCall(time.Time{})
	}
	return c, func() {
		l.removeCall(c)
		close(c.done)
		unlock()
	}
}

// keepPlace ends the time limit of an announced call. It returns false if c has no place.
func (l *Ledger) keepPlace(c *call) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !slices.Contains(l.calls, c) {
		return false
	}
	c.lapses = time.Time{}
	return true
}

func (l *Ledger) addCall(lapses time.Time) *call {
	c := &call{overtaken: map[fleet.MachineID]rowKinds{}, states: map[fleet.MachineID]claim.State{}, done: make(chan struct{}), lapses: lapses}
	hasLapsed := func(other *call) bool { return !other.lapses.IsZero() && time.Now().After(other.lapses) }
	l.mu.Lock()
	defer l.mu.Unlock()
	l.calls = append(slices.DeleteFunc(slices.Clone(l.calls), hasLapsed), c)
	return c
}

func (l *Ledger) removeCall(c *call) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.calls = slices.DeleteFunc(slices.Clone(l.calls), func(other *call) bool { return other == c })
}

// callsBefore returns the calls that arrived before c and have not ended.
func (l *Ledger) callsBefore(c *call) []*call {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.calls[:max(slices.Index(l.calls, c), 0)]
}

// unlocked runs fn without the write lock, which its caller holds. The calls that wait for the lock get
// it first. The node's own writes keep the lock, because they would undo such calls.
func (l *Ledger) unlocked(c *call, fn func()) {
	if c != nil {
		l.unlockWrites()
		defer func() { l.writeLock <- struct{}{} }()
	}
	fn()
}

// giveWay releases the write lock until this node's index has applied all rows. So waiting calls run, and a
// list is written no faster than a node applies it. It waits for no peer, because a slow one must not stall c.
func (l *Ledger) giveWay(ctx context.Context, c *call) {
	if c != nil {
		l.unlocked(c, func() { _ = l.cfg.Index.CatchUp(ctx) }) // the next write meets the same error
	}
}

// awaitEarlier waits without the write lock for the calls before c that have begun to write. It
// reports whether there were any.
func (l *Ledger) awaitEarlier(ctx context.Context, c *call) bool {
	earlier := slices.Clone(l.callsBefore(c))
	l.mu.Lock()
	earlier = slices.DeleteFunc(earlier, func(other *call) bool { return !other.lapses.IsZero() })
	l.mu.Unlock()
	for _, other := range earlier {
		l.unlocked(c, func() {
			select {
			case <-other.done:
			case <-ctx.Done():
			}
		})
	}
	return len(earlier) > 0
}

// overtake tells the calls that arrived before c that it has written rows of a machine.
func (l *Ledger) overtake(c *call, id fleet.MachineID, rows rowKinds) {
	for _, earlier := range l.callsBefore(c) {
		earlier.overtaken[id] |= rows
	}
}

// overtakeList is overtake for machines that c has published.
func (l *Ledger) overtakeList(c *call, list []machine.Input) {
	for _, in := range list {
		if in.Health != 0 {
			l.overtake(c, in.Machine.ID, healthRow)
		}
		if !in.Existing {
			l.overtake(c, in.Machine.ID, machineRow)
		} else if in.Machine.State != 0 {
			for _, earlier := range l.callsBefore(c) {
				earlier.states[in.Machine.ID] = in.Machine.State
			}
		}
	}
}

// overtakeAll tells the calls that arrived before c that the worker has no machines beyond a list.
func (l *Ledger) overtakeAll(c *call, list []machine.Input) {
	if len(l.callsBefore(c)) == 0 {
		return
	}
	listed := map[fleet.MachineID]bool{}
	for _, in := range list {
		listed[in.Machine.ID] = true
	}
	for _, earlier := range l.callsBefore(c) {
		if earlier.listed == nil {
			earlier.listed = maps.Clone(listed)
		}
		maps.DeleteFunc(earlier.listed, func(id fleet.MachineID, _ bool) bool { return !listed[id] })
	}
}
