package ledger

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/throttle"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/region/machine"
	"github.com/firebreak-dev/firebreak/region/table"
)

// TakenOver describes a machine that this worker has taken over.
type TakenOver struct {
	Own           claim.Row
	Others        []claim.Row // current claims of other workers, the highest epoch first
	OnlyRow       bool        // the region has no other row of this machine
	CancelledMove string      // region/worker to which the machine was to move; empty for none
}

// TakeOver publishes machines with epochs above all known ones. Once they are started,
// they win over the other copies, which then stop. `above` is a higher epoch from
// another region; zero means none. Either all machines are written or none.
func (l *Ledger) TakeOver(ctx context.Context, list []machine.Input, above uint64) (out Written, taken []TakenOver, err error) {
	if rows := countRows(list); rows > record.MaxRecords {
		return out, nil, &LimitError{fmt.Sprintf("%d rows (machines and their health) are over the limit of %d per take-over: take them over in smaller batches", rows, record.MaxRecords)}
	}
	unlock, err := l.lockWritesIndexed(ctx)
	if err != nil {
		return out, nil, err
	}
	c, unlock := l.newCall(ctx, unlock)
	defer unlock()
	var ids []fleet.MachineID
	commit, err := l.updateThen(ctx, throttle.Urgent, func(tx store.Tx) error {
		ids, taken = nil, nil // the store may repeat the transaction
		for _, in := range list {
			f, err := l.readMachine(tx, in.Machine.ID)
			if err != nil {
				return err
			}
			m, err := l.takeOverRow(f, in, above)
			if err != nil {
				return err
			}
			if err := l.putMachine(tx, m, in.Health); err != nil {
				return err
			}
			f.own.Worker = l.cfg.Worker
			ids = append(ids, m.ID)
			taken = append(taken, TakenOver{Own: m.Claim(l.cfg.Region), Others: f.otherClaims(), OnlyRow: len(f.rows) == 0, CancelledMove: f.own.MovedTo})
		}
		return nil
	}, func() { l.overtakeList(c, list) })
	if err != nil {
		return out, taken, err
	}
	out.add(commit, countRows(list))
	l.cfg.OnConfirmed(ids)
	return out, taken, nil
}

// takeOverRow returns the row that takes a machine over.
func (l *Ledger) takeOverRow(f machineRows, in machine.Input, above uint64) (table.Machine, error) {
	m := in.Machine
	if err := l.checkHandover(m.ID, f.rows); err != nil {
		return m, err
	}
	if in.Existing {
		if !f.claimed() || f.own.State == claim.Stopping {
			return m, l.noCopyError(m.ID, above)
		}
		state := m.State
		if m = f.own; state != 0 {
			m.State = state
		}
	} else if err := l.checkNotDestroyed(m, f.rows); err != nil {
		return m, err
	}
	m.Metadata = metadataAfter(f.own, m.Metadata)
	var ok bool
	if m.Epoch, ok = claim.NextEpoch(f.rows, above); !ok {
		return m, &HandoverError{m.ID, "the machine has reached the highest possible epoch (a counter of take-overs) and cannot be taken over again: destroy it, and use another id"}
	}
	m.MovedTo = ""
	return m, nil
}

// checkHandover returns an error if the machine cannot be handed over now.
func (l *Ledger) checkHandover(id fleet.MachineID, rows []claim.Row) error {
	c := l.cfg.CopyState(id)
	i := slices.IndexFunc(rows, claim.Row.IsDestroy)
	switch {
	case i >= 0:
		return &DestroyedError{ID: id, By: rows[i].Location.Worker}
	case !c.MayTakeOver(rows):
		return l.unlistedError(id)
	case c.Yields:
		return l.yieldsError(id)
	}
	return nil
}

// Move names the worker of another region that is to take over a machine. Nothing
// changes until the machine is started there.
func (l *Ledger) Move(ctx context.Context, id fleet.MachineID, to claim.Location) (out Written, own claim.Row, err error) {
	if to.Region == l.cfg.Region {
		return out, own, &HandoverError{id, fmt.Sprintf("worker %v is in this region: boot a copy of the machine there, and run on that worker: %s --app APP", to, fleet.Command("machine", "takeover", string(id)))}
	}
	out, err = l.replaceOwnRow(ctx, id, func(f machineRows) (table.Machine, error) {
		if !f.claimed() {
			return f.own, &UnknownError{ID: id, Worker: l.cfg.Worker}
		}
		if err := l.checkHandover(id, f.rows); err != nil {
			return f.own, err
		}
		if f.own.State != claim.Started {
			return f.own, &HandoverError{id, fmt.Sprintf("it is %v on worker %q: only a started machine can be moved", f.own.State, l.cfg.Worker)}
		}
		f.own.MovedTo = to.String()
		own = f.own.Claim(l.cfg.Region)
		return f.own, nil
	})
	return out, own, err
}

// Destroy ends a machine on every worker of the region. Its id cannot start again for
// 24 hours, or longer while a worker claims it. Destroy returns the claims whose copies
// stop now. A contested id may belong to two machines, so Destroy requires `all` for
// it.
func (l *Ledger) Destroy(ctx context.Context, id fleet.MachineID, all bool) (out Written, stops []claim.Row, err error) {
	unlock, err := l.lockWritesIndexed(ctx)
	if err != nil {
		return out, nil, err
	}
	c, unlock := l.newCall(ctx, unlock)
	defer unlock()
	ran, rows := false, 0
	commit, err := l.updateThen(ctx, throttle.Never, func(tx store.Tx) error {
		ran, rows, stops = false, 0, nil // the store may repeat the transaction
		f, err := l.readMachine(tx, id)
		if err != nil {
			return err
		}
		if len(f.rows) == 0 {
			return &UnknownError{ID: id}
		}
		var copies []claim.Row // contested ones
		for _, v := range claim.Resolve(f.rows) {
			if v.Row.IsClaim() {
				stops = append(stops, v.Row)
			}
			if v.Contested {
				copies = append(copies, v.Row)
			}
		}
		if len(copies) > 0 && !all {
			return contestedError(id, copies)
		}
		if claim.AnyDestroy(f.rows) {
			return nil // copies that still run stop because of the earlier destroy
		}
		m := f.own
		if ran = f.claimed(); !f.ownExists {
			m = table.Machine{Worker: l.cfg.Worker, ID: id, App: f.rows[0].App}
		}
		rows = 1
		return l.putDestroy(tx, m, 0)
	}, func() {
		if rows > 0 {
			l.overtake(c, id, machineRow|healthRow)
		}
	})
	if err != nil {
		return out, stops, err
	}
	out.add(commit, rows)
	if ran {
		l.requireStop(id)
	}
	return out, stops, nil
}

// putDestroy writes m as this worker's destroy of the machine. At is its time; zero means now.
func (l *Ledger) putDestroy(tx store.Tx, m table.Machine, at int64) error {
	m.State, m.Why, m.Epoch, m.MovedTo = claim.Ended, claim.Destroyed, claim.DestroyEpoch, ""
	m.DestroyedAt = cmp.Or(at, l.cfg.Now().UnixMilli())
	if err := tx.Put(table.Machines, m.Row()); err != nil {
		return err
	}
	return tx.Delete(table.Health, record.Of(string(m.Worker)), record.Of(string(m.ID)))
}

// requireStop has the daemon told to stop destroyed machines that run here.
func (l *Ledger) requireStop(ids ...fleet.MachineID) {
	l.mu.Lock()
	l.stopRequired = append(l.stopRequired, ids...)
	l.mu.Unlock()
	l.cfg.OnStopRequired()
}

// InheritDestroys copies the destroys of a worker that is about to be evicted to this worker's rows. They
// keep their times, so they do not pass from one short-lived host to the next for ever.
func (l *Ledger) InheritDestroys(ctx context.Context, from fleet.Worker) error {
	unlock, err := l.lockWritesIndexed(ctx)
	if err != nil {
		return err
	}
	c, unlock := l.newCall(ctx, unlock)
	defer unlock()
	for ids := range slices.Chunk(l.cfg.Index.Ends(from), endsPerPart) {
		var running []fleet.MachineID // on this worker
		_, err := l.updateThen(ctx, throttle.Never, func(tx store.Tx) error {
			running = nil // the store may repeat the transaction
			for _, id := range ids {
				ran, err := l.inherit(tx, from, id)
				if err != nil {
					return err
				}
				if ran {
					running = append(running, id)
				}
			}
			return nil
		}, func() {
			for _, id := range running {
				l.overtake(c, id, machineRow|healthRow)
			}
		})
		if err != nil {
			return err
		}
		l.requireStop(running...)
	}
	return nil
}

// inherit copies one destroy. It reports whether that ends a claim of this worker.
func (l *Ledger) inherit(tx store.Tx, from fleet.Worker, id fleet.MachineID) (ran bool, err error) {
	row, ok, err := tx.Get(table.Machines, record.Of(string(from)), record.Of(string(id)))
	if err != nil || !ok {
		return false, err
	}
	theirs, err := table.MachineOf(row)
	if err != nil || theirs.Epoch < claim.DestroyEpoch {
		return false, err
	}
	f, err := l.readMachine(tx, id)
	if err != nil || f.own.Epoch >= claim.DestroyEpoch {
		return false, err
	}
	return f.claimed(), l.putDestroy(tx, table.Machine{Worker: l.cfg.Worker, ID: id, App: theirs.App}, theirs.DestroyedAt)
}

// WithOwnRow calls fn with this worker's row of a machine, holding the write lock. It
// returns false without calling fn if there is no row.
func (l *Ledger) WithOwnRow(ctx context.Context, id fleet.MachineID, fn func(own claim.Row)) (bool, error) {
	unlock, err := l.lockWrites(ctx)
	if err != nil {
		return false, err
	}
	defer unlock()
	own, ok, err := l.OwnRow(ctx, id)
	if ok && err == nil {
		fn(own)
	}
	return ok, err
}

// OwnRow returns this worker's current row of a machine.
func (l *Ledger) OwnRow(ctx context.Context, id fleet.MachineID) (own claim.Row, ok bool, err error) {
	snap, err := l.cfg.Store.Snapshot(ctx)
	if err != nil {
		return own, false, err
	}
	defer snap.Close()
	err = l.scan(snap, []fleet.MachineID{id}, func(row store.Row) (err error) {
		ok = true
		own, err = table.ClaimOf(l.cfg.Region, row)
		return err
	})
	return own, ok, err
}

// lockWritesIndexed takes the write lock and waits until the index contains every row
// that was received before. Otherwise a new epoch might not be above all known ones.
func (l *Ledger) lockWritesIndexed(ctx context.Context) (unlock func(), err error) {
	if unlock, err = l.lockWrites(ctx); err != nil {
		return nil, err
	}
	if err := l.cfg.Index.CatchUp(ctx); err != nil {
		unlock()
		return nil, err
	}
	return unlock, nil
}
