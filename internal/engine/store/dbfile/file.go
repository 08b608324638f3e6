package dbfile

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/store"
)

// Config describes a file.
type Config struct {
	Path         string
	Logger       *slog.Logger
	Checkpointed func()              // called after each checkpoint
	Synced       func(time.Duration) // called after each fsync of the log, with its duration
	Readers      int                 // queries of users at once
	Temp         int64               // bytes that one query may sort and materialise on disk
	MaxLog       int64               // bytes of the log from which on peers' records wait
	Cache        int                 // bytes of pages that one connection keeps; zero leaves its default
}

const (
	watchReaders   = 5  // queries of watches at once: one for each of their queues, and one for new plans
	routingReaders = 2  // routers' own queries at once
	maxSnapshots   = 16 // snapshots, and feeds that read from the file, at once
)

// File is an open database file: its connections, its write-ahead log, and whether it
// can still be trusted. Safe for concurrent use, but for Writer.
type File struct {
	// Set when it is opened, then constant.
	cfg     Config
	lock    *FileLock
	Writer  *Conn // the connection that writes; it belongs to the holder of the store's write lock
	Users   *Pool // for queries of users
	Watches *Pool // for queries of watches
	Routing *Pool // for routers' own queries, such as lookups
	Inside  *Pool // for the engine
	Log     *Log
	Fsync   func() error // has the disk take the log; a test replaces it
	sync    logSync
	timer   syncTimer
	refused atomic.Pointer[writeFailure] // nil if the latest write was committed
	opened  files
	Unclean bool          // the file was not closed properly, and CheckServing has to check it
	stopped chan struct{} // closed by Stop

	Readers readers
	failed  atomic.Pointer[error]
	broke   chan struct{} // closed when failed is set
}

// New returns the file that lock protects from other processes. It opens nothing yet.
func New(lock *FileLock, cfg Config) *File {
	return &File{cfg: cfg, lock: lock, stopped: make(chan struct{}), broke: make(chan struct{})}
}

// OpenWriter opens the connection that writes, and makes the file if it is not there.
func (f *File) OpenWriter() (err error) {
	if f.Writer, err = OpenWriter(f.cfg.Path); err == nil {
		f.Fsync = f.Writer.Log.Sync
	}
	return err
}

// OpenReaders prepares the log and the pools. Call it once all tables exist.
func (f *File) OpenReaders() (err error) {
	pool := func(n int, guarded bool) *Pool {
		return NewPool(n, func() (*Conn, error) {
			c, err := OpenReader(f.cfg.Path, f.cfg.Temp, guarded)
			if err != nil || guarded { // a guard refuses pragmas
				return c, err
			}
			if err := f.LimitCache(c); err != nil {
				return nil, errors.Join(err, c.Close())
			}
			return c, nil
		})
	}
	f.Users, f.Watches, f.Inside = pool(f.cfg.Readers, true), pool(watchReaders, true), pool(maxSnapshots, false)
	f.Routing = pool(routingReaders, true)
	f.Log, err = newLog(f)
	return err
}

// LimitCache applies Config.Cache to a connection.
func (f *File) LimitCache(c *Conn) error {
	if f.cfg.Cache == 0 {
		return nil
	}
	return c.Script(fmt.Sprintf("PRAGMA cache_size = -%d", f.cfg.Cache>>10))
}

// Stop ends all reads in progress, and everything that waits for the file.
func (f *File) Stop() {
	close(f.stopped)
	f.Readers.close()
}

// Stopped is closed by Stop.
func (f *File) Stopped() <-chan struct{} { return f.stopped }

// Release releases the lock, so that other processes can open the file.
func (f *File) Release() error { return f.lock.Release() }

// Close closes all connections, but keeps the lock.
func (f *File) Close() error {
	var errs []error
	for _, p := range []*Pool{f.Users, f.Watches, f.Routing, f.Inside} {
		if p != nil {
			errs = append(errs, p.Close())
		}
	}
	if f.Log != nil {
		errs = append(errs, f.Log.c.Close())
	}
	if f.Writer != nil {
		errs = append(errs, f.Writer.Close())
	}
	return errors.Join(errs...)
}

// Fail passes on the error of a write. If it says that the file cannot be trusted any
// more, no write comes after it, and Watch returns.
func (f *File) Fail(err error) error {
	f.recordWriteError(err)
	if what := Classify(err); what != nil {
		err = fmt.Errorf("%w: %w", what, err)
	}
	if !MustEnd(err) {
		return err
	}
	err = fmt.Errorf("the database accepts no more writes: %w", err)
	if f.failed.CompareAndSwap(nil, &err) {
		if errors.Is(err, ErrDamaged) {
			f.noteDamage(err)
		}
		f.cfg.Logger.Error("the database has failed, and accepts no more writes", "path", f.cfg.Path, "err", err)
		close(f.broke)
	}
	return err
}

// FailRead is Fail for the error of a read. Only damage of the file matters then.
func (f *File) FailRead(err error) error {
	if err != nil && (Classify(err) != nil || errors.Is(err, ErrDamaged)) {
		return f.Fail(err)
	}
	return err
}

// Failed returns why the file takes no more writes: see [MustEnd]. Nil while it works.
// Reads go on as far as the disk lets them.
func (f *File) Failed() error {
	if err := f.failed.Load(); err != nil {
		return *err
	}
	return nil
}

// Watch waits until the file has failed, and returns why. It returns nil when ctx ends.
func (f *File) Watch(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return nil
	case <-f.broke:
		return f.Failed()
	}
}

// Sync waits until so many commits are on the disk. Last returns the number of commits so far.
func (f *File) Sync(commits uint64, last func() uint64) error {
	return f.Fail(f.sync.wait(commits, last, f.timedFsync))
}

func (f *File) timedFsync() error {
	f.timer.start()
	err := f.Fsync()
	f.cfg.Synced(f.timer.stop())
	return err
}

// SlowestSync returns the age of the fsync in progress or the duration of the last one, whichever
// is larger. It forgets the last one after 15 seconds.
func (f *File) SlowestSync() time.Duration { return f.timer.slowest() }

// CheckServing checks a large file that was not closed properly, while the store already serves.
// It checks one table at a time, so that the write-ahead log can start over in between.
func (f *File) CheckServing() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	done, err := f.Readers.Add(Reading{Caller: "integrity check"}, stop)
	if err != nil {
		return
	}
	defer done()
	start := time.Now()
	var names map[string]bool
	err = f.Inside.With(ctx, func(c *Conn) (err error) {
		names, err = TableNames(ctx, c)
		return err
	})
	for _, name := range slices.Sorted(maps.Keys(names)) {
		if err == nil {
			err = f.Inside.With(ctx, func(c *Conn) error { return QuickCheck(ctx, c, name) })
		}
	}
	switch {
	case err == nil:
		f.cfg.Logger.Info("database passed the integrity check after an unclean shutdown", "path", f.cfg.Path, "took", time.Since(start))
	case ctx.Err() == nil && !errors.Is(err, store.ErrClosed):
		if _ = f.Fail(err); f.Failed() == nil {
			f.cfg.Logger.Warn("cannot run the database integrity check after an unclean shutdown", "path", f.cfg.Path, "err", err)
		}
	}
}
