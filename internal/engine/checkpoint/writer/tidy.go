package writer

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"math"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/chain"
	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/retention"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/timing/timescale"
)

// tidyEvery is the interval at which checkpoints are merged and removed as they get older.
const tidyEvery = 10 * time.Second

// tidy merges and removes old checkpoints, until ctx ends.
func (c *checkpointer) tidy(ctx context.Context, log *slog.Logger) {
	for backoff.Wait(ctx, timescale.Of(tidyEvery)) == nil {
		// Another program may fill the disk while the node writes nothing. If there is no room, the
		// next checkpoint reports it.
		_ = c.archive.makeRoom(ctx, 0)
		if c.failing() {
			continue
		}
		if err := errors.Join(c.age(ctx), c.snapshot(ctx)); err != nil && ctx.Err() == nil {
			log.Warn("cannot merge or remove old checkpoints", "err", err)
		}
	}
}

// spare returns the space in the storage for files that only repeat others.
func (c *checkpointer) spare() int64 {
	if !c.archive.local {
		return math.MaxInt64
	}
	return c.archive.budget().Spare()
}

// age applies all steps that are due.
func (c *checkpointer) age(ctx context.Context) error {
	for {
		if done, err := c.ageOnce(ctx); done || err != nil {
			return err
		}
	}
}

func (c *checkpointer) ageOnce(ctx context.Context) (done bool, _ error) {
	a := c.archive
	select {
	case a.changer <- struct{}{}:
		defer func() { <-a.changer }()
	case <-ctx.Done():
		return true, ctx.Err()
	}
	step := retention.Age(a.ownFiles(), time.Now(), c.spare())
	if step.IsZero() {
		return true, nil
	}
	if err := a.apply(ctx, step, c.db.LTXPath); err != nil {
		// Expired files come first, so files that cannot be removed must not stop the merges.
		a.setStuck(step.Remove)
		return true, err
	}
	if step.Level == 1 {
		c.deleteStaged(step.Merge[len(step.Merge)-1].To)
	}
	return false, nil
}

// snapshot stores a copy of the whole database if one is due, and there is room for it.
func (c *checkpointer) snapshot(ctx context.Context) error {
	b := c.archive.databaseBudget()
	if !retention.SnapshotDue(c.archive.ownFiles(), time.Now()) || b.Database > min(c.spare(), b.Scratch()) {
		return nil
	}
	if err := c.archive.forgetMissing(ctx); err != nil { // the snapshot would hide a loss
		return err
	}
	return c.storeSnapshot(ctx)
}

// storeSnapshot first copies the database to a local file. The WAL cannot restart while Litestream
// reads the database, and a slow storage must not prolong that.
//
// Litestream's own DB.Snapshot would deadlock here: it holds a lock that the upload of the first
// staged file needs.
func (c *checkpointer) storeSnapshot(ctx context.Context) error {
	a := c.archive
	_, err := a.create(ctx, a.order.State, a.folder, chain.SnapshotLevel, func(w io.Writer) error {
		_, r, err := c.db.SnapshotReader(ctx)
		if err != nil {
			return err
		}
		_, err = io.Copy(w, r)
		if err := errors.Join(err, r.Close()); err != nil {
			return err
		}
		// Staged transactions may be discarded, and their numbers used again. So a snapshot
		// must not be stored before them.
		return c.db.Replica.Sync(ctx)
	})
	return err
}
