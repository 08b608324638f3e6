// Package writer is the child process that copies a database with Litestream.
// Only here does Litestream's SQLite open a file. The package refuses to do so
// in a process whose store has a database open.
package writer

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"os"
	"sync"
	"time"

	"github.com/benbjohnson/litestream"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint"
	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/address"
	"github.com/firebreak-dev/firebreak/internal/engine/store/onesqlite"
)

const (
	statusEvery = time.Second      // interval of status messages
	maxLastSync = 30 * time.Second // for the remaining checkpoints when the child ends
)

// Copy reads an Order from in and carries it out until in ends. It writes a
// Status to out about once a second.
func Copy(ctx context.Context, in io.Reader, out io.Writer, log *slog.Logger) error {
	r := bufio.NewReader(in)
	line, err := r.ReadBytes('\n')
	if err != nil {
		return fmt.Errorf("read the checkpoint settings from the parent process: %w", err)
	}
	var o checkpoint.Order
	if err := json.Unmarshal(line, &o); err != nil {
		return fmt.Errorf("read the checkpoint settings from the parent process: %w", err)
	}
	at, err := address.Parse(o.To)
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	go func() {
		_, _ = io.Copy(io.Discard, r) // the parent closes its end when it stops the child, or dies
		stop()
	}()
	c := newCheckpointer(o, at)
	go c.findSurvives(at) // may hang with a file system, so nothing waits for it
	var reporting sync.WaitGroup
	reporting.Go(func() { c.reportStatus(ctx, out) })
	defer reporting.Wait()
	defer stop()
	if !c.retry(ctx, func() error { return c.prepare(ctx) }) {
		return nil
	}
	if err := c.openDatabase(log); err != nil {
		return err
	}
	if err := c.db.Open(); err != nil {
		return fmt.Errorf("checkpoint %s: %w", o.Database, err)
	}
	err = c.run(ctx, log)
	if errors.Is(err, errNewChain) {
		return errors.Join(err, os.RemoveAll(o.State)) // the lock on the database ends with the process
	}
	if err != nil || c.failing() {
		close(c.giveUpStorage) // give up what is not in the storage yet
	}
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), maxLastSync)
	defer cancel()
	end := time.Now()
	if err == nil && !c.failing() {
		_ = c.ensureBase(last) // if this fails, Close copies the whole database
	}
	if err = errors.Join(err, c.db.Close(last)); err != nil {
		return err
	}
	return c.markComplete(last, end, true)
}

// openDatabase is the only place where Litestream's SQLite opens a database
// that others write to.
func (c *checkpointer) openDatabase(log *slog.Logger) error {
	if err := onesqlite.Take(onesqlite.Modernc); err != nil {
		return err
	}
	db := litestream.NewDB(c.order.Database)
	db.SetMetaPath(c.order.State)
	db.TruncatePageN = -1                                           // a TRUNCATE checkpoint would block the node's writes
	db.MinCheckpointPageN, db.CheckpointInterval = math.MaxInt32, 0 // the checkpointer makes the WAL checkpoints
	db.MonitorInterval = 0                                          // the checkpointer also copies the WAL
	db.MaxSyncWALBytes = 0                                          // each file reaches the end of the WAL, which stageDatabase needs
	// Litestream writes a row right after a WAL checkpoint. If that times out, it cannot prove that
	// the restart lost nothing, and copies the whole database under the write lock.
	db.BusyTimeout = max(db.BusyTimeout, c.order.Patience)
	db.Replica = litestream.NewReplicaWithClient(db, &client{archive: c.archive, stored: c.stored})
	db.Replica.MonitorEnabled = false // the checkpointer calls Sync, to see its errors
	db.Done = c.giveUpStorage
	db.SetLogger(log)
	c.db = db
	c.hasBase = false
	return nil
}
