package writer

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/retention"
)

// noRoomError says why checkpoints pause.
type noRoomError string

func (e noRoomError) Error() string { return string(e) }

func megabytes(bytes int64) string { return fmt.Sprintf("%.1f MB", float64(bytes)/1e6) }

// lowDisk returns the error that a disk has too little free space for `need` more bytes.
func lowDisk(dir string, b retention.Budget, need int64) error {
	return noRoomError(fmt.Sprintf("the disk of %s has %s free, and checkpoints need %s to leave room for the node",
		dir, megabytes(b.Free), megabytes(b.Reserve()+need)))
}

// budgetAt returns the budget on the disk of a directory.
func (a *archive) budgetAt(dir string) retention.Budget {
	space := a.spaceOf(dir)
	return retention.Budget{Max: a.order.MaxBytes, Disk: space.Size, Free: space.Free, Database: fileSize(a.order.Database)}
}

// onDatabaseDisk reports whether the storage shares a file system with the database.
func (a *archive) onDatabaseDisk() bool {
	return a.local && a.spaceOf(a.in.Path(a.folder)).Device == a.spaceOf(a.order.Database).Device
}

// fileSize returns zero for a file that cannot be examined. Those who use it report that.
func fileSize(path string) int64 {
	fi, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return fi.Size()
}

// databaseBudget returns the budget on the database's disk, where files wait for the storage.
func (a *archive) databaseBudget() retention.Budget {
	return a.budgetAt(filepath.Dir(a.order.Database))
}

// budget returns the budget of a local storage.
func (a *archive) budget() retention.Budget {
	b := a.budgetAt(a.in.Path(a.folder))
	b.Used = a.used()
	if a.onDatabaseDisk() {
		b.Staged = a.stagedBytes()
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	b.Waited = time.Since(a.storedAt)
	return b
}

// makeRoom thins local checkpoints if `need` more bytes do not fit. It returns a noRoomError if
// that does not help.
func (a *archive) makeRoom(ctx context.Context, need int64) error {
	if !a.local || a.budget().Fits(need) {
		return nil
	}
	if err := a.changer.Acquire(ctx, 1); err != nil {
		return err
	}
	defer a.changer.Release(1)
	failure := a.thin(ctx, need)
	b := a.budget()
	switch {
	case b.Fits(need):
		return nil
	case b.Allowed() < b.Limit():
		return lowDisk(a.in.Path(""), b, need)
	case failure != nil:
		return failure
	}
	return noRoomError(fmt.Sprintf("the checkpoints that must stay use %s and the next one needs %s, but their limit is %s",
		megabytes(b.Used), megabytes(need), megabytes(b.Limit())))
}

// thin frees space until the target is reached, or no step is left. It returns the last failure.
func (a *archive) thin(ctx context.Context, need int64) (failure error) {
	_, err := a.listEarlier(ctx) // somebody may have removed files
	if err := errors.Join(err, a.forgetMissing(ctx)); err != nil {
		return err
	}
	for ctx.Err() == nil {
		step := retention.Thin(a.ownFiles(), a.earlierFiles(), time.Now(), a.budget(), need)
		if step.IsZero() {
			return failure
		}
		if err := a.apply(ctx, step, nil); err != nil {
			if len(step.Merge) == 0 || !a.isStuck(step.Merge[0]) {
				return err // a removal has failed, and the next step would be the same
			}
			failure = err
		}
		if step.Drop == "" && step.Remove[0].Folder != a.folder {
			if _, err := a.listEarlier(ctx); err != nil {
				return err
			}
		}
	}
	return ctx.Err()
}

func (a *archive) isStuck(f retention.File) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return time.Now().Before(a.stuck[f.Path])
}
