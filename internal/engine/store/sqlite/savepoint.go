package sqlite

import (
	"context"
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// Savepoint is a place in a Transaction. It is valid until it is released, or until the transaction
// releases or returns to an earlier one.
//
// SQLite undoes the rows, and the capture forgets that they were touched. Changesets are made only
// at the commit, so peers never learn of what was undone.
type Savepoint struct {
	depth int // number of savepoints before it
	undo  int // length of the capture's undo log
	size  int // of the capture
}

func (p Savepoint) name() string { return fmt.Sprintf("_fb_user_%d", p.depth) }

// undoEntry has the state of a touch before a statement changed it.
type undoEntry struct {
	touch *touch
	more  record.Key
	first bool // the row was untouched
}

// Savepoint marks the current state of the transaction.
func (t *Transaction) Savepoint() (p Savepoint, err error) {
	err = t.do(context.Background(), func(_ context.Context, x *tx) error {
		c := x.db.writer.capture
		p = Savepoint{depth: len(c.savepoints), undo: len(c.undo), size: c.size}
		c.savepoints = append(c.savepoints, p)
		return x.c.Script("SAVEPOINT " + p.name())
	})
	return p, err
}

// Release forgets p and all later savepoints, and keeps their writes.
func (t *Transaction) Release(p Savepoint) error {
	return t.do(context.Background(), func(_ context.Context, x *tx) error {
		if err := x.c.Script("RELEASE " + p.name()); err != nil {
			return err
		}
		c := x.db.writer.capture
		c.savepoints = c.savepoints[:p.depth]
		if p.depth == 0 {
			c.undo = nil
		}
		return nil
	})
}

// RollbackTo undoes the writes since p, which stays valid. After an error the whole transaction is
// rolled back.
func (t *Transaction) RollbackTo(p Savepoint) error {
	return t.do(context.Background(), func(_ context.Context, x *tx) error { return x.rollbackTo(p) })
}

func (x *tx) rollbackTo(p Savepoint) error {
	if err := x.c.Script("ROLLBACK TO " + p.name()); err != nil {
		return err
	}
	c := x.db.writer.capture
	for _, e := range slices.Backward(c.undo[p.undo:]) {
		e.touch.more = e.more
		if e.first {
			delete(c.touched, e.touch.touchKey)
		}
	}
	c.undo = slices.Delete(c.undo, p.undo, len(c.undo))
	c.size = p.size
	c.savepoints = c.savepoints[:p.depth+1]
	return nil
}

// statement runs a user's statement. If that fails, the transaction returns to its latest savepoint
// at once, because INSERT OR FAIL leaves rows that the capture has not recorded.
func (t *Transaction) statement(ctx context.Context, s Statement, fn txStep) error {
	var failed error
	err := t.do(ctx, func(ctx context.Context, x *tx) error {
		failed = x.limitSpace(s, func() error { return fn(ctx, x) })
		points := x.db.writer.capture.savepoints
		if failed == nil || len(points) == 0 || ctx.Err() != nil || isStoreError(failed) || x.c.Driver.AutoCommit() {
			return failed
		}
		return x.rollbackTo(points[len(points)-1])
	})
	if err != nil {
		return err
	}
	return failed
}
