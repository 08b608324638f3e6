package sqlite

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/hlc"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/merge"
	"github.com/firebreak-dev/firebreak/internal/engine/store/throttle"
)

// Update implements [store.Store]. Fn runs again if another write in the same transaction fails,
// or if the write has to wait for the limit on rewrites.
func (db *DB) Update(ctx context.Context, fn func(store.Tx) error) (store.Commit, error) {
	return db.update(ctx, mode{}, func(x *tx) error { return fn(x) })
}

// update runs a local write within the node's budget.
func (db *DB) update(ctx context.Context, how mode, fn func(*tx) error) (store.Commit, error) {
	a := &admission{Write: db.rewrites.Begin(throttle.ModeOf(ctx))}
	commit, err := db.attempt(ctx, how, a, fn)
	if err != nil && !errors.Is(err, throttle.ErrWait) {
		return commit, err
	}
	waited, waitErr := db.awaitTurn(ctx, a)
	if waitErr != nil {
		return store.Commit{}, waitErr
	}
	if err != nil {
		waited += commit.Delayed
		commit, err = db.attempt(ctx, how, a, fn)
	}
	commit.Delayed += waited
	return commit, err
}

// attempt runs a local write. It does not wait for the limit on rewrites: see awaitTurn.
func (db *DB) attempt(ctx context.Context, how mode, a *admission, fn func(*tx) error) (commit store.Commit, err error) {
	if err := db.Begun(ctx); err != nil {
		return store.Commit{}, err
	}
	delayed, err := db.delay(ctx, how.sql)
	if err != nil {
		return store.Commit{}, err
	}
	start := time.Now()
	db.file.Log.WaitLocal(ctx, how.sql)
	how.durable = true
	err = db.writer.write(how, func(w *work) (err error) {
		if err := ctx.Err(); err != nil {
			return err
		}
		commit, err = w.local(how, a, fn)
		return err
	})
	if errors.Is(err, throttle.ErrWait) {
		return store.Commit{Delayed: delayed}, err
	}
	if err != nil {
		commit = store.Commit{}
	}
	db.metrics.writes.Observe(time.Since(start).Seconds())
	db.metrics.local.WithLabelValues(outcomeLabel(commit, err)).Inc()
	commit.Delayed = delayed
	db.spend(commit.Records)
	if delayed > 0 && commit.Records > 0 {
		done := db.blame(ctx, time.Duration(commit.Records)*time.Second/time.Duration(db.cfg.Budget.Rate), a.sample)
		done()
	}
	return commit, err
}

// local runs a transaction of this node, and commits its changesets.
func (w *work) local(how mode, a *admission, fn func(*tx) error) (store.Commit, error) {
	x := &tx{work: w, sql: how.sql, admission: a}
	w.db.writer.capture.start(how.sql)
	w.db.writer.inCallback = true
	err := fn(x)
	w.db.writer.inCallback = false
	x.done = true
	touched := w.db.writer.capture.stop()
	if err != nil {
		return store.Commit{}, err
	}
	return x.commitLocal(touched, how.sql || how.large)
}

// commitLocal makes the changesets of a transaction from the rows that it has touched, and logs
// them. Rows that did not change are left out. Unless large is set, they must fit into one.
func (x *tx) commitLocal(touched []*touch, large bool) (store.Commit, error) {
	writes, err := x.changed(touched)
	if err != nil {
		return store.Commit{}, err
	}
	if len(writes) == 0 {
		var standing []record.Position
		if at := x.st.have.At(x.db.cfg.Node); len(touched) > 0 {
			standing = []record.Position{at}
		}
		return store.Commit{Standing: standing}, nil
	}
	whole, err := x.changeset(writes)
	if err != nil {
		return store.Commit{}, err
	}
	parts := whole.Split()
	if len(parts) > 1 && !large {
		return store.Commit{}, fmt.Errorf("%d rows are %w of one changeset (1,000 rows and 1 MiB); write them in several transactions", len(writes), store.ErrTooLarge)
	}
	if err := x.admit(whole, writes); err != nil {
		return store.Commit{}, err
	}
	for i, c := range parts {
		if i > 0 { // keeps the memory for the log small
			if err := x.flushLog(); err != nil {
				return store.Commit{}, err
			}
		}
		if err := x.writePart(c, writes[:len(c.Records)]); err != nil {
			return store.Commit{}, err
		}
		x.logChangeset(c, x.st.selfID, x.changes)
		x.changes, writes = nil, writes[len(c.Records):]
	}
	x.group.local = append(x.group.local, parts...)
	return store.Commit{Point: parts[len(parts)-1].Position(), Records: len(whole.Records)}, nil
}

// writePart writes the metadata for one changeset of a transaction, and notes its changes.
func (x *tx) writePart(c record.Changeset, writes []rowWrite) error {
	from := &source{at: c.Position(), id: x.st.selfID, wall: c.Wall}
	for i := range writes {
		r := &writes[i]
		r.Record, r.from = c.Records[i], from
		if r.Kind == record.Ranked && !record.Wins(r.Rank(from.at), max(x.rankOf(r.Kind, r.visible), r.here.Withheld)) {
			return fmt.Errorf("table %s: row %v does not rank higher than the stored row: %w", r.table.Name, r.key, store.ErrOvertaken)
		}
		// The row is in its table already, so the verdict only matters for what is withheld.
		r.verdict = merge.Decide(merge.Incoming{Record: r.Record, At: from.at}, merge.Existing{Withheld: r.here.Withheld})
	}
	x.changes = slices.Grow(x.changes, len(writes))
	for len(writes) > 0 {
		n := x.db.merger.scratch.batch(writes)
		if err := x.writeBeside(writes[0].table, writes[:n], false); err != nil {
			return err
		}
		writes = writes[n:]
	}
	return nil
}

// changeset makes one changeset of all records of a transaction, which may be over the limits. Its
// shared records get the same timestamp, above those that they replace.
func (x *tx) changeset(writes []rowWrite) (record.Changeset, error) {
	st := x.st
	at := st.have.At(st.self.Node)
	c := record.Changeset{Incarnation: st.self, Sequence: at.Sequence + 1, Wall: x.db.cfg.Now().UnixMilli()}
	order, err := x.timestamp(writes)
	if err != nil {
		return c, err
	}
	c.Records = make([]record.Record, 0, len(writes))
	for i := range writes {
		wr := &writes[i]
		r, err := x.localRecord(wr, order)
		if err != nil {
			return c, err
		}
		if n := len(r.Key) + len(r.Cells); n > record.MaxRow {
			return c, fmt.Errorf("table %s: row of %d bytes (limit %d): %w", wr.table.Name, n, record.MaxRow, store.ErrTooLarge)
		}
		c.Records = append(c.Records, r)
	}
	return c, nil
}

// timestamp returns the order for the shared records among writes; empty if there are none.
func (x *tx) timestamp(writes []rowWrite) (string, error) {
	seen, shared := hlc.Timestamp(0), ""
	for i := range writes {
		r := &writes[i]
		if r.Kind != record.Shared {
			continue
		}
		shared = r.table.Name
		seen = max(seen, x.st.horizon.LastDelete(r.Table))
		orders := [2]string{r.visible.order}
		if r.withheld != nil {
			orders[1] = r.withheld.Order
		}
		for _, order := range orders {
			if t := (record.Record{Kind: record.Shared, Order: order}).Timestamp(); t.Valid() {
				seen = max(seen, t)
			}
		}
	}
	if shared == "" {
		return "", nil
	}
	t, err := x.st.clock.Next(x.db.cfg.Now(), seen)
	if err != nil {
		return "", fmt.Errorf("write to shared table %s: %w", shared, err)
	}
	return record.TimestampOrder(t), nil
}

// localRecord makes the record of a write. Order is for shared records.
func (x *tx) localRecord(r *rowWrite, order string) (record.Record, error) {
	if r.row != nil {
		return recordOf(r.table, r.row, order, r.more)
	}
	out := r.Record
	out.Deleted = true
	switch r.Kind {
	case record.Shared:
		out.Order = order
	case record.Ranked:
		if x.sql || r.visible.row == nil {
			return out, fmt.Errorf("table %s: row %v: a ranked row cannot be deleted, only replaced by one with a higher rank", r.table.Name, r.key)
		}
		out.Order = record.TombstoneOrder(r.visible.order)
	}
	return out, nil
}
