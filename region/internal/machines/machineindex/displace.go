package machineindex

import (
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// displacement finds the machines whose address and port belong to another app. A cloud gives a dead
// host's address to a new host, and the dead one cannot withdraw its machines.
//
// A machine of a dead worker is displaced when a live worker has a machine of another app on one of its
// sockets. It stays so until its worker is back, even if the other machine ends: the socket has not
// become its own again.
type displacement struct {
	dead      map[fleet.Worker]bool
	displaced map[Key]fleet.MachineID // to the machine that took its socket
	exposed   map[socket][]*entry     // the machines of dead workers; entries may be out of date
	scanDue   bool                    // exposed lacks machines
}

// DisplacedBy returns the machine that has displaced k, or "".
func (x *Index) DisplacedBy(k Key) fleet.MachineID { return x.displaced[k] }

func (x *Index) isDisplaced(k Key) bool { return x.displaced[k] != "" }

// Inherit takes over the displacements of the index that x replaces. Call SetDead afterwards.
func (x *Index) Inherit(old *Index) {
	x.displaced = maps.Clone(old.displaced)
	x.scanDue = true
}

// SetDead replaces the set of dead workers, and returns the machines that are displaced now and were not,
// or the reverse. The index keeps the map. Call it regularly: a row that arrives from a dead worker is
// judged only then.
func (x *Index) SetDead(workers map[fleet.Worker]bool) (changed []Key) {
	if !x.scanDue && maps.Equal(workers, x.dead) {
		return nil
	}
	x.dead = workers
	x.scanDue = false
	for k := range x.displaced {
		if !x.dead[k.Worker] || !x.IsClaim(k) {
			delete(x.displaced, k)
			changed = append(changed, k)
		}
	}
	x.findExposed()
	if len(x.exposed) == 0 {
		return changed
	}
	for _, rows := range x.apps {
		for e := range rows {
			changed = append(changed, x.displaceBy(e)...)
		}
	}
	return changed
}

func (x *Index) findExposed() {
	x.exposed = map[socket][]*entry{}
	for w := range x.dead {
		for e := range x.workers[w] {
			for s := range e.sockets.all() {
				x.exposed[s] = append(x.exposed[s], e)
			}
		}
	}
}

// displaceBy applies the rule to the sockets of one machine, and returns the machines that it displaces.
func (x *Index) displaceBy(taker *entry) (changed []Key) {
	for s := range taker.sockets.all() {
		if len(x.exposed[s]) == 0 || x.dead[taker.key().Worker] {
			continue
		}
		isOfAnotherApp := func(e *entry) bool { return e.app != taker.app }
		for _, e := range x.exposed[s] {
			if k := e.key(); isOfAnotherApp(e) && x.entryOf(k) == e && !x.isDisplaced(k) {
				x.displaced[k] = taker.id
				changed = append(changed, k)
			}
		}
		x.exposed[s] = slices.DeleteFunc(x.exposed[s], isOfAnotherApp) // thousands of virtual hosts may share a socket
	}
	return changed
}

// rowChanged applies the rule after a row has changed. before and after are nil if there was or is no
// row. It returns the machines that are displaced now and were not, or the reverse.
func (x *Index) rowChanged(k Key, before, after *entry) (changed []Key) {
	if x.dead[k.Worker] {
		x.scanDue = true
	} else if after != nil {
		return x.displaceBy(after)
	}
	stays := before != nil && after != nil && before.sockets == after.sockets && before.app == after.app
	if stays || !x.isDisplaced(k) {
		return nil
	}
	delete(x.displaced, k)
	return []Key{k}
}
