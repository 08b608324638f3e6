package memstore

import (
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/hlc"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
)

// tx implements store.Tx. It changes the rows of the current write directly.
type tx struct{ s *Store }

// Get implements store.Tx.
func (x tx) Get(name string, key ...record.Value) (store.Row, bool, error) {
	t, p, err := x.s.st.find(name, key)
	if err == nil && len(key) != len(t.Key) {
		err = fmt.Errorf("table %s: key of %d values, want %d", name, len(key), len(t.Key))
	}
	if err != nil {
		return nil, false, err
	}
	row := x.s.st.rows.get(p).row()
	return row, row != nil, nil
}

// Scan implements store.Tx.
func (x tx) Scan(name string, prefix []record.Value, fn func(store.Row) error) error {
	return x.s.st.scan(name, prefix, func(k *stored) error { return fn(k.row) })
}

// Put implements store.Tx.
func (x tx) Put(name string, row store.Row) error {
	t, _, err := x.s.st.find(name, nil)
	if err != nil {
		return err
	}
	r, err := t.Record(row, "")
	if err == nil {
		err = x.s.constrain(t, row)
	}
	if had := x.s.st.rows.get(placeOf(r)); err == nil && had.row() != nil {
		r.Cells, err = carry(t, had.visible.rec, r.Cells)
	}
	if err == nil {
		x.show(placeOf(r), &stored{rec: r, row: slices.Clone(row)})
	}
	return err
}

// carry adds cells of unknown columns, which a row had before, to its new cells.
func carry(t schema.Table, had record.Record, cells []byte) ([]byte, error) {
	_, unknown, err := t.Row(had)
	if err != nil || len(unknown) == 0 {
		return cells, err
	}
	all, err := record.DecodeCells(cells)
	return record.EncodeCells(append(all, unknown...)), err
}

// Delete implements store.Tx.
func (x tx) Delete(name string, key ...record.Value) error {
	_, there, err := x.Get(name, key...)
	if there {
		_, p, _ := x.s.st.find(name, key)
		x.show(p, nil)
	}
	return err
}

// show makes a row visible within the transaction; nil removes it.
func (x tx) show(p place, k *stored) { x.s.put(p, slot{k, x.s.st.rows.get(p).withheld}) }

// records adds a record to c for each row that has changed. It restores the rows as they were
// before, because c is merged afterwards.
func (x tx) records(c *record.Changeset) error {
	st, timestamp := x.s.st, hlc.Timestamp(0)
	after, before := st.rows, x.s.before
	st.rows, x.s.before = x.s.disk.now.rows, map[place]slot{}
	for _, p := range sorted(before) {
		t, was, now := st.table(p.table), before[p], after.get(p)
		r := record.Record{Table: p.table, Kind: t.Kind, Key: p.key, Deleted: true}
		if now.visible != nil {
			r = now.visible.rec
		}
		if r.ForeignOwner(c.Incarnation) {
			key, _ := p.key.Columns()
			return &store.NotOwnerError{Table: t.Name, Key: key, Owner: key[0].Data, Node: c.Incarnation.Node}
		}
		if was.withheld == nil && same(was.row(), now.row()) {
			continue
		}
		if t.Kind == record.Shared && timestamp == 0 {
			var err error
			if timestamp, err = st.clock.Next(x.s.cfg.Now(), 0); err != nil {
				return fmt.Errorf("table %s is shared: %w", t.Name, err)
			}
		}
		if t.Kind == record.Ranked && r.Deleted && was.row() != nil {
			r.Order = record.TombstoneOrder(was.visible.rec.Order)
		}
		switch {
		case t.Kind == record.Shared:
			r.Order = record.TimestampOrder(timestamp)
		case t.Kind == record.Ranked && (r.Order == "" || !record.Wins(r.Rank(c.Position()), was.latest().rank())):
			return fmt.Errorf("table %s: row %q ranks at or below the record that is there: %w", t.Name, p.key, store.ErrOvertaken)
		}
		c.Records = append(c.Records, r)
	}
	if err := c.Check(); err != nil {
		return fmt.Errorf("%w: %w", store.ErrTooLarge, err)
	}
	return nil
}
