package watch

import (
	"fmt"
	"maps"
	"strings"

	"github.com/zeebo/xxh3"

	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/region/internal/machines/machineindex"
	"github.com/firebreak-dev/firebreak/region/table"
)

// restore says whose rows may be from a checkpoint. Only a worker's own node can write the trait Restored,
// and that node may be late, or never return. Until it has, every node adds the trait when it reads the rows.
//
// A worker has returned if its row acknowledges the restore, or if its probe is later than the restore. Its
// node writes both after the traits.
type restore struct {
	here     int64                  // the latest restore in which this node took part, in Unix milliseconds; 0 if none
	at       int64                  // the latest of here and those that workers acknowledge
	returned map[fleet.Worker]bool  // empty while at is 0
	heard    map[fleet.Worker]int64 // when each worker last wrote its probe, by its own clock
}

func (r *restore) awaits(w fleet.Worker) bool { return r.at != 0 && !r.returned[w] }

// RestoredWorkers returns the workers of some rows that have not returned since the region's last restore.
func (x *index) RestoredWorkers(keys []machineindex.Key) map[fleet.Worker]bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.restore.at == 0 {
		return nil
	}
	out := map[fleet.Worker]bool{}
	for _, k := range keys {
		owner := k.Worker
		if origin, ok := x.replicas.Origin(k); ok {
			owner = origin.Worker
		}
		if x.restore.awaits(owner) {
			out[k.Worker] = true
		}
	}
	return out
}

// OwnRestore is the state of this node's worker after a restore.
type OwnRestore struct {
	table.RestoreState       // as its row has it
	Awaited            bool  // it has not returned
	Due                int64 // the restore that its row must acknowledge; 0 if none
}

// OwnRestore returns that state, and a channel that is closed when the hub learns of a later restore.
func (h *Hub) OwnRestore() (OwnRestore, <-chan struct{}) {
	changed := h.restoreChanged.Wait()
	h.mu.Lock()
	defer h.mu.Unlock()
	own := OwnRestore{RestoreState: h.workers[h.cfg.Worker].RestoreState(), Awaited: h.restore.awaits(h.cfg.Worker)}
	if own.Awaited || own.SeenAt < h.restore.here { // so nodes that join later learn of it
		own.Due = h.restore.at
	}
	return own, changed
}

// NoteRestore records that this node takes rows from a checkpoint. The time is in Unix milliseconds.
func (h *Hub) NoteRestore(at int64) {
	h.update(func(wake wakeups) {
		h.restore.here = max(h.restore.here, at)
		h.raiseRestore(at, wake)
	})
}

// raiseRestore makes all workers return again, if a restore is the latest. h.mu must be held.
func (h *Hub) raiseRestore(at int64, wake wakeups) {
	if at <= h.restore.at {
		return
	}
	before := maps.Clone(h.restore.returned)
	isFirst := h.restore.at == 0
	h.countReturned(at)
	for _, w := range h.machineIndex.Workers() {
		if (isFirst || before[w]) != h.restore.returned[w] {
			h.queueRestored(w, wake)
		}
	}
	h.restoreChanged.Fire()
}

// loadRestore takes the state from rows that were just loaded. h.mu must be held.
func (h *Hub) loadRestore(heard map[fleet.Worker]int64) {
	h.restore.heard = heard
	at := h.restore.at
	for _, w := range h.workers {
		at = max(at, w.RestoreState().SeenAt)
	}
	h.countReturned(at)
	h.restoreChanged.Fire()
}

// countReturned sets the time of the restore, and finds the workers that have returned since.
func (h *Hub) countReturned(at int64) {
	for w := range h.restore.returned {
		h.setReturned(w, false)
	}
	h.suspectsSum += uint64(at - h.restore.at)
	h.restore.at = at
	for w := range h.workers {
		h.setReturned(w, h.hasReturned(w))
	}
	for _, w := range h.machineIndex.Workers() {
		h.setReturned(w, h.hasReturned(w))
	}
}

func (h *Hub) hasReturned(w fleet.Worker) bool {
	return h.restore.at != 0 && max(h.workers[w].RestoreState().SeenAt, h.restore.heard[w]) >= h.restore.at
}

// setReturned reports whether it has changed anything.
func (h *Hub) setReturned(w fleet.Worker, returned bool) bool {
	if returned == h.restore.returned[w] {
		return false
	}
	hash := xxh3.HashString(fmt.Sprint("returned ", w))
	if returned {
		h.restore.returned[w] = true
		h.suspectsSum += hash
	} else {
		delete(h.restore.returned, w)
		h.suspectsSum -= hash
	}
	return true
}

func (h *Hub) applyProbe(c store.Change, wake wakeups) {
	if c.New != nil {
		w, at := table.ProbeOf(c.New)
		w = fleet.Worker(strings.Clone(string(w))) // a row's strings share the memory of its record
		h.restore.heard[w] = at
		h.updateReturned(w, wake)
	} else if cols, err := c.Key.Columns(); err == nil && len(cols) == 1 {
		w := fleet.Worker(cols[0].Data)
		delete(h.restore.heard, w)
		h.updateReturned(w, wake)
	}
}

// updateReturned must be called when a worker's row or probe has changed. h.mu must be held.
func (h *Hub) updateReturned(w fleet.Worker, wake wakeups) {
	h.raiseRestore(h.workers[w].RestoreState().SeenAt, wake)
	if h.setReturned(w, h.hasReturned(w)) || h.restore.awaits(w) {
		h.queueRestored(w, wake)
	}
}

// queueRestored queues the machines of a worker, also those that readers get under trait.SharedWorker.
func (h *Hub) queueRestored(w fleet.Worker, wake wakeups) {
	h.queueWorker(w, wake)
	if w == h.replicas.Shown() {
		for _, name := range h.replicas.Names() {
			h.queueMachine(machineindex.Key{Worker: trait.SharedWorker, ID: name}, wake)
		}
	}
}
