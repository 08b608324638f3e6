package sqlite

import (
	"bytes"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
)

// changed returns a write for each touched row that is not as it was before.
func (x *tx) changed(touched []*touch) ([]rowWrite, error) {
	writes, size := make([]rowWrite, 0, len(touched)), 0
	for len(touched) > 0 {
		n := 1
		for n < min(len(touched), maxTogether) && touched[n].table == touched[0].table {
			n++
		}
		batch := writes[len(writes):][:n]
		if err := x.readTouched(touched[:n], batch); err != nil {
			return nil, err
		}
		for i := range batch {
			changed, err := x.compare(touched[i], &batch[i])
			if err != nil {
				return nil, err
			}
			if !changed {
				continue
			}
			if size += sizeOfRow(batch[i].row); size > store.MaxBytes {
				return nil, store.ErrTooManyBytes
			}
			writes = append(writes, batch[i])
			last := &writes[len(writes)-1]
			last.visible = &last.found // it has moved
		}
		touched = touched[n:]
	}
	return writes, nil
}

// readTouched fills writes with touched rows of one table as they are now, and with their
// metadata. It refuses rows of other nodes.
func (x *tx) readTouched(touched []*touch, writes []rowWrite) error {
	t := x.db.tables().ByName[touched[0].table]
	for i, row := range touched {
		if owner := row.cols[0]; t.Kind == record.Owned && (owner.Type != record.Text || record.Node(owner.Data) != x.db.cfg.Node) {
			return &store.NotOwnerError{Table: t.Name, Key: row.cols, Owner: owner.Data, Node: x.db.cfg.Node}
		}
		r := &writes[i]
		*r = rowWrite{Record: record.Record{Table: t.ID, Kind: t.Kind, Key: row.key}, table: t, key: row.cols, unread: !row.known}
		if r.visible = &r.found; row.known {
			r.row = row.now
		}
	}
	err := x.readEach(t.GetRow, writes, func(r *rowWrite) bool { return r.unread }, func(r *rowWrite, vals []record.Value) {
		r.row = slices.Clone(vals)
	})
	if err != nil || t.Kind == record.Owned && !t.HasMetadata.Load() {
		return err
	}
	return x.readEach(t.GetMetadata, writes, func(*rowWrite) bool { return true }, func(r *rowWrite, vals []record.Value) {
		readMetadata(t, vals, &r.found)
	})
}

// compare completes the write of a touched row. Changed is false if the row is as it was before.
func (x *tx) compare(row *touch, r *rowWrite) (changed bool, err error) {
	if r.more, err = x.moreOf(row, r.visible); err != nil {
		return false, err
	}
	if err := x.takeUp(r); err != nil {
		return false, err
	}
	if err := x.lookUpWithheld(r); err != nil {
		return false, err
	}
	r.visible.row = row.old
	same := (row.old == nil) == (r.row == nil) && slices.EqualFunc(row.old, r.row, record.Value.Equal) &&
		(r.row == nil || bytes.Equal(r.visible.more, r.more))
	if same && r.withheld == nil {
		return false, nil
	}
	if r.row != nil {
		r.more, err = r.table.Carry(r.row, r.more)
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
