// Package machineindex indexes the machines of a region in memory: it finds row keys by app,
// worker and machine id, counts the current claims of each app, and finds the machines whose
// address belongs to another now: see SetDead. The rows themselves are read from the store.
package machineindex

import (
	"maps"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
)

// Key identifies a row of fleet_machines.
type Key struct {
	Worker fleet.Worker
	ID     fleet.MachineID
}

// Compare orders keys by machine id and then by worker, so that the rows of one machine
// are adjacent.
func (k Key) Compare(o Key) int {
	if order := strings.Compare(string(k.ID), string(o.ID)); order != 0 {
		return order
	}
	return strings.Compare(string(k.Worker), string(o.Worker))
}

// Index holds the keys of all machine rows. Create it with New. Not safe for concurrent use.
type Index struct {
	rows      map[fleet.MachineID]*entry // the first of the machine's rows, one per worker at most
	several   map[fleet.MachineID]bool   // the machines that have more than one row
	apps      groups[fleet.App]          // including ended rows
	copies    groups[fleet.App]          // the rows of the kind Copy, which apps lacks
	workers   groups[fleet.Worker]
	removable groups[fleet.Worker] // see RemovableEnds
	counts    map[fleet.App]int    // current claims; apps without any are absent
	claimed   map[fleet.Worker]int // claims in workers; workers without any are absent
	sleeping  map[fleet.Worker]int // those of them that sleep; likewise
	states    map[claim.State]int
	handovers map[fleet.MachineID][]claim.Verdict // see OpenHandovers

	routed groups[fleet.App] // claims with a route

	excluded map[*entry]bool // see IsExcluded
	failing  map[Key]bool    // see SetFailing

	displacement
}

// New returns an empty index.
func New() *Index {
	return &Index{
		rows:      map[fleet.MachineID]*entry{},
		several:   map[fleet.MachineID]bool{},
		apps:      groups[fleet.App]{},
		copies:    groups[fleet.App]{},
		routed:    groups[fleet.App]{},
		workers:   groups[fleet.Worker]{},
		removable: groups[fleet.Worker]{},
		counts:    map[fleet.App]int{},
		claimed:   map[fleet.Worker]int{},
		sleeping:  map[fleet.Worker]int{},
		states:    map[claim.State]int{},
		handovers: map[fleet.MachineID][]claim.Verdict{},
		excluded:  map[*entry]bool{},
		failing:   map[Key]bool{},

		displacement: displacement{displaced: map[Key]fleet.MachineID{}},
	}
}

// Effect lists what may have changed for readers because one row changed.
type Effect struct {
	Keys          []Key       // all rows of the machine, including a deleted one
	Apps          []fleet.App // apps of these rows before and after the change
	EndedApps     []fleet.App // apps for which a worker has stopped to claim the machine
	CountsChanged bool        // the number of claims of an app has changed
	Handover      bool        // the machine has an open hand-over, or had one
	Displaced     []Key       // machines that are displaced now and were not, or the reverse
}

// Set is Put for an Owned row without further properties.
func (x *Index) Set(row claim.Row, sockets Sockets) Effect {
	return x.Put(Row{Row: row, Sockets: sockets})
}

// Delete removes a row.
func (x *Index) Delete(k Key) Effect {
	t := x.change(k.ID, func() { x.remove(k) })
	if !slices.Contains(t.Keys, k) {
		t.Keys = append(t.Keys, k)
	}
	t.Displaced = x.rowChanged(k, nil, nil)
	return t
}

func (x *Index) change(id fleet.MachineID, do func()) Effect {
	var room [2][1]claim.Row // most machines have one row
	before := x.rowsOf(room[0][:0], id, false)
	shown, _ := judge(before)
	do()
	after := x.rowsOf(room[1][:0], id, false)
	now, open := judge(after)
	t := Effect{CountsChanged: !slices.Equal(shown, now), Handover: len(x.handovers[id])+len(open) > 0}
	if t.CountsChanged {
		for _, app := range shown {
			addCount(x.counts, app, -1)
		}
		for _, app := range now {
			addCount(x.counts, app, +1)
		}
	}
	if delete(x.handovers, id); len(open) > 0 {
		x.handovers[id] = open
	}
	for _, row := range before {
		if row.IsClaim() && !stillClaims(after, row) {
			t.EndedApps = append(t.EndedApps, row.App)
		}
	}
	for _, rows := range [][]claim.Row{before, after} {
		for _, row := range rows {
			t.Keys = appendNew(t.Keys, Key{row.Location.Worker, id})
			t.Apps = appendNew(t.Apps, row.App)
		}
	}
	return t
}

// stillClaims reports whether the worker of `row` still claims the machine for the same
// app.
func stillClaims(rows []claim.Row, row claim.Row) bool {
	return slices.ContainsFunc(rows, func(o claim.Row) bool {
		return o.Location == row.Location && o.App == row.App && o.IsClaim()
	})
}

// add adds a row. The index has none with its key.
func (x *Index) add(e *entry) {
	row := e.row()
	e.next, x.rows[e.id] = x.rows[e.id], e
	if e.next != nil {
		x.several[e.id] = true
	}
	if e.kind() == Copy {
		x.copies.add(row.App, e)
	} else {
		x.apps.add(row.App, e)
	}
	x.count(e, +1)
	if e.kind() == Shown {
		return
	}
	x.workers.add(row.Location.Worker, e)
	if isRemovable(row) {
		x.removable.add(row.Location.Worker, e)
	}
}

func (x *Index) remove(k Key) {
	first := x.rows[k.ID]
	link := &first
	for *link != nil && (*link).key() != k {
		link = &(*link).next
	}
	e := *link
	if e == nil {
		return
	}
	if *link = e.next; first == nil {
		delete(x.rows, k.ID)
	} else {
		x.rows[first.id] = first
	}
	if first == nil || first.next == nil {
		delete(x.several, k.ID)
	}
	x.count(e, -1)
	x.copies.remove(e.app.Value(), e)
	x.apps.remove(e.app.Value(), e)
	x.routed.remove(e.app.Value(), e)
	delete(x.excluded, e)
	x.workers.remove(k.Worker, e)
	x.removable.remove(k.Worker, e)
}

// entryOf returns the entry with a key, or nil.
func (x *Index) entryOf(k Key) *entry {
	e := x.rows[k.ID]
	for e != nil && e.key() != k {
		e = e.next
	}
	return e
}

// judge returns the app of each current claim of a machine, sorted. It also returns the verdicts on
// all its rows if the machine has an open hand-over.
func judge(rows []claim.Row) (apps []fleet.App, open []claim.Verdict) {
	if len(rows) == 0 {
		return nil, nil
	}
	if len(rows) == 1 && rows[0].MovedTo == "" && claim.Alone(rows[0]).Current { // as nearly always
		return []fleet.App{rows[0].App}, nil
	}
	all := claim.Resolve(rows)
	for _, v := range all {
		if v.Current {
			apps = append(apps, v.Row.App)
		}
		if v.Contested || v.Row.IsClaim() && (!v.Current || v.Row.MovedTo != "") {
			open = all
		}
	}
	slices.Sort(apps)
	return apps, open
}

// OpenHandovers returns the verdicts on the rows of every machine with an open
// hand-over: one of its claims is hidden, contested, or about to move to another
// region. The caller must not modify them.
func (x *Index) OpenHandovers() map[fleet.MachineID][]claim.Verdict { return maps.Clone(x.handovers) }

// HandoverOpen reports whether a machine has an open hand-over.
func (x *Index) HandoverOpen(id fleet.MachineID) bool { return len(x.handovers[id]) > 0 }

// addCount adds n to a count, and removes one that becomes zero.
func addCount[K comparable](counts map[K]int, key K, n int) {
	counts[key] += n
	if counts[key] == 0 {
		delete(counts, key)
	}
}

// count adds a row to the counts if sign is 1, and takes it out if sign is -1.
func (x *Index) count(e *entry, sign int) {
	row := e.rest.Value()
	if row.kind != Copy {
		addCount(x.states, row.State, sign)
	}
	if row.kind != Shown && row.IsClaim() {
		addCount(x.claimed, row.Location.Worker, sign)
	}
	if row.kind != Shown && row.asleep {
		addCount(x.sleeping, row.Location.Worker, sign)
	}
}

// MachineRows returns the rows of one machine, in the order in which they were set.
func (x *Index) MachineRows(id fleet.MachineID) []claim.Row { return x.rowsOf(nil, id, true) }

// rowsOf fills the empty slice out.
func (x *Index) rowsOf(out []claim.Row, id fleet.MachineID, withCopies bool) []claim.Row {
	for e := x.rows[id]; e != nil; e = e.next {
		if withCopies || e.kind() != Copy {
			out = append(out, e.row())
		}
	}
	slices.Reverse(out)
	return out
}

// MachineKeys returns the sorted keys of all rows of one machine.
func (x *Index) MachineKeys(id fleet.MachineID) []Key {
	out := []Key{}
	for e := x.rows[id]; e != nil; e = e.next {
		out = append(out, e.key())
	}
	slices.SortFunc(out, Key.Compare)
	return out
}

// HasSeveralRows reports whether a machine has more than one row. It is much faster than MachineKeys.
func (x *Index) HasSeveralRows(id fleet.MachineID) bool { return x.several[id] }

// AppRows returns the number of an app's rows, including ended ones and copies.
func (x *Index) AppRows(app fleet.App) int { return len(x.apps[app]) + len(x.copies[app]) }

// CopyKeys returns the sorted keys of an app's rows of the kind Copy.
func (x *Index) CopyKeys(app fleet.App) []Key { return x.copies.keys(app) }

// AppKeys returns the sorted keys of an app's rows, including ended ones.
func (x *Index) AppKeys(app fleet.App) []Key { return x.apps.keys(app) }

// ClaimsFor returns the keys of an app's claims, in no particular order.
func (x *Index) ClaimsFor(app fleet.App) []Key {
	out := make([]Key, 0, len(x.apps[app]))
	for e := range x.apps[app] {
		if e.rest.Value().IsClaim() {
			out = append(out, e.key())
		}
	}
	return out
}

// HasClaims reports whether an app has a claim.
func (x *Index) HasClaims(app fleet.App) bool {
	for e := range x.apps[app] { // in any order
		if e.rest.Value().IsClaim() {
			return true
		}
	}
	return false
}

// HasRoute reports whether an app has a claim with a route.
func (x *Index) HasRoute(app fleet.App) bool { return len(x.routed[app]) > 0 }

// Apps returns the apps that have rows, in no particular order.
func (x *Index) Apps() []fleet.App { return slices.Collect(maps.Keys(x.apps)) }

// AppOf returns the app whose readers get a row.
func (x *Index) AppOf(k Key) (fleet.App, bool) {
	if e := x.entryOf(k); e != nil && e.kind() != Copy {
		return e.app.Value(), true
	}
	return "", false
}

// IsClaim reports whether the row k exists and is a claim.
func (x *Index) IsClaim(k Key) bool {
	e := x.entryOf(k)
	return e != nil && e.rest.Value().IsClaim()
}

// WorkerKeys returns the sorted keys of a worker's rows, including ended ones.
func (x *Index) WorkerKeys(w fleet.Worker) []Key { return x.workers.keys(w) }

// ClaimsOf returns the number of machines that a worker claims.
func (x *Index) ClaimsOf(w fleet.Worker) int { return x.claimed[w] }

// AwakeOf is ClaimsOf without the machines that sleep.
func (x *Index) AwakeOf(w fleet.Worker) int { return x.claimed[w] - x.sleeping[w] }

// Ends returns the sorted ids of all ended machines of a worker.
func (x *Index) Ends(w fleet.Worker) []fleet.MachineID { return x.workers.ends(w) }

// isRemovable reports whether a row is an end that may be deleted once every node has
// received it. Rows of destroyed machines stay longer, so that their ids cannot start
// again.
func isRemovable(row claim.Row) bool { return !row.IsClaim() && row.EndReason != claim.Destroyed }

// RemovableEnds returns the sorted ids of a worker's ended machines whose rows may be
// deleted once every node has received them.
func (x *Index) RemovableEnds(w fleet.Worker) []fleet.MachineID { return x.removable.ends(w) }

// Workers returns the workers that have rows, sorted.
func (x *Index) Workers() []fleet.Worker { return slices.Sorted(maps.Keys(x.workers)) }

// AllKeys returns the sorted keys of all apps' rows.
func (x *Index) AllKeys() []Key {
	var out []Key
	for _, rows := range x.apps {
		for e := range rows {
			out = append(out, e.key())
		}
	}
	slices.SortFunc(out, Key.Compare)
	return out
}

// Counts returns the number of current claims of each app that has any.
func (x *Index) Counts() map[fleet.App]int { return maps.Clone(x.counts) }

// Claims returns the number of claims.
func (x *Index) Claims() int {
	n := 0
	for s, k := range x.states {
		if (claim.Row{State: s}).IsClaim() {
			n += k
		}
	}
	return n
}

// States returns the number of rows in each state.
func (x *Index) States() map[claim.State]int { return maps.Clone(x.states) }

// appendNew appends v unless list has it.
func appendNew[T comparable](list []T, v T) []T {
	if slices.Contains(list, v) {
		return list
	}
	return append(list, v)
}
