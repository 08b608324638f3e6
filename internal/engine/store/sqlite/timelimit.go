package sqlite

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/throttle"
)

const (
	// largeFactor is how many times Limits.Exec a request may run once it has written more rows
	// than a changeset holds.
	largeFactor = 10
	// maxRowWrites ends a long request early that is bound to touch too many rows. It is above
	// the limit of rows, because a request may write a row several times.
	maxRowWrites = 4 * store.MaxRows
	// overdueAfter is how long an interrupted request may go on until the store says that it cannot write.
	overdueAfter = 3 * time.Second
)

// ErrOverdue says that a user's statement cannot be interrupted, so that no other write can run.
var ErrOverdue = errors.New("a statement holds the write lock beyond its time limit (restart the node to end it)")

// Overdue returns ErrOverdue while a statement blocks all writes, and else nil.
func (db *DB) Overdue() error {
	if db.overdue.Load() {
		return ErrOverdue
	}
	return nil
}

// limitTime returns a context that ends when the current request has run for too long. Its cause
// says which limit that was. Timeout is the caller's own limit; zero means none. The caller holds
// the write lock until it has called stop.
func (db *DB) limitTime(ctx context.Context, timeout time.Duration) (_ context.Context, stop func()) {
	step, most := db.cfg.Limits.Exec, largeFactor*db.cfg.Limits.Exec
	if timeout > 0 {
		most = min(most, timeout)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	state := db.writer.capture.state
	before, limit := state.Logged(), min(step, most)

	var mu sync.Mutex // keeps the timer from reading state after stop
	var timer *time.Timer
	var interrupted, stopped bool
	mu.Lock()
	defer mu.Unlock()
	timer = time.AfterFunc(limit, func() {
		mu.Lock()
		defer mu.Unlock()
		if stopped {
			return
		}
		switch written := state.Logged() - before; {
		case interrupted:
			db.overdue.Store(true)
			db.cfg.Logger.Error("cannot write", "err", ErrOverdue, "client", throttle.Client(ctx))
			return
		case written > maxRowWrites:
			cancel(store.ErrTooManyRows)
		case written <= record.MaxRecords || limit == most:
			cancel(&LimitError{"time", limit.String()})
		default:
			more := min(step, most-limit)
			limit += more
			timer.Reset(more)
			return
		}
		interrupted = true
		timer.Reset(overdueAfter)
	})
	return ctx, func() {
		mu.Lock()
		defer mu.Unlock()
		stopped = true
		timer.Stop()
		db.overdue.Store(false)
		cancel(nil)
	}
}
