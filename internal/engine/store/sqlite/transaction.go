package sqlite

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/throttle"
)

// Transaction is a transaction whose statements come one by one. It holds the write lock from its
// start. It is rolled back after the time limit of Exec, and after a pause of Limits.Exec. A statement
// that fails undoes the writes since the latest [Savepoint]. It rolls the whole transaction back if
// there is none, or if the cause is a canceled context, the disk or OR ROLLBACK. Not safe for
// concurrent use.
type Transaction struct {
	db    *DB
	steps chan txStep   // to the goroutine that holds the lock; a nil step commits
	done  chan struct{} // closed when the transaction has ended

	// Set before done is closed.
	commit    store.Commit
	err       error
	admission admission
}

// txStep is a part of a transaction. Limit ends with the transaction's time.
type txStep func(limit context.Context, x *tx) error

// TimeoutError says that a Transaction was rolled back because it took too long.
type TimeoutError struct{ Limit string }

func (e *TimeoutError) Error() string {
	return fmt.Sprintf("the transaction was rolled back: it held the write lock for more than %v", e.Limit)
}

var errRolledBack = errors.New("the transaction was rolled back")

// Transaction starts a transaction. Ctx limits only the wait for that.
//
// One Transaction at a time waits for the write lock. So however many of them idle, another write
// waits for one.
func (db *DB) Transaction(ctx context.Context) (*Transaction, error) {
	if err := db.Begun(ctx); err != nil {
		return nil, err
	}
	select {
	case db.transaction <- struct{}{}:
	case <-ctx.Done():
		return nil, fmt.Errorf("wait for other transactions: %w", ctx.Err())
	}
	t := &Transaction{db: db, steps: make(chan txStep), done: make(chan struct{})}
	go t.run(ctx, db)
	if err := t.do(context.Background(), func(_ context.Context, x *tx) error { return x.db.locals.read(false) }); err != nil {
		return nil, err
	}
	return t, nil
}

func (t *Transaction) run(ctx context.Context, db *DB) {
	defer close(t.done)
	leave := sync.OnceFunc(func() { <-db.transaction })
	var held time.Duration
	t.admission.Write = db.rewrites.Begin(throttle.AfterCommit)
	t.commit, t.err = db.attempt(ctx, mode{sql: true, alone: true}, &t.admission, func(x *tx) error {
		start := time.Now()
		err := t.runSteps(x)
		if held = time.Since(start); held < groupTime {
			leave() // the next one may share the fsync
		}
		return err
	})
	time.AfterFunc(held/10, leave) // the writes that have waited go first
}

func (t *Transaction) runSteps(x *tx) error {
	limit, stop := x.db.limitTime(context.Background(), 0)
	defer stop()
	defer x.c.LimitUser()()
	x.db.writer.capture.setRowID(0)
	for {
		select {
		case <-limit.Done():
			return whyEnded(limit)
		case <-time.After(x.db.cfg.Limits.Exec):
			return &TimeoutError{x.db.cfg.Limits.Exec.String()}
		case step := <-t.steps:
			if step == nil {
				return nil
			}
			if err := step(limit, x); err != nil {
				return cmp.Or(whyEnded(limit), err)
			}
		}
	}
}

// whyEnded returns the error of a transaction whose limit has ended; nil if it has not.
func whyEnded(limit context.Context) error {
	if l, ok := errors.AsType[*LimitError](context.Cause(limit)); ok {
		return &TimeoutError{l.Limit}
	}
	return context.Cause(limit)
}

// do runs fn in the transaction. Its context ends with ctx, or with the transaction's time.
func (t *Transaction) do(ctx context.Context, fn txStep) error {
	succeeded := make(chan struct{})
	select {
	case <-t.done:
		return cmp.Or(t.err, store.ErrClosed)
	case t.steps <- func(limit context.Context, x *tx) error {
		both, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(limit, cancel)()
		err := fn(both, x)
		if err == nil {
			close(succeeded)
		} else if ctx.Err() != nil {
			err = ctx.Err()
		}
		return err
	}:
	}
	select {
	case <-succeeded:
		return nil
	case <-t.done:
		return t.err
	}
}

// Exec runs a statement that writes, as [DB.Exec] does.
func (t *Transaction) Exec(ctx context.Context, s Statement) (out Affected, err error) {
	err = t.statement(ctx, s, func(ctx context.Context, x *tx) error { return x.exec(ctx, s, false, false, &out) })
	return out, err
}

// Query runs a SELECT that sees the transaction's writes. It calls row as [DB.Query] does, under
// the write lock.
func (t *Transaction) Query(ctx context.Context, s Statement, row func(columns []string, r store.Row) error) error {
	return t.statement(ctx, s, func(ctx context.Context, x *tx) error {
		p, err := x.c.PrepareUser(s.SQL, "SELECT", "WITH", "VALUES")
		if err != nil {
			return err
		}
		defer p.Close()
		if !p.Readonly() {
			return errors.New("statement writes, but this request is read-only")
		}
		args, err := dbfile.Bind(p, s)
		if err != nil {
			return err
		}
		var columns []string
		return dbfile.ReadRows(ctx, p, dbfile.ToDriver(args), func(names []string) error {
			columns = names
			return row(columns, nil)
		}, func(r []record.Value) error { return row(columns, r) })
	})
}

// Commit ends the transaction, and returns once its writes are durable.
func (t *Transaction) Commit() (store.Commit, error) {
	select {
	case t.steps <- nil:
	case <-t.done:
	}
	<-t.done
	return t.commit, t.err
}

// AwaitLimit waits until the limit on rewrites allows the acknowledgement of a commit, or until ctx
// ends. A Transaction cannot wait before it commits, because it cannot run again.
func (t *Transaction) AwaitLimit(ctx context.Context) {
	_, _ = t.db.awaitTurn(ctx, &t.admission) // does not fail after a commit
}

// Rollback ends the transaction without its writes, unless it has ended.
func (t *Transaction) Rollback() {
	_ = t.do(context.Background(), func(context.Context, *tx) error { return errRolledBack })
}
