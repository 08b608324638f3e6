// Package mergedsql runs one SELECT over rows that came from other databases. The rows stay in their
// spool, and are the virtual tables of a database that ends with the call. The statement can read
// those tables and nothing else.
//
// [Engine.Scans] tells which columns and rows a statement needs, before any are fetched.
// [Engine.Run] runs it. An engine limits the memory, temporary files and threads of all its
// statements together.
package mergedsql

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store/spool"
)

// A statement over few rows first tries a small slot. If it outgrows that, it starts again in a
// large one. So small statements never wait for runaway ones.
const (
	smallSlots  = 4
	smallMemory = 3 << 20
	smallInput  = 1 << 20 // bytes of rows
	smallTime   = 100 * time.Millisecond

	largeSlots  = 3
	largeMemory = 32 << 20

	maxWaiting = 256 // statements that have or want a slot of one size
)

// The limits of rows and files.
const (
	maxSpooled     = 1 << 30  // bytes, for all statements
	maxSorted      = 64 << 20 // bytes of SQLite's temporary files, for one statement
	maxResultRows  = 1_000_000
	maxResultBytes = 128 << 20
)

// LimitError says that a statement exceeded a limit, and what to do instead.
type LimitError struct{ Cause, Advice string }

func (e *LimitError) Error() string { return e.Cause + ": " + e.Advice }

// Statement is a SELECT with the tables that it may read.
type Statement struct {
	SQL     string
	Args    []record.Value
	Tables  []Table
	MaxRows int // cut the result after so many rows; zero means an error past the limit
}

// Result is the result of a statement.
type Result struct {
	Columns []string
	Rows    *spool.Rows
}

// Engine runs statements. Safe for concurrent use.
type Engine struct {
	space        spool.Space
	small, large slots
}

// New returns an engine that keeps its spools in dir.
func New(dir string) *Engine {
	return &Engine{
		space: spool.Space{Dir: dir, Limit: maxSpooled},
		small: slots{taken: make(chan struct{}, smallSlots)},
		large: slots{taken: make(chan struct{}, largeSlots)},
	}
}

// Spool returns a spool for the input and the result of a statement. The caller closes it.
func (e *Engine) Spool() *spool.Spool { return e.space.Open() }

// Run runs a statement, and stores its result in out. An error is a *[LimitError],
// [spool.ErrNoSpace], that of ctx, or the statement's fault.
func (e *Engine) Run(ctx context.Context, s Statement, out *spool.Spool) (r Result, err error) {
	errCut := errors.New("the result has the rows that were asked for")
	err = e.withDatabase(ctx, s.Tables, false, func(ctx context.Context, db *database) (err error) {
		r.Rows = out.NewRows()
		r.Columns, err = db.query(ctx, s.SQL, s.Args, func(row []record.Value) error {
			switch {
			case s.MaxRows > 0 && r.Rows.Count() == s.MaxRows:
				return errCut
			case r.Rows.Count() == maxResultRows || r.Rows.Size() > maxResultBytes:
				return resultTooLarge(maxResultRows, maxResultBytes)
			}
			return r.Rows.Add(row)
		})
		return err
	})
	if err != nil && !errors.Is(err, errCut) {
		return Result{}, err
	}
	return r, r.Rows.Finish()
}

func resultTooLarge(rows, bytes int) error {
	return &LimitError{fmt.Sprintf("the result is over the limit of %d rows or %d MiB", rows, bytes>>20), "add a WHERE, GROUP BY or LIMIT"}
}

// withDatabase calls use in a slot, and perhaps again in a larger one.
func (e *Engine) withDatabase(ctx context.Context, tables []Table, describe bool, use func(context.Context, *database) error) error {
	if sizeOf(tables) <= smallInput {
		outgrown := false
		err := e.small.do(ctx, func() error {
			ctx, cancel := context.WithTimeout(ctx, smallTime)
			defer cancel()
			err := withDatabase(ctx, tables, describe, smallMemory, use)
			outgrown = errors.Is(err, errMemory) || errors.Is(err, context.DeadlineExceeded)
			return err
		})
		if !outgrown {
			return err
		}
	}
	return e.large.do(ctx, func() error { return withDatabase(ctx, tables, describe, largeMemory, use) })
}

// slots limits how many statements run at once. The others wait in turn.
type slots struct {
	taken  chan struct{}
	wanted atomic.Int64
}

func (s *slots) do(ctx context.Context, fn func() error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	defer s.wanted.Add(-1)
	if s.wanted.Add(1) > maxWaiting {
		return &LimitError{fmt.Sprintf("the statements in progress are over the limit of %d", maxWaiting), "try again later"}
	}
	select {
	case s.taken <- struct{}{}:
		defer func() { <-s.taken }()
		return fn()
	case <-ctx.Done():
		if errors.Is(ctx.Err(), context.Canceled) {
			return ctx.Err()
		}
		return &LimitError{fmt.Sprintf("the statement timed out while it waited for %d others to finish", cap(s.taken)), "try again later, or raise the timeout"}
	}
}
