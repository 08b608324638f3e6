package sqlite

import (
	"cmp"
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/ddl"
	"github.com/firebreak-dev/firebreak/internal/engine/store/layout"
	"github.com/firebreak-dev/firebreak/internal/engine/store/throttle"
)

// DB is an open database. Safe for concurrent use.
type DB struct {
	// Set by Open, then constant.
	cfg     Config
	file    *dbfile.File
	feed    *feedLine
	metrics *metrics
	budget  *bucket        // of cfg.Budget; nil if there is none
	begun   chan struct{}  // closed once this node may write: see Begin
	ended   sync.WaitGroup // counts the goroutines of the store
	closing sync.Once

	rewrites *throttle.Limiter
	storm    throttle.Storm
	writes   loadMeter
	delayLog rate.Sometimes
	overdue  atomic.Bool

	transaction chan struct{} // has an element while a Transaction holds the write lock, or waits for it

	published published

	writer *writer
	*ddl.Schema
	catalogue *catalogue
	merger    merger
	tender    tender

	// These belong to the holder of the write lock.
	locals   localTables
	age      store.Age // of tombstones
	recalled store.Set // the latest copy of this node's rows that a peer has; Begin puts it in place
}

// published is the state that others read without the write lock. The holder of the lock updates
// it after each commit.
type published struct {
	progress    store.Progress
	tables      atomic.Pointer[layout.TableSet]
	incarnation atomic.Pointer[record.Incarnation]
	withheld    atomic.Pointer[withheldCount]
}

var _ store.Store = (*DB)(nil)

// Failed returns why the store refuses writes: see [MustEnd]. It returns nil while the store
// works. Reads go on as far as the disk allows.
func (db *DB) Failed() error { return db.file.Failed() }

// Watch waits until the store has failed, and returns the reason, after which the process should
// end. It returns nil when ctx ends.
func (db *DB) Watch(ctx context.Context) error { return db.file.Watch(ctx) }

// SlowestSync returns the age of the fsync in progress or the duration of the last one, whichever
// is larger. It takes no lock, so it answers while the disk hangs. Only local writes run an fsync:
// the value is zero before the first, and from 15 seconds after the last.
func (db *DB) SlowestSync() time.Duration { return db.file.SlowestSync() }

// WriteError returns why the disk refused the latest write, local or of a peer. It returns nil
// after a commit, or after 15 seconds without a write. It returns [ErrOverdue] while a
// statement blocks all writes. It takes no lock.
func (db *DB) WriteError() error { return cmp.Or(db.Overdue(), db.file.WriteError()) }

// FileBytes returns the size of the database's file and its write-ahead log.
func (db *DB) FileBytes() (size uint64) {
	for _, suffix := range []string{"", "-wal"} {
		if info, err := os.Stat(db.cfg.Path + suffix); err == nil {
			size += uint64(info.Size())
		}
	}
	return size
}

// Shard returns the region whose records this database of a global node has. It is empty in a
// region's own cluster.
func (db *DB) Shard() string { return db.cfg.Shard }

// Incarnation implements [store.Store].
func (db *DB) Incarnation() record.Incarnation { return *db.published.incarnation.Load() }

// Received implements [store.Store].
func (db *DB) Received() record.Received { return db.published.progress.Received() }

// At returns the position up to which the rows of a node were received.
func (db *DB) At(n record.Node) record.Position { return db.published.progress.At(n) }

// Reach implements [store.Store].
func (db *DB) Reach(ctx context.Context, want record.Received) error {
	return db.published.progress.Reach(ctx, want)
}

// OnCommit implements [store.Store].
func (db *DB) OnCommit(fn func(record.Changeset)) {
	db.writer.lock.Lock()
	defer db.writer.lock.Unlock()
	db.writer.onCommit = fn
}

// withheld returns how many records are withheld, by reason.
func (db *DB) withheld() withheldCount {
	if h := db.published.withheld.Load(); h != nil {
		return *h
	}
	return withheldCount{}
}

// Close ends what is in progress and closes the file. Calls that still wait return
// [store.ErrClosed].
func (db *DB) Close() error {
	var err error
	db.closing.Do(func() {
		db.file.Stop()
		db.ended.Wait()
		db.published.progress.Close()
		db.feed.close()
		err = db.writer.locked(func() error { return db.closeFile() })
		err = errors.Join(err, db.file.Close(), db.merger.intents.close(), db.file.Release())
		db.metrics.unregister()
	})
	if err != nil {
		return fmt.Errorf("close %s: %w", db.cfg.Path, err)
	}
	return nil
}

// closeFile notes in the file that it was closed properly, and refuses all further writes.
func (db *DB) closeFile() error {
	db.writer.closed = true
	if db.cfg.Durability == Fsync { // for writers that are about to ask, as the connection ends
		_ = db.file.Sync(db.writer.commits.Load(), db.writer.commits.Load) // Fail has logged the error
	}
	if db.Failed() != nil {
		return db.writer.c.KeepLog() // the next start checks it
	}
	return db.writer.c.Exec(sqlPutValue, valueClean, int64(1))
}

// Stats are figures about a store, for status and tests.
type Stats struct {
	Rows         map[string]int64 // live rows by table
	Withheld     int64            // records that were received and are not visible
	OverWithheld []record.Node    // nodes of which too much is withheld, so that no more of their changesets are applied
	WALBytes     int64            // size of the write-ahead log's file
	Pinned       []string         // other programs and clients that keep a long write-ahead log from starting over
	Load         Load             // the writes, if only the node's own readers do so; else zero
	Paused       bool             // peers' records wait until the log is shorter
	Readers      int              // connections in use by queries and snapshots
	Err          error            // why the rows could not be counted
}

// Stats counts rows and returns other figures. It reads the key of every row, so it is slow.
func (db *DB) Stats() Stats {
	s := Stats{
		Rows: map[string]int64{}, Withheld: db.withheld().all(), WALBytes: db.file.Log.Size(),
		Pinned: db.file.Log.Pinned(), Paused: db.file.Log.Paused(),
		Readers: db.file.Users.Busy() + db.file.Watches.Busy() + db.file.Routing.Busy() + db.file.Inside.Busy(),
	}
	if db.file.Log.Outpaced() {
		s.Load = db.writes.load(db.file.Log.Used())
	}
	ctx, stop := context.WithTimeout(context.Background(), db.cfg.Limits.Time)
	defer stop()
	s.Err = db.file.Inside.With(ctx, func(c *dbfile.Conn) error {
		for _, t := range db.tables().All {
			if t.Internal() {
				continue
			}
			r, err := c.Row("SELECT count(*) FROM " + schema.Quote(t.Name))
			if err != nil {
				return err
			}
			s.Rows[t.Name] = r[0].Int
		}
		return c.Rows(ctx, sqlOverWithheld, []driver.Value{db.merger.maxWithheld}, func(r []record.Value) error {
			s.OverWithheld = append(s.OverWithheld, record.Node(r[0].Data))
			return nil
		})
	})
	return s
}
