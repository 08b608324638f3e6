package watch

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/region/internal/machines/machineindex"
	"github.com/firebreak-dev/firebreak/region/table"
)

var (
	errKey    = errors.New("the primary key of a machine must be a worker and an id")
	errTooOld = errors.New("too many changes since the watch's resume position: sending a snapshot instead")
)

// pastChange is a change that a resuming watch may have missed.
type pastChange struct {
	seq       uint64
	table     string
	key       record.Key
	name      machineindex.Key // of the machine in fleet_machines or fleet_health; only the worker in fleet_workers
	appBefore fleet.App        // fleet_machines: the app in the row before the change, if known
	appKnown  bool             // appBefore is known; it is empty if there was no row
}

// newPastChange also reports whether the change has a name.
func newPastChange(seq uint64, c store.Change) (m pastChange, named bool) {
	m = pastChange{seq: seq, table: c.Table, key: c.Key}
	switch c.Table {
	case table.Machines, table.Health:
		var err error
		m.name, err = machineKey(c.Key)
		return m, err == nil
	case table.Workers:
		if cols, err := c.Key.Columns(); err == nil && len(cols) == 1 {
			m.name.Worker = fleet.Worker(cols[0].Data)
			return m, true
		}
	}
	return m, false
}

// maxHistory limits the changes in the history.
const maxHistory = 16 << 10

// history has all changes after sequence `from`, up to the hub's position.
type history struct {
	from    uint64
	changes []pastChange
	trimmed bool // changes were dropped for lack of room, so no older ones are read from the store
}

// add appends a change. If the history is full, it first drops the oldest quarter.
func (h *history) add(m pastChange) {
	if len(h.changes) >= maxHistory {
		cut := maxHistory / 4
		// Changesets are dropped whole: the remainder of one would look complete.
		for cut < len(h.changes) && h.changes[cut].seq == h.changes[cut-1].seq {
			cut++
		}
		h.from = h.changes[cut-1].seq
		h.changes = slices.Delete(h.changes, 0, cut)
		h.trimmed = true
	}
	h.changes = append(h.changes, m)
}

// since returns the changes after seq.
func (h *history) since(seq uint64) []pastChange {
	i, _ := slices.BinarySearchFunc(h.changes, seq+1, func(m pastChange, s uint64) int { return cmp.Compare(m.seq, s) })
	return h.changes[i:]
}

// extendHistory reads older changes from the store until the history contains all
// changes after p, or is full. It reads no change twice, however many clients resume. An
// error tells why a client at p needs a snapshot.
func (h *Hub) extendHistory(ctx context.Context, p store.Position) error {
	feed, err := h.cfg.Store.Feed(p) // fails if p is of another store or no longer kept
	if err != nil {
		return err
	}
	defer feed.Close()
	select {
	case h.historyLock <- struct{}{}:
		defer func() { <-h.historyLock }()
	case <-ctx.Done():
		return ctx.Err()
	}
	h.mu.Lock()
	from, full := h.history.from, h.history.trimmed || len(h.history.changes) >= maxHistory
	h.mu.Unlock()
	if p.Sequence >= from || full {
		return nil
	}
	older := history{from: p.Sequence}
	for done := false; !done; {
		entries, err := feed.Next(ctx)
		if err != nil {
			return err
		}
		for _, e := range entries {
			if done = e.Position.Sequence >= from; e.Position.Sequence > from {
				break
			}
			for _, c := range e.Changes { // the store does not keep the app before the change
				m, _ := newPastChange(e.Position.Sequence, c)
				older.add(m)
			}
		}
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.history.from == from {
		h.history = history{from: older.from, changes: slices.Concat(older.changes, h.history.changes), trimmed: older.trimmed}
	}
	return nil
}
