package ledger

import (
	"context"
	"slices"
	"sync"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/throttle"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/region/machine"
	"github.com/firebreak-dev/firebreak/region/table"
)

// update runs a transaction. The caller holds the write lock, which is released while the write
// waits. If ctx has a mode that waits less, that one applies.
func (l *Ledger) update(ctx context.Context, mode throttle.Mode, fn func(store.Tx) error) (store.Commit, error) {
	return l.updateThen(ctx, mode, fn, func() {})
}

// updateThen is update, and calls committed after the commit, before any other call gets the lock.
func (l *Ledger) updateThen(ctx context.Context, mode throttle.Mode, fn func(store.Tx) error, committed func()) (store.Commit, error) {
	mode = max(mode, throttle.ModeOf(ctx))
	committed = sync.OnceFunc(committed)
	ctx = throttle.WithUnlock(throttle.WithMode(ctx, mode), func() (relock func()) {
		if mode != throttle.BeforeCommit {
			committed()
		}
		l.unlockWrites()
		return func() { l.writeLock <- struct{}{} }
	})
	commit, err := l.cfg.Store.Update(ctx, fn)
	if err == nil {
		committed()
	}
	return commit, err
}

// publishMode returns the mode in which c publishes a list. It is urgent if a machine begins to
// fail or to stop. A loop over machines that have failed before is not.
func (l *Ledger) publishMode(ctx context.Context, c *call, list []machine.Input) (throttle.Mode, error) {
	isDown := func(in machine.Input) bool { return in.Health == claim.Failing || in.Machine.State == claim.Stopping }
	switch {
	case c == nil || throttle.ModeOf(ctx) == throttle.Never:
		return throttle.Never, nil
	case !slices.ContainsFunc(list, isDown):
		return throttle.BeforeCommit, nil
	}
	snap, err := l.cfg.Store.Snapshot(ctx)
	if err != nil {
		return 0, err
	}
	defer snap.Close()
	for _, in := range list {
		if !isDown(in) {
			continue
		}
		if up, err := l.isUp(snap, in.Machine.ID); up || err != nil {
			return throttle.Urgent, err
		}
	}
	return throttle.BeforeCommit, nil
}

// isUp reports whether a machine of this worker is started and not failing.
func (l *Ledger) isUp(snap store.Snapshot, id fleet.MachineID) (up bool, err error) {
	err = l.scan(snap, []fleet.MachineID{id}, func(row store.Row) error {
		c, err := table.ClaimOf(l.cfg.Region, row)
		up = c.State == claim.Started
		return err
	})
	if !up || err != nil {
		return false, err
	}
	key := store.Row{record.Of(string(l.cfg.Worker)), record.Of(string(id))}
	err = snap.Scan(table.Health, key, func(row store.Row, _ record.Position, _ int64) error {
		h, err := table.HealthOf(row)
		up = h.Status != claim.Failing
		return err
	})
	return up, err
}
