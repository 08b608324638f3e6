package subscription

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// replanAll requests a new plan for every watch if the schema changed: column numbers may
// have changed, or a table may be gone. Until a watch has its new plan, it checks every
// change of its tables.
func (e *Engine) replanAll() {
	version := e.cfg.DB.SchemaVersion()
	e.mu.Lock()
	same := version == e.schema
	e.mu.Unlock()
	if same {
		return // the usual case
	}
	known := map[string]bool{}
	for _, t := range e.cfg.DB.Tables() {
		known[t.Name] = true
	}
	var stale []*Watch
	e.mu.Lock()
	e.schema = version
	for _, w := range e.index.all() {
		if w.plan.schema == version {
			continue
		}
		e.index.remove(w)
		w.tableIndexed = true
		e.index.add(w)
		stale = append(stale, w)
	}
	for table, of := range e.updates {
		for u := range of {
			if !known[table] {
				u.end(fmt.Errorf("%w: table %s was dropped", ErrSchema, table))
			}
		}
	}
	e.mu.Unlock()
	for _, w := range stale {
		w.requestReplan()
	}
}

// requestReplan makes the next refresh start with a new plan.
func (w *Watch) requestReplan() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.resting || w.err != nil {
		return
	}
	w.unchecked = unchecked{all: true, replan: true}
	w.schedule()
}

// replan makes a new plan. If the query returns other columns now, the watch ends.
func (w *Watch) replan(ctx context.Context) error {
	p, err := w.e.newPlan(ctx, w.sql, w.args)
	var refused *RefusedError
	switch {
	case errors.As(err, &refused):
		return fmt.Errorf("%w: %w", ErrSchema, err)
	case err != nil:
		return err
	case !slices.Equal(p.columns, w.Columns()):
		return fmt.Errorf("%w: the query's columns changed to %q", ErrSchema, p.columns)
	}
	w.e.mu.Lock()
	defer w.e.mu.Unlock()
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.err != nil {
		return w.err
	}
	w.e.index.remove(w)
	w.plan, w.tableIndexed = p, false
	w.unchecked.marks = nil // they belong to the old plan, and the whole query runs next
	w.e.index.add(w)
	return nil
}

// retryWithNewPlan is called when the database refused the query. If the schema had
// changed, it makes a new plan and runs the query again. Otherwise the query fails on some
// row: its result is unknown, so the watch ends, rather than present an old result as
// current.
func (w *Watch) retryWithNewPlan(ctx context.Context, refusal *queryError) error {
	w.mu.Lock()
	was := w.plan.schema
	w.mu.Unlock()
	err := w.replan(ctx)
	if err != nil {
		return err
	}
	w.mu.Lock()
	moved := w.plan.schema != was
	w.mu.Unlock()
	err = refusal
	if moved {
		err = w.evaluate(ctx, nil, true)
	}
	if errors.As(err, &refusal) {
		return fmt.Errorf("%w: %w", ErrFault, err)
	}
	return err
}
