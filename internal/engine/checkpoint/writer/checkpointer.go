package writer

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/benbjohnson/litestream"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint"
	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/address"
	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/chain"
	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/storage"
	"github.com/firebreak-dev/firebreak/internal/host/system/mount"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
)

// logStep is the size of the WAL, in bytes, at which it is written to the database.
const logStep = 4 << 20

// checkpointer copies the database's WAL to the local disk, and from there to the
// storage. So the WAL stays short even if the storage fails.
type checkpointer struct {
	order         checkpoint.Order
	to            storage.Storage
	archive       *archive
	db            *litestream.DB // nil before openDatabase
	giveUpStorage chan struct{}  // closed when nothing should wait for the storage any more

	logCopied chan struct{} // signals that the WAL was copied; size 1: one signal is enough
	hasBase   bool          // ensureBase has succeeded; owned by copyLog
	markedAt  time.Time     // when complete.json was last written; owned by send
	checkedAt time.Time     // when repair last found or left the chain intact; owned by send

	mu          sync.Mutex // guards the fields below
	copiedUntil time.Time  // everything written before this time is on the local disk
	status      checkpoint.ChildStatus
	kept        [2]string // by kind of removal: why the last one failed; empty if it did not
}

func newCheckpointer(o checkpoint.Order, at address.Address) *checkpointer {
	c := &checkpointer{order: o, to: storage.Open(at), giveUpStorage: make(chan struct{}), logCopied: make(chan struct{}, 1)}
	c.archive = &archive{
		order: o, in: c.to, folder: chain.Folder(o.Writer), local: !at.Remote(), removed: c.recordRemoval,
		spaceOf: mount.SpaceOf, changer: semaphore.NewWeighted(1), stuck: map[string]time.Time{}, storedAt: time.Now(),
	}
	return c
}

// errNewChain ends the child. The next one begins with a checkpoint of the whole
// database.
var errNewChain = errors.New("starting over with a full checkpoint (backup) of the database")

func (c *checkpointer) run(ctx context.Context, log *slog.Logger) error {
	loops, ctx := errgroup.WithContext(ctx)
	loops.Go(func() error { return c.copyLog(ctx) })
	loops.Go(func() error { return c.send(ctx) })
	loops.Go(func() error { return c.tidy(ctx, log) })
	return loops.Wait()
}

// retry repeats do until it succeeds. It returns false if ctx ends first.
func (c *checkpointer) retry(ctx context.Context, do func() error) bool {
	begin, pause := time.Now(), backoff.New(backoff.Config{Base: c.order.Every, Max: max(c.order.Patience, c.order.Every)}, c.order.Writer.Bits)
	for {
		err := do()
		if err == nil {
			c.setFailure(nil)
			return true
		}
		if ctx.Err() != nil {
			return false // not a failure of the storage; the remaining data is copied on exit
		}
		if time.Since(begin) > c.order.Patience || !storage.Unreachable(err) {
			c.setFailure(err)
		}
		if backoff.Wait(ctx, pause.Next()) != nil {
			return false
		}
	}
}

// findSurvives determines Status.Survives.
func (c *checkpointer) findSurvives(at address.Address) {
	survives := at.Survives(c.order.Database)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.status.Survives = survives
}

// setFailure sets why checkpoints fail; nil means that they work.
func (c *checkpointer) setFailure(err error) {
	failure := ""
	noRoom, paused := errors.AsType[noRoomError](err)
	if paused {
		failure = noRoom.Error()
	} else if err != nil {
		failure = err.Error()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.status.Failure = failure
	c.status.Paused = paused
}

func (c *checkpointer) failing() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.status.Failure != ""
}

func (c *checkpointer) paused() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.status.Paused
}

// copyLog copies the WAL to the local disk, and keeps it short.
func (c *checkpointer) copyLog(ctx context.Context) error {
	var failed time.Time // time of the first failure since the last success; zero if there is none
	for {
		start := time.Now()
		err := c.checkDiskSpace()
		if err == nil {
			err = c.stageLog(ctx)
		}
		if err == nil {
			c.mu.Lock()
			c.copiedUntil = start
			c.mu.Unlock()
			wakeup.Send(c.logCopied)
			// A busy database may refuse this. If it keeps refusing, the parent kills
			// the child when the WAL is too long.
			_ = c.shortenLog(ctx)
		}
		switch {
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, errNewChain):
			return err
		case err == nil:
			failed = time.Time{}
		case failed.IsZero(): // count from the first failure, however long that attempt took
			failed = time.Now()
		case time.Since(failed) > c.order.Patience:
			return fmt.Errorf("checkpoint %s: %w", c.order.Database, err)
		}
		if backoff.Wait(ctx, c.order.Every) != nil {
			return nil
		}
	}
}

// send copies the local files to the storage.
func (c *checkpointer) send(ctx context.Context) error {
	for {
		select {
		case <-c.logCopied:
		case <-ctx.Done():
			return nil
		}
		c.mu.Lock()
		complete := c.copiedUntil
		c.mu.Unlock()
		begin := time.Now()
		var broken error
		sent := c.retry(ctx, func() error {
			err := c.repair(ctx)
			if err == nil {
				err = c.db.Replica.Sync(ctx)
			}
			if _, local := errors.AsType[*litestream.LTXError](err); local && time.Since(begin) > c.order.Patience {
				broken = fmt.Errorf("%w: %w", errNewChain, err)
				return nil
			}
			if err == nil {
				err = c.markComplete(ctx, complete, false)
			}
			return err
		})
		if !sent || broken != nil {
			return broken
		}
	}
}

// removal is a kind of old checkpoints. A success with one kind says nothing about the other.
type removal int

const (
	oldChains removal = iota // of earlier incarnations
	oldFiles                 // of this incarnation's chain
)

// recordRemoval records the result of removing old checkpoints, and returns it.
func (c *checkpointer) recordRemoval(ctx context.Context, of removal, err error) error {
	if ctx.Err() != nil {
		return err // not a failure of the storage
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.kept[of] = ""
	if err != nil {
		c.kept[of] = err.Error()
	}
	c.status.Kept = cmp.Or(c.kept[oldChains], c.kept[oldFiles])
	return err
}

// markComplete records that everything written before at is in the chain. It writes
// complete.json at most once per Order.Mark, because each write to object
// storage costs money.
func (c *checkpointer) markComplete(ctx context.Context, at time.Time, last bool) error {
	n := uint64(c.db.Replica.Pos().TXID)
	if last || time.Since(c.markedAt) >= c.order.Mark {
		if err := chain.WriteComplete(ctx, c.to, chain.Folder(c.order.Writer), chain.Complete{Transaction: n, At: at.UTC()}); err != nil {
			return err
		}
		c.markedAt = time.Now()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.status.Copied, c.status.Complete, c.status.Failure = n, at, "" // the checkpoint has succeeded, so any problem is over
	c.status.Paused = false
	return nil
}

// shortenLog writes a long WAL to the database and restarts it.
//
// For the restart, Litestream holds the write lock from its last read of the
// WAL until everything is written, and the node's writes wait. So shorten first
// writes almost everything without the lock.
func (c *checkpointer) shortenLog(ctx context.Context) error {
	if c.db.SyncDiagnostic().LastSyncedWALOffset < logStep {
		return nil
	}
	if err := c.writeBackLog(ctx); err != nil {
		return err
	}
	return c.db.Checkpoint(ctx, litestream.CheckpointModePassive)
}

// writeBackLog writes the WAL to the database without the write lock. Its open read
// transaction keeps the WAL from restarting, which would lose transactions that
// are not copied yet.
func (c *checkpointer) writeBackLog(ctx context.Context) (err error) {
	tx, err := c.db.SQLDB().BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, tx.Rollback()) }()
	var n int
	if err := tx.QueryRowContext(ctx, "SELECT count(*) FROM _litestream_seq").Scan(&n); err != nil {
		return err
	}
	return c.db.Checkpoint(ctx, withoutLock)
}

// withoutLock is SQLite's PASSIVE mode. Litestream takes the write lock for
// "PASSIVE", but not for this spelling.
const withoutLock = "passive"

// reportStatus writes the status to out once a second, also during a checkpoint of
// the whole database, which can take minutes.
func (c *checkpointer) reportStatus(ctx context.Context, out io.Writer) {
	enc := json.NewEncoder(out)
	for backoff.Wait(ctx, statusEvery) == nil {
		c.mu.Lock()
		l := c.status
		c.mu.Unlock()
		l.Bytes = c.archive.used()
		l.Lost = c.archive.lost()
		if enc.Encode(l) != nil {
			return // the parent does not read any more
		}
	}
}
