package subscription

import (
	"context"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// evaluate runs the query, or checks the rows with the given keys only, and publishes the
// changes.
func (w *Watch) evaluate(ctx context.Context, keys map[record.Key]struct{}, all bool) error {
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
		step: step{progress: w.content.progress, position: position},
	}
	w.mu.Unlock()
	var err error
	if all || first || c.plan.rows == nil {
		w.e.metrics.looks.WithLabelValues("query").Inc()
		start := w.e.cfg.Now()
		err = c.compareAll(ctx)
		w.pauseAfter(start)
	} else {
		w.e.metrics.looks.WithLabelValues("rows").Inc()
		err = c.compareKeys(ctx, keys)
	}
	if err != nil {
		return err
	}
	s := c.step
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
	} else if !first {
		return nil
	}
	w.e.metrics.changes.Add(float64(len(s.changes)))
	w.publish(s)
	return nil
}

// pauseAfter delays the next run of the whole query, so that it uses at most a tenth of one
// processor. The time to store its changes does not count: a large transaction would otherwise delay
// the changes after it by up to maxPause.
func (w *Watch) pauseAfter(start time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := w.e.cfg.Now()
	w.nextQuery = now.Add(min(9*now.Sub(start), maxPause))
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
