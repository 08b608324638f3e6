package writer

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/benbjohnson/litestream"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/retention"
	"github.com/firebreak-dev/firebreak/internal/host/timing/timescale"
)

// Somebody may delete checkpoints, for example to free space. So the checkpointer lists its chain
// regularly, and stores a snapshot if the newest checkpoint cannot be restored.

const (
	checkEvery = 30 * time.Second // interval between lists of the chain
	listPage   = 1000             // objects that one request to object storage lists
)

// repair checks the chain if that is due, and makes its newest checkpoint restorable again.
func (c *checkpointer) repair(ctx context.Context) error {
	a := c.archive
	if time.Since(c.checkedAt) < a.checkInterval() && a.lost().Before(c.checkedAt) {
		return nil
	}
	if err := a.forgetMissing(ctx); err != nil {
		return err
	}
	if err := a.replaceHead(ctx); err != nil {
		return err
	}
	if a.broken() {
		if err := c.snapshotNow(ctx); err != nil {
			return err
		}
	}
	c.checkedAt = time.Now()
	return nil
}

// snapshotNow stores a copy of the whole database, and thins other checkpoints if it needs their space.
func (c *checkpointer) snapshotNow(ctx context.Context) error {
	if err := c.archive.makeRoom(ctx, fileSize(c.order.Database)); err != nil {
		return err
	}
	if b := c.archive.databaseBudget(); b.Database > b.Scratch() {
		return lowDisk(filepath.Dir(c.order.Database), b, 0)
	}
	return c.storeSnapshot(ctx)
}

// checkInterval grows with a chain in object storage, where each request costs money.
func (a *archive) checkInterval() time.Duration {
	if a.local {
		return timescale.Of(checkEvery)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	return timescale.Of(checkEvery) * time.Duration(1+len(a.own)/listPage)
}

// forgetMissing forgets the files that the storage no longer has. It records a loss if the newest
// checkpoint needed one of them.
func (a *archive) forgetMissing(ctx context.Context) error {
	known := a.ownFiles() // before the list, which may lack files that are stored meanwhile
	if len(known) == 0 {
		return nil
	}
	listed, err := a.list(ctx)
	if err != nil {
		return err
	}
	gone := map[string]bool{}
	for _, f := range known {
		gone[f.Path] = true
	}
	for _, f := range listed {
		delete(gone, f.Path)
	}
	wasBroken := a.broken()
	a.forget(gone)
	if !wasBroken && a.broken() {
		a.recordLoss()
	}
	return nil
}

// broken reports whether the newest checkpoint cannot be restored.
func (a *archive) broken() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return retention.Restorable(a.own) < a.newest
}

func (a *archive) recordLoss() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.lostAt = time.Now()
}

// lost returns when the last loss was recorded; zero if there was none.
func (a *archive) lost() time.Time {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.lostAt
}

// replaceHead stores the newest file of level 0 again if it is missing, because Litestream
// continues from it. It does nothing if that file is not staged either.
func (a *archive) replaceHead(ctx context.Context) error {
	a.mu.Lock()
	newest := a.newest
	a.mu.Unlock()
	if retention.Head(a.ownFiles()) >= newest {
		return nil
	}
	staged, err := os.Open(litestream.LTXFilePath(a.order.State, 0, newest, newest))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	defer staged.Close()
	if err := a.makeRoom(ctx, fileSize(staged.Name())); err != nil {
		return err
	}
	_, err = a.store(ctx, a.folder, 0, staged)
	return err
}

// resume lists the chain before Litestream starts. If the newest file of level 0 is gone for good,
// Litestream uses the numbers of its transactions again. Then resume removes the other files with
// those numbers, because a restore would mix old and new pages.
func (a *archive) resume(ctx context.Context) error {
	if err := a.forgetMissing(ctx); err != nil {
		return err
	}
	if err := a.listOwn(ctx); err != nil {
		return err
	}
	if err := a.replaceHead(ctx); err != nil {
		return err
	}
	files := a.ownFiles()
	head := retention.Head(files)
	ahead := slices.DeleteFunc(files, func(f retention.File) bool { return f.To <= head })
	if a.broken() || len(ahead) > 0 {
		a.recordLoss()
	}
	if len(ahead) == 0 {
		return nil
	}
	if err := a.remove(ctx, ahead); err != nil {
		return err
	}
	return a.listOwn(ctx)
}
