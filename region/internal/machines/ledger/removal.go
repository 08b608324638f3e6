package ledger

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/throttle"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/host/timing/timescale"
	"github.com/firebreak-dev/firebreak/region/table"
)

// The row of a destroyed machine is kept for at least keepDestroyedFor, so that its id
// cannot start again.
const keepDestroyedFor = 24 * time.Hour

// All ended rows are read once per fullRoundInterval to find destroyed and kept rows
// that may be deleted. A host that runs jobs has many of them.
const fullRoundInterval = time.Minute

// A row is deleted after unreachableTimeout even if live nodes have not confirmed that
// they received the end.
const unreachableTimeout = 10 * time.Minute

// removalsPerRound limits the rows that one round deletes, so that a bulk removal is spread
// over several rounds.
const removalsPerRound = record.MaxRecords

// Remover deletes the rows of ended machines. Create it with NewRemover. Not safe for
// concurrent use.
type Remover struct {
	// Set by NewRemover, then constant.
	ledger *Ledger
	cfg    Config // of the ledger

	nextFullRound time.Time // before this time only machines from Index.RemovableEnds are checked
	ends          map[fleet.MachineID]endedRow
}

// NewRemover returns a remover for the rows of l.
func NewRemover(l *Ledger) *Remover {
	return &Remover{ledger: l, cfg: l.cfg, ends: map[fleet.MachineID]endedRow{}}
}

// RemoveEnded deletes the rows of ended machines that every live node has received.
// Rows of destroyed machines are deleted a day later, if no worker claims the machine
// by then, and those with a drain or a share after keptFor. RemoveEnded returns how many rows it deleted, and whether others (waiting >
// 0) wait for a node.
func (r *Remover) RemoveEnded(ctx context.Context) (removed, waiting int, err error) {
	now := r.cfg.Now()
	if now.Before(r.nextFullRound) {
		ids := r.cfg.Index.RemovableEnds(r.cfg.Worker)
		ids = slices.DeleteFunc(ids, func(id fleet.MachineID) bool { return r.ends[id].kept > 0 }) // left to the full rounds
		if len(ids) == 0 {
			return 0, 0, nil
		}
		return r.removeRound(ctx, ids[:min(len(ids), removalsPerRound)])
	}
	removed, waiting, err = r.removeRound(ctx, nil)
	if err == nil && waiting == 0 && removed < removalsPerRound {
		r.nextFullRound = now.Add(timescale.Of(fullRoundInterval))
	}
	return removed, waiting, err
}

// removeRound deletes ended rows among ids, or among all machines if ids is nil.
func (r *Remover) removeRound(ctx context.Context, ids []fleet.MachineID) (removed, waiting int, err error) {
	old, at, err := r.removableEnds(ctx, ids)
	if err != nil || len(old) == 0 {
		return 0, 0, err
	}
	everywhere, err := r.cfg.Peers.Everywhere(ctx, at)
	if !everywhere || !r.cfg.Ready() { // until a node is ready, routers learn of an end only from its row
		old = slices.DeleteFunc(old, func(id fleet.MachineID) bool { return r.endedFor(id) < unreachableTimeout })
		if waiting++; len(old) == 0 {
			return 0, waiting, err
		}
	}
	removed, err = r.remove(ctx, old)
	return removed, waiting, err
}

// endedRow identifies the end of a machine and has the time when this node first saw
// it, or that of the destroy.
type endedRow struct {
	why   claim.EndReason
	epoch uint64
	kept  time.Duration // see keptFor
	at    time.Time
}

func (e endedRow) matches(m table.Machine) bool {
	return !e.at.IsZero() && e.why == m.Why && e.epoch == m.Epoch && e.kept == keptFor(m)
}

// endedFor returns how long this node has known that a machine ended.
func (r *Remover) endedFor(id fleet.MachineID) time.Duration { return r.cfg.Now().Sub(r.ends[id].at) }

// removableEnds returns the machines among ids (all if nil) whose rows may be deleted
// once every node has received them, and the position up to which nodes must have
// received this worker's rows. It omits machines with a withheld row, which might be a
// claim.
func (r *Remover) removableEnds(ctx context.Context, ids []fleet.MachineID) (out []fleet.MachineID, at record.Position, err error) {
	snap, err := r.cfg.Store.Snapshot(ctx)
	if err != nil {
		return nil, at, fmt.Errorf("look for withdrawn or destroyed machines: %w", err)
	}
	defer snap.Close()
	hidden, err := withheldIDs(snap)
	if err != nil {
		return nil, at, fmt.Errorf("look for withheld machines: %w", err)
	}
	all := ids == nil
	if all {
		if err := r.cfg.Index.WaitPosition(ctx, snap.Position()); err != nil {
			return nil, at, fmt.Errorf("look for withdrawn or destroyed machines: %w", err)
		}
		ids = r.cfg.Index.Ends(r.cfg.Worker)
	}
	there := map[fleet.MachineID]bool{}
	err = r.ledger.scan(snap, ids, func(row store.Row) error {
		m, err := table.MachineOf(row)
		if err != nil || m.State != claim.Ended {
			return err
		}
		if there[m.ID] = true; !r.ends[m.ID].matches(m) {
			seen := r.cfg.Now()
			if m.DestroyedAt > 0 { // from here on the monotonic clock counts
				seen = seen.Add(min(0, time.UnixMilli(m.DestroyedAt).Sub(seen)))
			}
			r.ends[m.ID] = endedRow{why: m.Why, epoch: m.Epoch, kept: keptFor(m), at: seen}
		}
		if !hidden[m.ID] && len(out) < removalsPerRound && r.oldEnough(m) && !r.ledger.mustStay(m) {
			out = append(out, m.ID)
		}
		return nil
	})
	if all {
		maps.DeleteFunc(r.ends, func(id fleet.MachineID, _ endedRow) bool { return !there[id] })
	}
	if err != nil || len(out) == 0 {
		return nil, at, err
	}
	have, err := snap.Received()
	return out, have.At(record.Node(r.cfg.Worker)), err
}

// oldEnough reports whether the age of an end permits to delete its row. The rows of
// other workers are checked in remove.
func (r *Remover) oldEnough(m table.Machine) bool {
	if own := m.Claim(r.cfg.Region); own.IsForward() && isNeededForward(own, r.cfg.Index.MachineRows(m.ID)) {
		return false // so it does not count as waiting for a node
	}
	if kept := r.ends[m.ID].kept; kept > 0 {
		return r.endedFor(m.ID) >= timescale.Of(kept)
	}
	return m.Why != claim.Destroyed || r.endedFor(m.ID) >= timescale.Of(keepDestroyedFor)
}

// remove deletes the rows of ended machines after checking each again under the write
// lock.
func (r *Remover) remove(ctx context.Context, ids []fleet.MachineID) (int, error) {
	unlock, err := r.ledger.lockWritesIndexed(ctx) // no row of this worker changes until unlock
	if err != nil {
		return 0, err
	}
	defer unlock()
	commit, err := r.cfg.Store.Update(throttle.WithMode(ctx, throttle.Never), func(tx store.Tx) error {
		for _, id := range slices.Sorted(slices.Values(ids)) {
			f, err := r.ledger.readMachine(tx, id)
			if err != nil {
				return err
			}
			claimed := slices.ContainsFunc(f.rows, claim.Row.IsClaim)
			if f.claimed() || !f.ownExists || !r.ends[id].matches(f.own) || f.own.Why == claim.Destroyed && claimed {
				continue
			}
			if isNeededForward(f.own.Claim(r.cfg.Region), f.rows) {
				continue
			}
			if err := tx.Delete(table.Machines, record.Of(string(r.cfg.Worker)), record.Of(string(id))); err != nil {
				return err
			}
		}
		return nil
	})
	return commit.Records, err
}

// withheldIDs returns the machines that have a withheld row.
func withheldIDs(snap store.Snapshot) (map[fleet.MachineID]bool, error) {
	list, err := snap.Withheld()
	if err != nil {
		return nil, err
	}
	out := map[fleet.MachineID]bool{}
	for _, w := range list {
		if cols, err := w.Key.Columns(); err == nil && w.Table == table.Machines && len(cols) == 2 {
			out[fleet.MachineID(cols[1].Data)] = true
		}
	}
	return out, nil
}
