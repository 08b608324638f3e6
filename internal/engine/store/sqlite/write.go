package sqlite

import (
	"cmp"
	"errors"
	"fmt"
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
)

// writer owns the write lock, and the connection that writes. Every write runs in the
// goroutine of its caller, under the lock. If others wait for the lock when it is done,
// it leaves its transaction open for them: the last in line commits for all. So a write
// alone needs no other goroutine, and many at once need one commit.
type writer struct {
	// Set by Open, then constant.
	db        *DB
	groupTime time.Duration // how long a transaction stays open for other writes; tests set a longer one

	waiting atomic.Int32  // writes that wait for the lock
	commits atomic.Uint64 // number of commits so far
	crowded atomic.Int64  // until when other writes are likely to wait for a CPU, in Unix nanoseconds

	lock sync.Mutex
	// The fields below belong to the holder of the lock.
	closed     bool
	c          *dbfile.Conn
	st         *state
	stale      bool   // st has to be loaded again
	group      *group // the open transaction; nil if there is none
	memory     group  // of every transaction
	inCallback bool   // the function of a caller of Update is running
	capture    *capture
	onCommit   func(record.Changeset) // see [store.Replica]
}

const (
	maxGroup  = 128                   // writes in one transaction
	groupTime = 10 * time.Millisecond // see [writer]
	crowdTime = time.Millisecond      // a write so soon after a shared commit is likely not alone
	crowdTry  = 16                    // after every so many commits, a write yields anyway to find out whether others wait
)

// mode says how to run a write.
type mode struct {
	sql     bool // it runs users' SQL, so triggers are needed
	large   bool // it may write several changesets, as SQL always may
	alone   bool // in a transaction of its own
	durable bool // return only after an fsync, if the store is configured so
}

// group is an open transaction, which several writes may share. The next one uses its memory again.
type group struct {
	begun  time.Time
	writes int
	others bool    // some of the writes are not users' SQL
	end    *ending // nil if no write waits for it

	entries []store.Entry
	nodes   []record.Position // new positions of nodes
	shared  []record.Position // changesets with shared rows
	whole   bool              // publish all that was received, as more has changed than nodes and shared
	log     dbfile.Batch      // entries of the log that are not written yet
	local   []record.Changeset
}

// ending is the end of a transaction, for the writes that wait for it.
type ending struct {
	done chan struct{} // closed when err is set
	err  error
}

// ending returns what to wait for.
func (g *group) ending() *ending {
	if g.end == nil {
		g.end = &ending{done: make(chan struct{})}
	}
	return g.end
}

// finish tells the writes that wait how the transaction has ended, and empties g.
func (g *group) finish(err error) {
	if g.end != nil {
		g.end.err = err
		close(g.end.done)
	}
	clear(g.entries)
	clear(g.local)
	*g = group{entries: g.entries[:0], nodes: g.nodes[:0], shared: g.shared[:0], log: *g.log.Reset(), local: g.local[:0]}
}

var (
	// errUndone says that a write was rolled back because another write of its transaction failed.
	// It is run again.
	errUndone = errors.New("transaction rolled back because another write in the same group commit failed")
	// errPanicked is the error of a write whose function panicked.
	errPanicked = errors.New("write panicked")
)

// write runs fn in a transaction, and returns once that is committed. If fn fails, its changes are
// rolled back. Fn may run twice: see errUndone.
func (k *writer) write(how mode, fn func(*work) error) error {
	err := k.writeOnce(how, fn)
	if errors.Is(err, errUndone) {
		how.alone = true
		err = k.writeOnce(how, fn)
	}
	if err == nil && how.durable && k.db.cfg.Durability == Fsync {
		err = k.db.file.Sync(k.commits.Load(), k.commits.Load)
	}
	return err
}

// writeOnce is write without a second attempt.
func (k *writer) writeOnce(how mode, fn func(*work) error) error {
	k.waiting.Add(1)
	if how.durable && time.Now().UnixNano() < k.crowded.Load() {
		runtime.Gosched() // lets writes that wait for a CPU get in line for the same commit
	}
	k.lock.Lock()
	k.waiting.Add(-1)
	returned := false
	defer func() {
		if !returned { // fn has panicked or called runtime.Goexit
			k.abandon()
		}
	}()
	g, err := k.join(how)
	if err == nil {
		err = k.run(g, how, fn)
	}
	returned = true
	if g = k.group; g == nil {
		k.lock.Unlock()
		return err
	}
	if k.waiting.Load() > 0 && !how.alone && g.writes < maxGroup && time.Since(g.begun) < k.groupTime {
		end := g.ending()
		k.lock.Unlock()
		if err != nil && !how.sql {
			return err // its changes were rolled back
		}
		if <-end.done; err != nil && end.err != nil {
			return errUndone // the SQL may have failed for a row that was never committed
		}
		return cmp.Or(err, end.err)
	}
	failed := k.commit()
	k.lock.Unlock()
	return cmp.Or(err, failed)
}

// transaction runs fn in a transaction of its own. The caller holds the lock.
func (k *writer) transaction(fn func(*work) error) error {
	g, err := k.join(mode{alone: true})
	if err == nil {
		err = k.run(g, mode{}, fn)
	}
	if k.group == nil {
		return err
	}
	return cmp.Or(err, k.commit())
}

// join returns the transaction for a write: the open one, or a new one.
func (k *writer) join(how mode) (*group, error) {
	if k.group != nil && (how.alone || how.sql && k.group.others) { // users' SQL may take long, so only other SQL waits for its end
		_ = k.commit() // the writes that wait for it get the error
	}
	if err := k.db.Failed(); err != nil {
		return nil, err
	}
	if k.closed {
		return nil, store.ErrClosed
	}
	if k.stale {
		if err := k.reload(); err != nil {
			return nil, k.db.file.Fail(err)
		}
	}
	if err := k.c.Triggers(how.sql); err != nil {
		return nil, k.db.file.Fail(err)
	}
	if k.group == nil {
		if err := k.db.file.BeginWrite(); err != nil {
			return nil, k.db.file.Fail(err)
		}
		k.group, k.memory.begun = &k.memory, time.Now()
	}
	return k.group, nil
}

// run calls fn, and rolls back its changes if it fails.
func (k *writer) run(g *group, how mode, fn func(*work) error) error {
	w := &work{db: k.db, c: k.c, st: k.st, group: g}
	first, moves := g.writes == 0, k.st.moves
	if !first {
		if err := k.c.Exec("SAVEPOINT _fb"); err != nil {
			return k.undoAll(err)
		}
	}
	err := fn(w)
	switch {
	case err == nil && !first:
		err = k.c.Exec("RELEASE _fb")
	case err == nil:
	case first || k.st.moves != moves || k.c.Driver.AutoCommit(): // SQLite itself has undone all
		return k.undoAll(err)
	default:
		if undo := k.c.Script("ROLLBACK TO _fb; RELEASE _fb"); undo != nil {
			return k.undoAll(errors.Join(err, undo))
		}
		return k.db.file.Fail(err)
	}
	if err != nil {
		return k.undoAll(err)
	}
	g.writes++
	g.others = g.others || !how.sql
	return nil
}

// undoAll rolls back the whole transaction. Its other writes run again.
func (k *writer) undoAll(why error) error {
	g := k.group
	k.group = nil
	err := errors.Join(why, k.c.Rollback())
	g.finish(errUndone)
	if k.st.moves > 0 {
		if again := k.reload(); again != nil {
			return k.db.file.Fail(errors.Join(err, again))
		}
	}
	return k.db.file.Fail(err)
}

// reload reads the state from the file after a rollback. If that fails, the next write tries
// again.
func (k *writer) reload() error {
	st, err := loadState(k.c)
	if k.stale = err != nil; k.stale {
		return fmt.Errorf("reload the replication state: %w", err)
	}
	st.self, st.clock = *k.db.published.incarnation.Load(), k.st.clock
	st.selfID = st.ids[st.self]
	select {
	case <-k.db.begun:
		st.begun = true
	default:
	}
	k.st = st
	return nil
}

// abandon ends a write whose function did not return. If the engine itself has panicked, it ends
// the process, even if a caller would recover.
func (k *writer) abandon() {
	if !k.inCallback {
		what := fmt.Sprintf("write panicked\n%s", debug.Stack())
		go func() { panic(what) }()
		return
	}
	k.inCallback = false
	k.capture.stop()
	if g := k.group; g != nil {
		if g.writes == 0 {
			_ = k.undoAll(errPanicked)
		} else if err := k.c.Script("ROLLBACK TO _fb; RELEASE _fb"); err != nil {
			_ = k.undoAll(err)
		} else {
			_ = k.commit()
		}
	}
	k.lock.Unlock()
}

// commit commits the open transaction, and publishes its changes.
func (k *writer) commit() error {
	g := k.group
	w := &work{db: k.db, c: k.c, st: k.st, group: g}
	err := w.flushLog()
	if err == nil {
		err = k.c.Commit()
	}
	if err != nil {
		err = errors.Join(err, k.c.Rollback())
		k.group = nil
		if again := k.reload(); again != nil {
			err = errors.Join(err, again)
		}
		err = k.db.file.Fail(err)
		g.finish(err)
		return err
	}
	k.db.file.Committed()
	k.group = nil
	k.st.moves = 0
	now, crowded := time.Now(), int64(0)
	if k.commits.Add(1)%crowdTry == 0 || g.writes > 1 {
		crowded = now.Add(crowdTime).UnixNano()
	}
	k.crowded.Store(crowded)
	k.db.metrics.commits.Observe(now.Sub(g.begun).Seconds())
	k.publish(g)
	g.finish(nil)
	return nil
}

// publish makes the changes of a committed transaction known: to replication, feeds and readers.
func (k *writer) publish(g *group) {
	if k.db.Incarnation() != k.st.self {
		k.db.published.incarnation.Store(new(k.st.self))
	}
	if k.st.begun {
		select {
		case <-k.db.begun:
		default:
			close(k.db.begun)
		}
	}
	if k.db.withheld() != k.st.withheld {
		k.db.published.withheld.Store(new(k.st.withheld))
	}
	for _, c := range g.local { // before the feed, so that on one CPU the push runs before its consumers
		k.onCommit(c)
	}
	if g.whole { // before the feed too, so that its consumers find the position of each row
		k.db.published.progress.Set(k.st.have)
	} else if len(g.nodes) > 0 {
		k.db.published.progress.Move(g.nodes, g.shared)
	}
	k.db.feed.publish(g.entries, k.st.spans)
	k.db.file.Log.Wrote(k.c.State.Frames())
	k.db.tender.wakeIfDue()
}

// inTransaction calls fn in a transaction of SQLite, without a work. Open uses it before the state
// is loaded.
func (k *writer) inTransaction(fn func() error) error {
	if err := k.db.file.BeginWrite(); err != nil {
		return err
	}
	err := fn()
	if err == nil {
		err = k.c.Commit()
	}
	if err != nil {
		return errors.Join(err, k.c.Rollback())
	}
	return nil
}

// locked calls fn under the write lock, without a transaction.
func (k *writer) locked(fn func() error) error {
	k.waiting.Add(1)
	k.lock.Lock()
	k.waiting.Add(-1)
	defer k.lock.Unlock()
	defer k.db.tender.wakeIfDue()
	if k.group != nil {
		_ = k.commit() // the writes that wait for it get the error
	}
	if k.closed {
		return store.ErrClosed
	}
	return fn()
}
