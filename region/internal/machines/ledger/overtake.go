package ledger

import (
	"context"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/region/machine"
)

// A write that waits for the node's limits releases the write lock, so later calls overtake it. It
// must not undo them: a delayed publish would bring back a machine that was withdrawn meanwhile.
// So it skips what they have written, which gives the same rows as the order of arrival.

// rowKinds is a set of the two rows of a machine.
type rowKinds uint8

const (
	machineRow rowKinds = 1 << iota
	healthRow
)

// call is a client's request that replaces rows of machines. It belongs to the holder of the write
// lock. A nil call stands for the node's own writes, which never wait and overtake nothing.
type call struct {
	overtaken map[fleet.MachineID]rowKinds    // written by later calls
	states    map[fleet.MachineID]claim.State // set by later take-overs, which kept the rest of the row
	listed    map[fleet.MachineID]bool        // the machines of the last full list that has overtaken it; nil if none has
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

// beginCall is lockWrites for a call.
func (l *Ledger) beginCall(ctx context.Context) (c *call, end func(), err error) {
	unlock, err := l.lockWrites(ctx)
	if err != nil {
		return nil, nil, err
	}
	c, end = l.newCall(unlock)
	return c, end, nil
}

// newCall begins a call for the holder of the write lock. End calls unlock.
func (l *Ledger) newCall(unlock func()) (c *call, end func()) {
	c = &call{overtaken: map[fleet.MachineID]rowKinds{}, states: map[fleet.MachineID]claim.State{}}
	l.calls = append(l.calls, c)
	return c, func() {
		l.calls = slices.DeleteFunc(l.calls, func(other *call) bool { return other == c })
		unlock()
	}
}

// callsBefore returns the calls that arrived before c and still wait.
func (l *Ledger) callsBefore(c *call) []*call { return l.calls[:max(slices.Index(l.calls, c), 0)] }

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
		earlier.listed = listed
	}
}
