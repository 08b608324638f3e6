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

const (
	tidyEvery  = 10 * time.Second // interval at which checkpoints are merged and removed as they get older
	pruneEvery = 10 * time.Minute // the same for whole runs
)

// tidy merges and removes old checkpoints, until ctx ends. It prunes at once, because a run in a
// crash loop may not last any longer.
func (c *checkpointer) tidy(ctx context.Context, log *slog.Logger) error {
	var pruned time.Time
	for {
		if time.Since(pruned) >= timescale.Of(pruneEvery) && !c.failing() {
			pruned = time.Now()
			if err := c.archive.prune(ctx); err != nil && ctx.Err() == nil {
				log.Warn("cannot remove the checkpoints of earlier runs", "err", err)
			}
		}
		if backoff.Wait(ctx, timescale.Of(tidyEvery)) != nil {
			return nil
		}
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

// prune removes the earlier runs that are too old, use too much space, or have no checkpoint.
func (a *archive) prune(ctx context.Context) error {
	if err := a.changer.Acquire(ctx, 1); err != nil {
		return err
	}
	defer a.changer.Release(1)
	empty, err := a.listEarlier(ctx)
	if err != nil {
		return err
	}
	b := retention.Budget{Max: max(100*fileSize(a.order.Database), 1e9)} // object storage has no size to take a share of
	if a.local {
		b = a.budget()
	}
	for {
		step := retention.Prune(a.ownFiles(), a.earlierFiles(), time.Now(), b)
		if step.IsZero() {
			return a.drop(ctx, empty...)
		}
		if err := a.drop(ctx, step.Drop); err != nil {
			return err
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
	if err := a.changer.Acquire(ctx, 1); err != nil {
		return true, err
	}
	defer a.changer.Release(1)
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
