package fault

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/fault/poison"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// BesideApp is the app of the healthy rows that are published with a poisoned
// one.
const BesideApp = fleet.App("beside")

var errTooLong = errors.New("timed out")

// maxEnds is how often a poisoned row may end a node: once in a batch, and twice alone.
const maxEnds = 3

// poison publishes a row on which every node but its writer fails, between two healthy rows.
// It waits until every other node of the region withholds the row and shows the healthy
// ones. It restarts a node that ends, as a supervisor does.
func (f *Faults) poison(ctx context.Context, in injection) error {
	w, nodes := f.cfg.World, in.nodes
	if err := w.Break(); err != nil {
		return err
	}
	f.broken = true
	f.poisoned++
	bad := fleet.MachineID(fmt.Sprintf("poison-%d", f.poisoned))
	before, after := "before-"+bad, "after-"+bad
	writer := written{f.workers(nodes[:1])[0], []fleet.MachineID{before, bad, after}}
	f.written = append(f.written, writer)
	rows := []devfleet.Change{{ID: before, App: BesideApp}, {ID: bad, App: poison.App}, {ID: after, App: BesideApp}}
	if err := w.Offer(ctx, writer.worker, rows...); err != nil {
		return err
	}
	for _, n := range w.Plan().In(nodes[0].Region) {
		if n == nodes[0] {
			continue
		}
		withheld, ends, err := f.awaitWithheld(ctx, n, bad, before, after)
		if err != nil {
			return fmt.Errorf("poison: node %s: %w", nameOf(n), err)
		}
		in.say(fmt.Sprintf("%s crashed %d times, applied the healthy rows, and withholds %s %s (%s); to release it: "+
			"firebreak withheld release %s --node %v",
			nameOf(n), ends, withheld.Table, withheld.Key, withheld.Reason, withheld.Hash, n))
	}
	return nil
}

// awaitWithheld waits until a node withholds a record of the bad machine and shows the
// others, and returns this record.
func (f *Faults) awaitWithheld(
	ctx context.Context, n devfleet.Node, bad fleet.MachineID, others ...fleet.MachineID,
) (withheld devfleet.Withheld, ends int, err error) {
	w := f.cfg.World
	for until := w.Now().Add(awaitWithin); ; {
		if slices.Contains(w.Down(), n) {
			ends++
			if ends > maxEnds {
				return withheld, ends, fmt.Errorf("crash loop: the node crashed %d times", ends)
			}
			if err := w.Start(ctx, n); err != nil {
				return withheld, ends, err
			}
		}
		view, err := w.Look(ctx, n)
		shows := func(id fleet.MachineID) bool {
			return slices.ContainsFunc(view.Machines, func(m devfleet.Machine) bool { return m.ID == id })
		}
		if err == nil && !slices.ContainsFunc(others, func(id fleet.MachineID) bool { return !shows(id) }) {
			var all []devfleet.Withheld
			all, err = w.Withheld(ctx, n)
			if i := slices.IndexFunc(all, func(h devfleet.Withheld) bool { return strings.Contains(h.Key, string(bad)) }); i >= 0 {
				return all[i], ends, nil
			}
		}
		if stop := w.Wait(ctx, awaitEvery); stop != nil || w.Now().After(until) {
			return withheld, ends, fmt.Errorf("wait for the node to withhold %s and apply the healthy rows: %w",
				bad, errors.Join(err, stop, errTooLong))
		}
	}
}

// repair removes the bug from the program. Before that it notes how many records each node
// withholds.
func (f *Faults) repair(ctx context.Context) error {
	if !f.broken {
		return nil
	}
	w, during := f.cfg.World, map[string]int64{}
	for _, n := range w.Plan().Of(devfleet.Region) {
		if all, err := w.Withheld(ctx, n); err == nil { // otherwise another fault has stopped the node
			during[nameOf(n)] = int64(len(all))
		}
	}
	f.mu.Lock()
	for _, one := range f.faults {
		if one.healed.IsZero() && one.Command.Kind == Poison {
			one.withheld = during
		}
	}
	f.mu.Unlock()
	return w.Repair()
}

// release has every node judge again the records that it failed on, once the node answers.
func (f *Faults) release(ctx context.Context, say func(string)) error {
	if !f.broken {
		return nil
	}
	w, released := f.cfg.World, 0
	for _, n := range w.Plan().Of(devfleet.Region) {
		var all []devfleet.Withheld
		err := f.await(ctx, func() (err error) {
			all, err = w.Withheld(ctx, n)
			return err
		})
		if err != nil {
			return fmt.Errorf("release withheld records: %w", errors.Join(err, errTooLong))
		}
		for _, h := range all {
			if h.Reason != string(store.ReasonPanic) && h.Reason != string(store.ReasonCrash) {
				continue
			}
			if err := w.Release(ctx, n, h.Hash); err != nil {
				return fmt.Errorf("release withheld records: %w", err)
			}
			released++
		}
	}
	say(fmt.Sprintf("removed the injected bug and released %d withheld records", released))
	f.broken = false
	return nil
}
