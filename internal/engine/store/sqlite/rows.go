package sqlite

import (
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/layout"
	"github.com/firebreak-dev/firebreak/internal/engine/store/merge"
)

// lookUp reads what there is for the keys of records of t: the metadata of shared and
// ranked rows, and withheld records.
func (w *work) lookUp(t *layout.Table, writes []rowWrite) error {
	for i := range writes {
		if err := w.lookUpWithheld(&writes[i]); err != nil {
			return err
		}
	}
	if t == nil || t.Kind == record.Owned {
		return nil
	}
	return w.readEach(t.GetMetadata, writes, func(r *rowWrite) bool { return r.key != nil }, func(r *rowWrite, vals []record.Value) {
		readMetadata(t, vals, &r.found)
		r.visible, r.here.Visible = &r.found, w.rankOf(t.Kind, &r.found)
	})
}

// readOld reads the rows that writes are about to replace. Blind writes skip that: no index needs
// the old row, and the feed does not have it: see [DB.TellOld].
func (w *work) readOld(t *layout.Table, writes []rowWrite, blind bool) error {
	replaces := func(r *rowWrite) bool {
		return r.verdict.Action == merge.Show && !(blind && r.row != nil) &&
			(t.Kind == record.Owned || r.visible != nil && r.visible.deleted == 0)
	}
	var all []record.Value // of all rows, to allocate once
	// A join with the metadata would be slower: SQLite prepares an outer join again for every key.
	return w.readEach(t.GetRow, writes, replaces, func(r *rowWrite, vals []record.Value) {
		if all == nil {
			all = make([]record.Value, 0, len(writes)*len(vals))
		}
		from := len(all)
		all = append(all, vals...)
		r.visible, r.found.row = &r.found, all[from:len(all):len(all)]
	})
}

// readEach runs a SELECT by key for every write for which wanted returns true, in one call of
// SQLite. It calls found for each key that has a row. The values are valid until found returns.
func (w *work) readEach(sql string, writes []rowWrite, wanted func(*rowWrite) bool, found func(*rowWrite, []record.Value)) error {
	keys := w.db.merger.scratch.keys.Reset()
	for i := range writes {
		if r := &writes[i]; wanted(r) {
			keys.Add(r.key)
		}
	}
	if keys.Len() == 0 {
		return nil
	}
	rows, _, err := w.c.Many(sql, keys)
	if err != nil {
		return err
	}
	room := &w.db.merger.scratch.row
	for i := range writes {
		r := &writes[i]
		if !wanted(r) {
			continue
		}
		if vals, ok := rows.Next((*room)[:0]); ok {
			*room = vals
			rows.Next(nil) // the end of this key's rows
			found(r, vals)
		}
	}
	return nil
}

// writeRows writes to t the rows that are to be shown, and returns those that SQLite
// refused, each with its refusal.
func (w *work) writeRows(t *layout.Table, writes []rowWrite, blind bool) (refused []*rowWrite, err error) {
	if t == nil {
		return nil, nil
	}
	if err := w.readOld(t, writes, blind); err != nil {
		return nil, err
	}
	lists := &w.db.merger.scratch.lists
	for how := range lists {
		lists[how] = lists[how][:0]
	}
	for i := range writes {
		if how, ok := writes[i].statement(t); ok {
			lists[how] = append(lists[how], &writes[i])
		}
	}
	for how, rest := range lists {
		for len(rest) > 0 {
			p := w.db.merger.scratch.rows.Reset()
			sql := ""
			for _, r := range rest {
				sql = r.addTo(p, t, rowStatement(how))
			}
			_, done, err := w.c.Many(sql, p)
			if err == nil {
				break
			}
			if !dbfile.RecordsFault(err) {
				return nil, fmt.Errorf("table %s: %w", t.Name, err)
			}
			bad := rest[done] // the statement has left nothing of it
			bad.refusal = refusal{store.ReasonConstraint, err.Error()}
			refused, rest = append(refused, bad), rest[done+1:]
		}
	}
	return refused, nil
}

// rowStatement is a statement that writes a row. Those of one batch run in this order.
type rowStatement int

const (
	removeRow rowStatement = iota
	replaceRow
	insertRow
	updateUnindexed
	updateRow
	rowStatements // their number
)

// statement returns the statement that writes r to t, or false if the table stays as it is.
func (r *rowWrite) statement(t *layout.Table) (rowStatement, bool) {
	switch old := r.visible.shows(); {
	case r.verdict.Action != merge.Show:
		return 0, false
	case r.row == nil:
		return removeRow, old != nil
	case old != nil && slices.EqualFunc(r.row, old, record.Value.Equal):
		return 0, false
	case t.Replace != "":
		return replaceRow, true
	case old == nil:
		return insertRow, true
	case t.SameIndexed(old, r.row):
		return updateUnindexed, true
	}
	return updateRow, true
}

// addTo adds the arguments of a statement for r to p, and returns its SQL.
func (r *rowWrite) addTo(p *dbfile.Batch, t *layout.Table, how rowStatement) string {
	switch how {
	case removeRow:
		p.Add(r.key)
		return t.Remove
	case replaceRow:
		p.Add(r.row)
		return t.Replace
	case insertRow:
		p.Add(r.row)
		return t.Insert
	case updateUnindexed:
		p.Add(t.UnindexedValues(r.row), r.key)
		return t.UpdateUnindexed
	}
	p.Add(r.row[len(t.Key):], r.key)
	return t.Update
}

// writeBeside writes what lies beside the rows of t, which are written: metadata and
// withheld records. It notes the changes for the feed.
func (w *work) writeBeside(t *layout.Table, writes []rowWrite, blind bool) error {
	side := w.db.merger.scratch.sides.Reset()
	for i := range writes {
		r := &writes[i]
		if r.verdict.Action == merge.Ignore {
			continue
		}
		w.st.clock.Observe(r.Timestamp()) // the next write of this node is to rank above it
		if r.withheld != nil && r.verdict.Supersedes {
			if err := w.dropWithheld(r.withheld); err != nil {
				return err
			}
		}
		if err := w.replaceLate(r); err != nil {
			return err
		}
		var err error
		switch r.verdict.Action {
		case merge.Withhold:
			err = w.withhold(r)
		case merge.Stub:
			err = w.withholdStub(r)
		case merge.Show:
			s := stored{incarnation: r.from.id, sequence: r.from.at.Sequence, wall: r.from.wall, order: r.Order, more: r.more}
			if r.Deleted {
				s.deleted, s.more = w.db.age.Look(w.db.cfg.Now()), nil
			}
			if r.Kind != record.Owned {
				addMetadata(side, &s, r.key)
			} else {
				err = w.putMetadata(t, r.key, &s)
			}
			w.noteChange(t, r.Key, r.visible.shows(), r.row, !blind || r.row == nil, r.from)
		}
		if err != nil {
			return err
		}
	}
	if side.Len() == 0 {
		return nil
	}
	_, _, err := w.c.Many(t.PutMetadata, side)
	return err
}

// noteChange notes for the feed that a row of t has changed from old to row. Nil
// stands for no row.
func (w *work) noteChange(t *layout.Table, key record.Key, old, row store.Row, oldKnown bool, from *source) {
	if t.Engine {
		w.db.Schema.Changed() // it has the definitions
	}
	same := oldKnown && (old == nil) == (row == nil) && slices.EqualFunc(old, row, record.Value.Equal)
	if t.Internal() || same {
		return
	}
	w.changes = append(w.changes, store.Change{Table: t.Name, Key: key, Old: old, New: row, OldKnown: oldKnown, Point: from.at, Wall: from.wall})
}

// putRow changes one row of t from old to row. Nil stands for no row.
func (w *work) putRow(t *layout.Table, key []record.Value, old, row store.Row) error {
	switch {
	case row == nil && old == nil:
		return nil
	case row == nil:
		return w.c.Write(t.Remove, key)
	case old == nil:
		return w.c.Write(t.Insert, row)
	case t.Update == "":
		return nil
	case t.SameIndexed(old, row):
		return w.c.Write(t.UpdateUnindexed, t.UnindexedValues(row), key)
	}
	return w.c.Write(t.Update, row[len(key):], key)
}
