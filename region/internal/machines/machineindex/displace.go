package machineindex

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
)

// The index gathers the evidence about rivals, and hides a machine that package evidence finds displaced.
// Only a machine that nobody confirms can have a rival:
//
//   - a newcomer is a machine of another app that newly takes one of its sockets;
//   - its twin is another worker's started, current machine of its app with the same sockets;
//   - a resident is any other machine of another app and worker on one of its sockets, unless that
//     worker also has its twin.
//
// Among silent workers, the one that was heard last counts as confirmed. A machine stays displaced
// until it is confirmed again, even if the other machine ends: the socket has not become its own
// again. That is the only state of an index that depends on the order of changes.

// Doubt says how little is known of a machine.
type Doubt uint8

// The doubts. A higher one displaces more.
const (
	Confirmed Doubt = iota
	Returning       // its node is back, and has yet to correct its rows: nothing changes
	Brief           // its node, daemon or source may only be restarting
	Lasting
)

func (d Doubt) silence() evidence.Silence {
	switch d {
	case Brief:
		return evidence.Brief
	case Lasting:
		return evidence.Lasting
	}
	return evidence.NoSilence
}

// Doubts has the machines that nobody confirms.
type Doubts struct {
	Self     fleet.Worker
	Workers  map[fleet.Worker]Doubt    // other workers whose nodes are silent; may have the key Unlisted
	Machines map[fleet.MachineID]Doubt // machines of Self
}

// Unlisted stands for all other workers that Doubts.Workers does not list. A node that starts does not
// know their names yet.
const Unlisted fleet.Worker = ""

func (d Doubts) ofWorker(w fleet.Worker) Doubt {
	if doubt, listed := d.Workers[w]; listed {
		return doubt
	}
	return d.Workers[Unlisted]
}

// displacement is the state of the rule.
type displacement struct {
	doubts    Doubts
	heard     map[fleet.Worker]int64 // when each worker last wrote its probe, by its own clock
	displaced map[Key]Key            // to the machine that took its place
	exposed   []exposure             // the sockets of doubted machines, sorted; entries may be out of date
	scanDue   bool                   // exposed lacks machines, or a holder is not known
}

type exposure struct {
	socket socket
	*entry
}

// DisplacedBy returns the machine that has displaced k, if there is one.
func (x *Index) DisplacedBy(k Key) (Key, bool) {
	by, ok := x.displaced[k]
	return by, ok
}

// SetHeard records the time of a worker's last probe. Zero forgets the worker.
func (x *Index) SetHeard(w fleet.Worker, unixMS int64) {
	if x.heard[w] = unixMS; unixMS == 0 {
		delete(x.heard, w)
	}
}

// Heard returns what SetHeard has recorded.
func (x *Index) Heard(w fleet.Worker) int64 { return x.heard[w] }

// Inherit takes over the doubts and displacements of the index that x replaces, and applies
// them to its rows. So no reader sees a machine before it is judged. It returns the machines that are
// displaced now and were not.
func (x *Index) Inherit(old *Index) (changed []Key) {
	x.doubts, x.displaced, x.scanDue = old.doubts, maps.Clone(old.displaced), true
	x.findExposed()
	return x.scan(nil)
}

// Displacement is a displaced machine, and the one that took its place.
type Displacement struct{ Machine, By Key }

// Displacements returns those of other workers' machines, sorted.
func (x *Index) Displacements() (out []Displacement) {
	for _, k := range slices.SortedFunc(maps.Keys(x.displaced), Key.Compare) {
		if k.Worker != x.doubts.Self {
			out = append(out, Displacement{k, x.displaced[k]})
		}
	}
	return out
}

// Restore adds the Displacements of an earlier process to an index that is about to be inherited.
// It returns the machines that are displaced now and were not.
func (x *Index) Restore(saved []Displacement) (changed []Key) {
	for _, d := range saved {
		if !x.isDisplaced(d.Machine) {
			x.displaced[d.Machine] = d.By
			changed = append(changed, d.Machine)
		}
	}
	return changed
}

// Doubts returns the argument of the last call of SetDoubts.
func (x *Index) Doubts() Doubts { return x.doubts }

// SetDoubts replaces the doubts, and returns the machines that are displaced now and were not, or the
// reverse. The index keeps the maps. Call it regularly: a row that arrives from a silent worker is
// judged only then.
func (x *Index) SetDoubts(d Doubts) (changed []Key) {
	if !x.scanDue && maps.Equal(d.Workers, x.doubts.Workers) && maps.Equal(d.Machines, x.doubts.Machines) {
		return nil
	}
	x.doubts, x.scanDue = d, false
	for k := range x.displaced {
		if x.doubtOf(k) == Confirmed || !x.IsClaim(k) {
			delete(x.displaced, k)
			changed = append(changed, k)
		}
	}
	x.findExposed()
	return x.scan(changed)
}

func (x *Index) doubtOf(k Key) Doubt {
	if k.Worker == x.doubts.Self {
		return x.doubts.Machines[k.ID]
	}
	return x.doubts.ofWorker(k.Worker)
}

func (x *Index) isDisplaced(k Key) bool {
	_, displaced := x.displaced[k]
	return displaced
}

func (x *Index) findExposed() {
	x.exposed = nil
	add := func(w fleet.Worker) {
		for e := range x.workers[w] {
			if k := e.key(); x.doubtOf(k) >= Brief && !x.isDisplaced(k) {
				for s := range e.sockets.all() {
					x.exposed = append(x.exposed, exposure{s, e})
				}
			}
		}
	}
	for w := range x.workers {
		if w != x.doubts.Self && x.doubts.ofWorker(w) >= Brief {
			add(w)
		}
	}
	if len(x.doubts.Machines) > 0 {
		add(x.doubts.Self)
	}
	slices.SortFunc(x.exposed, func(a, b exposure) int { return cmp.Compare(a.socket, b.socket) })
}

// exposedAt returns the first exposure of a socket, and all that follow it.
func (x *Index) exposedAt(s socket) []exposure {
	i, found := slices.BinarySearchFunc(x.exposed, s, func(e exposure, s socket) int { return cmp.Compare(e.socket, s) })
	if !found {
		return nil
	}
	return x.exposed[i:]
}

// isFresher reports whether the worker of a was heard after that of b. The own worker comes after the
// other live ones, so that its machines do not displace each other.
func (x *Index) isFresher(a, b *entry) bool {
	heard := func(w fleet.Worker) int64 {
		switch {
		case w == x.doubts.Self:
			return math.MaxInt64 - 1
		case x.doubts.ofWorker(w) < Brief:
			return math.MaxInt64
		}
		return min(x.heard[w], math.MaxInt64-2)
	}
	wa, wb := a.key().Worker, b.key().Worker
	return cmp.Or(cmp.Compare(heard(wa), heard(wb)), cmp.Compare(wa, wb)) > 0
}

// holders has the freshest machines that could displace others.
type holders struct {
	bySocket map[socket][2]*entry // of two different apps, the fresher first
	twins    map[twin]*entry
}

type twin struct {
	app     fleet.App
	sockets Sockets
}

// scan displaces the exposed machines whose sockets others hold, and appends them to changed.
func (x *Index) scan(changed []Key) []Key {
	if len(x.exposed) == 0 {
		return changed
	}
	h := holders{map[socket][2]*entry{}, map[twin]*entry{}}
	for _, rows := range x.apps {
		for e := range rows {
			x.noteHolder(h, e)
		}
	}
	for _, d := range x.exposed {
		pair := h.bySocket[d.socket]
		itsTwin := h.twins[twin{d.app.Value(), d.sockets}]
		for _, by := range [...]*entry{pair[0], pair[1], itsTwin} {
			if by != nil && !areVirtualHosts(by, itsTwin) && x.displaces(by, d.entry, false) {
				changed = append(changed, x.displace(d.entry, by))
			}
		}
	}
	x.exposed = slices.DeleteFunc(x.exposed, func(d exposure) bool { return x.isDisplaced(d.key()) })
	return changed
}

// areVirtualHosts reports whether two machines on one socket are different apps of one worker. b may be nil.
func areVirtualHosts(a, b *entry) bool {
	return b != nil && a.app != b.app && a.key().Worker == b.key().Worker
}

// canBeTwin reports whether a machine has started, and no other worker has taken it over.
func (x *Index) canBeTwin(e *entry) bool {
	for other := x.rows[e.id]; other != nil; other = other.next {
		if other.row().Hides(e.row()) {
			return false
		}
	}
	return e.isStarted()
}

func (x *Index) noteHolder(h holders, e *entry) {
	for s := range e.sockets.all() {
		at := x.exposedAt(s)
		alone := len(at) == 0 || at[0].entry == e && (len(at) == 1 || at[1].socket != s)
		if alone || x.isDisplaced(e.key()) {
			continue
		}
		switch pair := h.bySocket[s]; {
		case pair[0] == nil || pair[0].app == e.app && x.isFresher(e, pair[0]):
			h.bySocket[s] = [2]*entry{e, pair[1]}
		case pair[0].app == e.app:
		case x.isFresher(e, pair[0]):
			h.bySocket[s] = [2]*entry{e, pair[0]}
		case pair[1] == nil || x.isFresher(e, pair[1]):
			h.bySocket[s] = [2]*entry{pair[0], e}
		}
		if t := (twin{e.app.Value(), e.sockets}); x.canBeTwin(e) && (h.twins[t] == nil || x.isFresher(e, h.twins[t])) {
			h.twins[t] = e
		}
	}
}

// displaces reports whether the machine `by` displaces e, with which it shares a socket. isNew says
// that it is confirmed, and has just taken that socket.
func (x *Index) displaces(by, e *entry, isNew bool) bool {
	found := evidence.Evidence{Silence: x.doubtOf(e.key()).silence(), Rival: x.rivalOf(e, by, isNew)}
	return !x.isDisplaced(e.key()) && evidence.Judge(found) == evidence.Dead
}

// rivalOf returns what the machine `by` is to e.
func (x *Index) rivalOf(e, by *entry, isNew bool) evidence.Rival {
	switch {
	case by.app != e.app && isNew:
		return evidence.Newcomer
	case !x.isFresher(by, e):
	case by.app != e.app:
		return evidence.Resident
	case e.key().Worker != x.doubts.Self && by.sockets == e.sockets && x.canBeTwin(by):
		return evidence.Twin
	}
	return evidence.NoRival
}

func (x *Index) displace(e, by *entry) Key {
	x.displaced[e.key()] = by.key()
	return e.key()
}

// rowChanged applies the rule after a row has changed. before and after are nil if there was or is no
// row. It returns the machines that are displaced now and were not, or the reverse.
func (x *Index) rowChanged(k Key, before, after *entry) (changed []Key) {
	doubt := x.doubtOf(k)
	same := before != nil && after != nil && before.sockets == after.sockets && before.app == after.app
	if x.isDisplaced(k) && (!same || doubt == Returning) {
		delete(x.displaced, k)
		changed = append(changed, k)
	}
	if after == nil || same && before.isStarted() == after.isStarted() {
		return changed
	}
	if doubt >= Brief {
		x.scanDue = true
		return changed
	}
	for s := range after.sockets.all() {
		isNew := before == nil || before.app != after.app || !before.sockets.has(s)
		for _, d := range x.exposedAt(s) {
			if d.socket != s {
				break
			}
			if e := x.entryOf(d.key()); e != nil && e.sockets.has(s) && x.displaces(after, e, isNew) {
				changed = append(changed, x.displace(e, after))
			}
		}
	}
	return changed
}

func (e *entry) isStarted() bool { return e.rest.Value().State == claim.Started }
