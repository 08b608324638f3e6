package subscription

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"
	"uuid"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
)

// Watch is a query whose result is followed. All readers of the same query with the same
// parameters share it. While it has no readers it rests; what happened meanwhile becomes
// changes when a reader comes back.
type Watch struct {
	e    *Engine
	id   uuid.UUID
	hash string
	sql  string
	args []record.Value

	mu      sync.Mutex
	err     error         // why the watch ended; nil while it has not
	updated chan struct{} // closed and replaced at each change of the watch
	readers int
	used    time.Time // when the last reader was released
	resting bool      // not followed; the rows are only in the journal
	plan    *plan
	content content

	unchecked unchecked
	running   bool // an evaluator has the watch, or it is queued for one
	timedOut  bool // the last run exceeded the time limit
	pace      pace

	tableIndexed bool // indexed by table, not by value; guarded by Engine.mu
}

// unchecked says what the next refresh must do.
type unchecked struct {
	marks  map[mark]struct{} // rows to check
	all    bool              // run the whole query
	replan bool              // the schema changed since the plan was made
}

// ID returns the watch's id, which stays the same after a restart.
func (w *Watch) ID() uuid.UUID { return w.id }

// Matches reports whether this is the watch of a query with these parameters.
func (w *Watch) Matches(sql string, args []record.Value) bool {
	stmt, _, err := sqltext.Single(strings.TrimSpace(sql))
	return err == nil && watchKey(strings.TrimSpace(stmt), args) == watchKey(w.sql, w.args)
}

// Hash returns 16 hex digits that identify the query with its parameters.
func (w *Watch) Hash() string { return w.hash }

// Columns returns the names of the result's columns.
func (w *Watch) Columns() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.plan.columns
}

// RerunTables returns the tables in which a single change can make the whole query run again, sorted.
// Such a change may wait for a pause. A change of any other table costs only the rows that it affects.
func (w *Watch) RerunTables() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.plan.rerunTables()
}

// wait waits until cond, which is called with w.mu held, returns true.
func (w *Watch) wait(ctx context.Context, cond func() bool) error {
	for {
		w.mu.Lock()
		done, err, more := cond(), w.err, w.updated
		w.mu.Unlock()
		switch {
		case err != nil:
			return err
		case done:
			return nil
		}
		select {
		case <-more:
		case <-w.e.stopped:
			return ErrStopping
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Next waits for changes after the change after, and returns some of them in order. It
// returns ErrFuture if there is no such change yet, and ErrBehind if the following changes
// are no longer kept.
func (w *Watch) Next(ctx context.Context, after uint64) ([]Change, error) {
	if err := w.wait(ctx, func() bool { return w.content.ready && after != w.content.progress.last }); err != nil {
		return nil, err
	}
	w.mu.Lock()
	err, recent := w.content.check(after), w.content.recent
	w.mu.Unlock()
	if err != nil {
		return nil, err
	}
	if len(recent) > 0 && after+1 >= recent[0].ID {
		return recent[after+1-recent[0].ID:], nil
	}
	out, err := w.e.currentJournal().read(w.id, after, maxRead)
	if err == nil && (len(out) == 0 || out[0].ID != after+1) {
		err = fmt.Errorf("%w: %d", ErrBehind, after+1)
	}
	return out, err
}

// Check returns the error that Next would return for after, but does not wait for a change.
func (w *Watch) Check(ctx context.Context, after uint64) error {
	if err := w.wait(ctx, func() bool { return w.content.ready }); err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.content.check(after)
}

// Release removes one reader.
func (w *Watch) Release() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.readers--
	w.used = w.e.cfg.Now()
}

// markChanged records what must be checked after a change. Nil means that any row may have changed.
func (w *Watch) markChanged(c *store.Change) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.resting || w.err != nil {
		return
	}
	u := &w.unchecked
	if c == nil || u.all || !u.mark(w.plan, c) || len(u.marks) > maxKeys(len(w.content.rows)) {
		u.all = true
		u.marks = nil
	}
	w.schedule()
}

// mark applies the rules of a plan to a change. It returns false if the whole query must run.
func (u *unchecked) mark(p *plan, c *store.Change) bool {
	if u.marks == nil {
		u.marks = map[mark]struct{}{}
	}
	for i := range p.rules {
		if !p.rules[i].mark(c, u.marks) {
			return false
		}
	}
	return true
}

// schedule queues the watch for an evaluator, at once or when the query may be run again.
// Called with w.mu held.
func (w *Watch) schedule() {
	if w.running {
		return
	}
	w.running = true
	q := w.queue()
	if d := w.pace.pause(w.e.cfg.Now(), w.unchecked.all); d > 0 && !w.unchecked.replan {
		time.AfterFunc(d, func() { q.push(w) })
		return
	}
	q.push(w)
}

func (w *Watch) currentQueue() *queue {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.queue()
}

// queue returns the queue in which the watch waits for an evaluator. Called with w.mu held.
func (w *Watch) queue() *queue {
	switch {
	case !w.unchecked.all && w.pace.throttled:
		return w.e.slowQueue
	case !w.unchecked.all && w.content.ready && w.plan.needsOrigins():
		return w.e.joinQueue
	case !w.unchecked.all && w.content.ready:
		return w.e.rowQueue
	case w.pace.cost > slowQuery:
		return w.e.slowQueue
	case w.plan.isNarrow():
		return w.e.rowQueue
	}
	return w.e.queryQueue
}

// refresh checks the result and publishes its changes. Only one evaluator calls it at a
// time.
func (w *Watch) refresh(ctx context.Context) {
	w.mu.Lock()
	todo := w.unchecked
	w.unchecked = unchecked{}
	w.mu.Unlock()
	start := time.Now()
	var err error
	if todo.replan {
		err = w.replan(ctx)
	}
	if err == nil {
		err = w.evaluate(ctx, todo.marks, todo.all)
	}
	if refusal := (*queryError)(nil); errors.As(err, &refusal) {
		err = w.retryWithNewPlan(ctx, refusal)
	}
	cost := time.Since(start)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.running = false
	if over := (*sqlite.LimitError)(nil); errors.As(err, &over) && over.What == "time" && w.content.ready && !w.timedOut {
		w.timedOut, err = true, nil // try once more: the host may have been slow
		w.unchecked.all, w.unchecked.replan = true, w.unchecked.replan || todo.replan
		todo.all = true
	} else if err == nil {
		w.timedOut = false
	}
	if err != nil && w.err == nil {
		if ctx.Err() != nil || errors.Is(err, store.ErrClosed) {
			err = ErrStopping
		}
		w.fail(err)
		return
	}
	if todo.all {
		w.pace.cost = cost
	}
	if w.unchecked.all || len(w.unchecked.marks) > 0 {
		w.schedule()
	}
}

// fail ends the watch for all readers. Called with w.mu held.
func (w *Watch) fail(err error) {
	w.err = err
	w.wake()
}

// wake makes all readers look at the watch again. Called with w.mu held.
func (w *Watch) wake() {
	close(w.updated)
	w.updated = make(chan struct{})
}

// publish makes a step visible to readers. It must be in the journal.
func (w *Watch) publish(s step) {
	w.mu.Lock()
	if w.err != nil { // the watch was removed meanwhile, with its rows
		w.mu.Unlock()
		w.e.bytes.Add(int64(-s.bytes))
		return
	}
	old := w.content.apply(s)
	w.setOrigins(s.origins)
	w.wake()
	w.mu.Unlock()
	w.e.oldResults.retire(old)
}
