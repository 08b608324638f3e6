package sqlite

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/hlc"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/merge"
)

// Update implements [store.Store]. Fn may run twice, if another write in the same transaction
// fails.
func (db *DB) Update(ctx context.Context, fn func(store.Tx) error) (store.Commit, error) {
	return db.update(ctx, mode{}, func(x *tx) error { return fn(x) })
}

func (db *DB) update(ctx context.Context, how mode, fn func(*tx) error) (commit store.Commit, err error) {
	if err := db.Begun(ctx); err != nil {
		return store.Commit{}, err
	}
	delayed, err := db.delay(ctx, how.sql)
	if err != nil {
		return store.Commit{}, err
	}
	start := time.Now()
	db.file.Log.WaitLocal()
	how.durable = true
	err = db.writer.write(how, func(w *work) (err error) {
		if err := ctx.Err(); err != nil {
			return err
		}
		commit, err = w.local(how, fn)
		return err
	})
	if err != nil {
		commit = store.Commit{}
	}
	db.metrics.writes.Observe(time.Since(start).Seconds())
	db.metrics.local.WithLabelValues(outcomeLabel(commit, err)).Inc()
	commit.Delayed = delayed
	db.spend(commit.Records)
	return commit, err
}

// local runs a transaction of this node, and commits its changesets.
func (w *work) local(how mode, fn func(*tx) error) (store.Commit, error) {
	x := &tx{work: w}
	w.db.writer.capture.start(how.sql)
	w.db.writer.inCallback = true
	err := fn(x)
	w.db.writer.inCallback = false
	x.done = true
	touched := w.db.writer.capture.stop()
	if err != nil {
		return store.Commit{}, err
	}
	return x.commitLocal(touched)
}

// commitLocal makes the changesets of a transaction from the rows that it has touched, and logs
// them. Rows that did not change are left out.
func (x *tx) commitLocal(touched []*touch) (store.Commit, error) {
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
	changes := make([][]store.Change, len(parts))
	for i, c := range parts {
		if err := x.writePart(c, writes[:len(c.Records)]); err != nil {
			return store.Commit{}, err
		}
		changes[i], x.changes, writes = x.changes, nil, writes[len(c.Records):]
	}
	for i, c := range parts {
		x.logChangeset(c, x.st.selfID, changes[i])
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
			return fmt.Errorf("table %s: row %v ranks at or below the record that is there: %w", r.table.Name, r.key, store.ErrOvertaken)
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

// changed returns a write for each touched row that is not as it was before.
func (x *tx) changed(touched []*touch) ([]rowWrite, error) {
	writes, n, size := make([]rowWrite, len(touched)), 0, 0
	for _, row := range touched {
		changed, err := x.compare(row, &writes[n])
		if err != nil {
			return nil, err
		}
		if !changed {
			continue
		}
		if size += sizeOfRow(writes[n].row); size > store.MaxBytes {
			return nil, store.ErrTooManyBytes
		}
		n++
	}
	return writes[:n], nil
}

// compare fills r with a touched row as it is now, and with what the file has for its key. Changed
// is false if the row is as it was before. It refuses rows of other nodes.
func (x *tx) compare(row *touch, r *rowWrite) (changed bool, err error) {
	t := x.db.tables().ByName[row.touchKey.table]
	if owner := row.cols[0]; t.Kind == record.Owned && (owner.Type != record.Text || record.Node(owner.Data) != x.db.cfg.Node) {
		return false, &store.NotOwnerError{Table: t.Name, Key: row.cols, Owner: owner.Data, Node: x.db.cfg.Node}
	}
	*r = rowWrite{Record: record.Record{Table: t.ID, Kind: t.Kind, Key: row.key}, table: t, key: row.cols, row: row.now}
	if !row.known {
		if r.row, err = x.c.Get(t.GetRow, row.cols); err != nil {
			return false, err
		}
	}
	if r.visible, err = metadataFor(x.c, t, row.cols); err != nil {
		return false, err
	}
	if r.more, err = x.moreOf(row, r.visible); err != nil {
		return false, err
	}
	if err := x.takeUp(r); err != nil {
		return false, err
	}
	if err := x.lookUpWithheld(r); err != nil {
		return false, err
	}
	if r.visible == nil {
		r.visible = new(stored)
	}
	r.visible.row = row.old
	same := (row.old == nil) == (r.row == nil) && slices.EqualFunc(row.old, r.row, record.Value.Equal) &&
		(r.row == nil || bytes.Equal(r.visible.more, r.more))
	if same && r.withheld == nil {
		return false, nil
	}
	if r.row != nil {
		r.more, err = t.Carry(r.row, r.more)
	}
	return true, err
}

// takeUp sets columns that were added to the table after the row was written: see
// layout.Table.FillColumns.
func (x *tx) takeUp(r *rowWrite) error {
	if r.row == nil || len(r.more) == 0 {
		return nil
	}
	old := slices.Clone(r.row)
	changed, err := r.table.FillColumns(r.row, r.more)
	if err != nil || !changed {
		return err
	}
	return x.putRow(r.table, r.key, old, r.row)
}

// moreOf returns the cells of unknown columns that a touched row has now. If its key was changed,
// they come from the row under the old key.
func (x *tx) moreOf(row *touch, visible *stored) ([]byte, error) {
	if row.more == "" {
		return nil, nil
	}
	if row.more != row.key {
		key, err := row.more.Columns()
		if err != nil {
			return nil, err
		}
		if visible, err = metadataFor(x.c, x.db.tables().ByName[row.touchKey.table], key); err != nil {
			return nil, err
		}
	}
	if visible == nil {
		return nil, nil
	}
	return visible.more, nil
}

// changeset makes one changeset of all records of a transaction, which may be over the limits. Its
// shared records get the same stamp, above those that they replace.
func (x *tx) changeset(writes []rowWrite) (record.Changeset, error) {
	st := x.st
	at := st.have.At(st.self.Node)
	c := record.Changeset{Incarnation: st.self, Sequence: at.Sequence + 1, Wall: x.db.cfg.Now().UnixMilli()}
	order, err := x.stamp(writes)
	if err != nil {
		return c, err
	}
	c.Records = make([]record.Record, 0, len(writes))
	for i := range writes {
		wr := &writes[i]
		r, err := localRecord(wr, order)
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

// stamp returns the order for the shared records among writes; empty if there are none.
func (x *tx) stamp(writes []rowWrite) (string, error) {
	seen, shared := hlc.Timestamp(0), ""
	for i := range writes {
		r := &writes[i]
		if r.Kind != record.Shared {
			continue
		}
		shared = r.table.Name
		orders := [2]string{r.visible.order}
		if r.withheld != nil {
			orders[1] = r.withheld.Order
		}
		for _, order := range orders {
			if t := (record.Record{Kind: record.Shared, Order: order}).Stamp(); t.Valid() {
				seen = max(seen, t)
			}
		}
	}
	if shared == "" {
		return "", nil
	}
	t, err := x.st.clock.Next(x.db.cfg.Now(), seen)
	if err != nil {
		return "", fmt.Errorf("table %s is shared: %w", shared, err)
	}
	return record.StampOrder(t), nil
}

// localRecord makes the record of a write. Order is for shared records.
func localRecord(r *rowWrite, order string) (record.Record, error) {
	if r.row != nil {
		return recordOf(r.table, r.row, order, r.more)
	}
	out := r.Record
	out.Deleted = true
	switch r.Kind {
	case record.Shared:
		out.Order = order
	case record.Ranked:
		return out, fmt.Errorf("table %s: row %v: ranked rows are outranked, not deleted", r.table.Name, r.key)
	}
	return out, nil
}
