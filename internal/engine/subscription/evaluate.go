package subscription

import (
	"context"
	"errors"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// evaluate runs the query, or checks the rows that are marked, and publishes the
// changes.
func (w *Watch) evaluate(ctx context.Context, marks map[mark]struct{}, all bool) error {
	w.mu.Lock()
	first := w.content.rows == nil
	w.mu.Unlock()
	if first {
		if err := w.load(); err != nil {
			return err
		}
	}
	position := w.e.queryPosition()
	w.mu.Lock()
	c := comparison{
		db: w.e.cfg.DB, maxRows: w.e.cfg.MaxRows, plan: w.plan, rows: w.content.rows, isNew: w.content.unread,
		origins: w.content.origins, step: step{progress: w.content.progress, position: position},
	}
	origins := w.content.origins
	originBytes := origins.size()
	w.mu.Unlock()
	whole := all || first || c.plan.rows == nil
	err := w.compare(ctx, &c, marks, whole)
	// A check joins the tables in another order, so it may fail on a row that the whole query never reads.
	if _, failed := errors.AsType[*queryError](err); failed && !whole || errors.Is(err, errTooWide) {
		w.markChanged(nil) // the whole query runs after its pause
		return nil
	}
	if err != nil {
		return err
	}
	s := c.step
	s.origins = c.origins
	if n := len(c.rows) + s.rows; n > c.maxRows {
		return c.tooMany(n)
	}
	if err := w.e.reserveBytes(s.bytes); err != nil {
		return err
	}
	if len(s.changes) > 0 || s.initial != nil {
		if s.progress, err = w.e.currentJournal().write(w.id, s); err != nil {
			w.e.bytes.Add(int64(-s.bytes))
			return err
		}
	} else if !first && s.origins == origins && origins.size() == originBytes {
		return nil
	}
	w.e.metrics.changes.Add(float64(len(s.changes)))
	w.publish(s)
	if s.origins.size() > originBytes && w.e.originBytes.Load() > int64(w.e.cfg.MaxBytes/2) {
		w.dropOrigins()
	}
	return nil
}

// dropOrigins frees the origins of a watch. It runs its whole query from then on, until it gets a new plan.
func (w *Watch) dropOrigins() {
	w.e.cfg.Logger.Warn("watches of joins and views have used up their memory; one of them runs its whole query for each change", "watch", w.id)
	w.e.mu.Lock()
	defer w.e.mu.Unlock()
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.err != nil {
		return
	}
	p := *w.plan
	p.rows = nil
	p.rules = wholeRules(p.tables)
	w.e.index.remove(w)
	w.plan = &p
	w.e.index.add(w)
	w.setOrigins(nil)
	w.unchecked.all = w.unchecked.all || len(w.unchecked.marks) > 0
	w.unchecked.marks = nil
}

// setOrigins stores the origins of a watch, and counts their memory. Called with w.mu held.
func (w *Watch) setOrigins(o *origins) {
	w.e.originBytes.Add(int64(o.size() - w.content.originBytes))
	w.content.origins = o
	w.content.originBytes = o.size()
}

// compare runs the whole query or checks the marked rows, and counts the time for that.
func (w *Watch) compare(ctx context.Context, c *comparison, marks map[mark]struct{}, whole bool) (err error) {
	start := w.e.cfg.Now()
	if whole {
		w.e.metrics.looks.WithLabelValues("query").Inc()
		err = c.compareAll(ctx)
	} else {
		w.e.metrics.looks.WithLabelValues("rows").Inc()
		err = c.compareRows(ctx, marks)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case whole:
		w.pace.afterQuery(start, w.e.cfg.Now())
	case len(c.plan.rows.keys) > 1:
		w.pace.afterCheck(start, w.e.cfg.Now(), len(marks))
	}
	return err
}

// load reads the rows that the watch had before it rested.
func (w *Watch) load() error {
	rows, err := w.e.currentJournal().rows(w.id)
	if err != nil {
		return err
	}
	n := 0
	for identity, r := range rows {
		n += rowBytes(identity, r.Cells)
	}
	if err := w.e.reserveBytes(n); err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.err != nil { // the watch was removed meanwhile
		w.e.bytes.Add(int64(-n))
		return w.err
	}
	w.content.rows, w.content.bytes = rows, n
	return nil
}

// rowBytes estimates the memory of a row in bytes.
func rowBytes(identity string, cells []record.Value) int { return 128 + len(identity) + sizeOf(cells) }
