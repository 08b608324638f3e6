package writer

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/benbjohnson/litestream"
	"github.com/superfly/ltx"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/storage"
)

// Litestream stages each checkpoint as a file next to the database, until the storage has it.

// maxWaiting limits the staged files that wait for the storage: this many bytes
// more than the database has. After an outage that exceeds it, a new checkpoint of
// the whole database is made.
const maxWaiting = 1 << 30

// prepare succeeds once the storage answers and the database's disk has room. Only then is the
// database opened: Litestream keeps the WAL of an open database from restarting.
func (c *checkpointer) prepare(ctx context.Context) error {
	a := c.archive
	if b := a.databaseBudget(); b.Free < b.Reserve() {
		if err := c.clearState(); err != nil {
			return err
		}
	}
	if a.local {
		removeUnfinished(filepath.Dir(c.to.Path(a.folder)))
		if _, err := a.listEarlier(ctx); err != nil { // they count towards the size limit
			return err
		}
	}
	if err := a.resume(ctx); err != nil {
		return err
	}
	var need int64
	if a.onDatabaseDisk() && a.stagedBytes() == 0 {
		need = fileSize(c.order.Database) // the next checkpoint has the whole database
	}
	_ = a.makeRoom(ctx, need) // if the limit is too low, the first checkpoint reports it
	if b := a.databaseBudget(); b.Free < b.Reserve()+need {
		return lowDisk(filepath.Dir(c.order.Database), b, need)
	}
	return nil
}

// clearState deletes the staged files, but not their directory, which the supervisor owns.
func (c *checkpointer) clearState() error {
	entries, _ := os.ReadDir(c.order.State) // a missing directory is empty
	for _, e := range entries {
		if err := os.RemoveAll(filepath.Join(c.order.State, e.Name())); err != nil {
			return err
		}
	}
	return nil
}

// removeUnfinished removes the temporary files that a crash has left in a node's folder. If the
// folder cannot be changed, the first checkpoint reports that.
func removeUnfinished(dir string) {
	_ = filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() && strings.HasSuffix(path, storage.Unfinished) {
			_ = os.Remove(path)
		}
		return nil
	})
}

// checkDiskSpace returns errNewChain if the staged files must go: because the node or a merge needs
// their space, or because an outage of the storage has left too many.
func (c *checkpointer) checkDiskSpace() error {
	b := c.archive.databaseBudget()
	if b.Free < b.Reserve() {
		c.deleteStaged(c.db.Replica.Pos().TXID)
		b = c.archive.databaseBudget()
	}
	blocksMerges := c.paused() && b.Scratch() < b.Database
	if b.Low() || blocksMerges {
		return fmt.Errorf("%w: the database's disk has only %s free", errNewChain, megabytes(b.Free))
	}
	if c.failing() && c.archive.stagedBytes() > maxWaiting+b.Database {
		return fmt.Errorf("%w: too much data is waiting for upload to the storage", errNewChain)
	}
	return nil
}

func (a *archive) stagedBytes() (sum int64) {
	dir := litestream.LTXLevelDir(a.order.State, 0)
	entries, _ := os.ReadDir(dir) // Litestream reports a directory that it cannot use
	for _, e := range entries {
		sum += fileSize(filepath.Join(dir, e.Name()))
	}
	return sum
}

// stored is called when the storage has a transaction. With object storage, the staged file stays
// until it is merged, which saves a download.
func (c *checkpointer) stored(last ltx.TXID) {
	if c.archive.local {
		c.deleteStaged(last)
	}
}

// deleteStaged deletes the staged files before a transaction. That one stays, because Litestream
// may continue from it.
func (c *checkpointer) deleteStaged(last ltx.TXID) {
	for n := last; n > 1; n-- {
		if os.Remove(c.db.LTXPath(0, n-1, n-1)) != nil {
			return
		}
	}
}
