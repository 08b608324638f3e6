package sim

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
)

// Property is something that must hold of replication.
type Property struct {
	ID, Says string
	Event    func(*view) error       // checked after everything that happens to a replica; may be nil
	Rest     func(*simulation) error // checked when all faults are over and all nodes are equal; may be nil
}

// Properties lists them all.
func Properties() []Property {
	return []Property{
		{ID: "ONWARD", Says: "a replica never falls behind what it had", Event: receivedOnlyGrows},
		{ID: "OWNED", Says: "what a replica has of a node is what that node once had", Event: ownedRowsMatchHistory},
		{ID: "BEFORE", Says: "a replica at a position of a node has received all shared rows before it", Event: sharedBefore},
		{ID: "LATEST", Says: "of what was received of a shared row the latest is there, and nothing that a reseed gave up", Event: latestVersionShows},
		{ID: "WHOLE", Says: "a replica has all rows of a transaction, or none", Event: transactionsAreWhole},
		{ID: "SHOWS", Says: "all that was received shows, but for what is withheld", Rest: allShows},
		{ID: "EQUAL", Says: "all have the same", Rest: allEqual},
		{ID: "OWN", Says: "a node has the rows that it wrote", Rest: ownRowsStand},
		{ID: "S13", Says: saysS13, Event: everyMachineRuns, Rest: machinesRunOnce},
	}
}

// Violation says which property broke.
type Violation struct {
	ID, Says string
	Err      error
}

func (v *Violation) Error() string { return fmt.Sprintf("%s (%s): %v", v.ID, v.Says, v.Err) }

func (v *Violation) Unwrap() error { return v.Err }

// check returns the first violation after an event at a replica. At rest, v is nil.
func (f *simulation) check(v *view) error {
	if v == nil { // a real database also works between events
		for _, p := range f.all {
			for _, r := range p.shards {
				r.invalidate()
			}
		}
	}
	for _, p := range f.properties {
		var err error
		switch {
		case v != nil && p.Event != nil:
			err = p.Event(v)
		case v == nil && p.Rest != nil:
			err = p.Rest(f)
		default:
			continue
		}
		f.hits["checks of "+p.ID]++
		if err != nil {
			return &Violation{p.ID, p.Says, err}
		}
	}
	return nil
}

func receivedOnlyGrows(v *view) error {
	had := v.replica.had
	if v.replica.had = v.have; v.have.Behind(had) {
		return fmt.Errorf("%s had received %v, and has %v", v.replica.ID(), had, v.have)
	}
	return nil
}

func ownedRowsMatchHistory(v *view) error {
	m := v.replica.history
	for n, at := range v.have.Nodes {
		if was, ok := m.was[at]; !m.damaged && (!ok && !at.Evicted() || !maps.Equal(was, v.owned[n])) {
			return fmt.Errorf("%s has of %s at %v %q, which were %q", v.replica.ID(), n, at, v.owned[n], was)
		}
	}
	return nil
}

// sharedBefore ignores rows that were lost with the disk of the node that wrote them.
func sharedBefore(v *view) error {
	m := v.replica.history
	for _, acks := range m.acks {
		for _, w := range acks {
			at := v.have.At(w.at.Incarnation.Node)
			same := at.Incarnation == w.at.Incarnation
			if !at.Before(w.at) && (same || !at.Evicted() && !m.author(w.at.Incarnation.Node).lost) && !v.covers(w.at) {
				return fmt.Errorf("%s is at %v, and did not receive %v", v.replica.ID(), at, w.at)
			}
		}
	}
	return nil
}

// latestVersionShows allows no row that is older than a delete which the replica has received. A
// write that a node has set aside may be missing. So may one whose writer was forgotten too early.
func latestVersionShows(v *view) error {
	m, f := v.replica.history, v.replica.fleet
	for p, acks := range m.acks {
		i := slices.IndexFunc(acks, func(w written) bool { return v.covers(w.at) || w.at == v.shared[p].at })
		shown := v.shared[p]
		if m.damaged || i < 0 && shown.rank == "" {
			continue
		}
		if i < 0 {
			return fmt.Errorf("%s has %v of row %q, which nobody wrote in this life of its region", v.replica.ID(), shown.at, p.key)
		}
		for i+1 < len(acks) && acks[i].at != shown.at && (m.aside[dot{p, acks[i].at}] || !v.covers(acks[i].at)) {
			i++
		}
		w := acks[i]
		deleted := slices.ContainsFunc(acks[:i+1], func(w written) bool { return w.rec.Deleted })
		switch {
		case slices.ContainsFunc(acks, func(w written) bool { return m.unheard[w.at] }): // any version may win
			f.hit(HitUnheard)
		case w.at == shown.at, deleted && !shown.live():
		case !shown.live() && slices.ContainsFunc(acks[:i+1], func(w written) bool { return m.aside[dot{p, w.at}] }): // it had replaced w
		default:
			return fmt.Errorf("%s received %v of row %q, and has %v", v.replica.ID(), w.at, p.key, shown.at)
		}
	}
	return nil
}

// allShows compares the rows that readers see with those that peers receive.
func allShows(f *simulation) error {
	return f.each(func(r *replica, v *view) error {
		want, got := rows{}, rows{}
		for _, of := range v.owned {
			maps.Copy(want, of)
		}
		for p, w := range v.shared {
			if !w.rec.Deleted {
				want[p] = string(w.rec.Cells)
			}
		}
		snap, err := r.Store.Snapshot(context.Background())
		must(err)
		defer func() { must(snap.Close()) }()
		for _, t := range snap.Tables() {
			must(snap.Scan(t.Name, nil, func(row store.Row, _ record.Position, _ int64) error {
				rec, err := t.Record(row, "")
				got[place{rec.Table, rec.Key}] = string(rec.Cells)
				return err
			}))
		}
		for _, h := range r.withheld() {
			if h.Reason == store.ReasonLate {
				f.hit(HitAside)
				continue
			}
			f.hit(HitWithheld)
			p := r.history.placeOf(h)
			delete(want, p)
			delete(got, p)
		}
		if !maps.Equal(want, got) {
			return fmt.Errorf("%s shows %q of %q", r.ID(), got, want)
		}
		return nil
	})
}

func allEqual(f *simulation) error {
	first := map[*history]*view{}
	return f.each(func(r *replica, v *view) error {
		o := first[r.history]
		if o == nil {
			first[r.history] = v
			return nil
		}
		for n := range v.owned {
			if !maps.Equal(v.owned[n], o.owned[n]) {
				return fmt.Errorf("%s has of %s %q, %s %q", r.ID(), n, v.owned[n], o.replica.ID(), o.owned[n])
			}
		}
		for p, acks := range r.history.acks {
			if len(acks) > 0 && !v.covers(acks[0].at) && v.shared[p].at != acks[0].at {
				f.hit(HitLeft)
			}
			a, b := v.shared[p], o.shared[p]
			if a.live() != b.live() || a.live() && a.at != b.at {
				return fmt.Errorf("%s has %v of row %q, %s %v", r.ID(), a.at, p.key, o.replica.ID(), b.at)
			}
		}
		if s, ok := r.Store.(interface{ Horizon() record.Vector }); ok && !o.have.Shared.CoversAll(s.Horizon()) {
			return fmt.Errorf("%s is below the floor of %s", o.replica.ID(), r.ID())
		}
		return nil
	})
}

func (a written) live() bool { return a.rank != "" && !a.rec.Deleted }

func ownRowsStand(f *simulation) error {
	return f.each(func(r *replica, v *view) error {
		n := r.proc.Name
		a := r.history.author(n)
		if !maps.Equal(v.owned[n], a.wrote) && !a.forked && !a.replaced && !r.history.damaged {
			return fmt.Errorf("%s has %q, and wrote %q", r.ID(), v.owned[n], a.wrote)
		}
		return nil
	})
}
