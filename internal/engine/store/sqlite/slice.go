package sqlite

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/layout"
)

const (
	schemaSlice = 500 // withheld records that one slice checks
	sliceRows   = 100 // rows that a slice handles before it looks at the time
	sliceTime   = 2 * time.Millisecond
	schemaPause = 100 * time.Millisecond // pause while the write-ahead log is too long
	schemaRest  = time.Second            // pause after an error of the disk
)

// Slice implements [ddl.Database].
func (k *catalogue) Slice() bool {
	for id, after := range k.release {
		var next record.Key
		done := k.inSlice("apply withheld records", func(a *alteration) (err error) {
			next, err = a.releaseOf(id, after)
			return err
		})
		if done && next == "" {
			delete(k.release, id)
		} else if done {
			k.release[id] = next
		}
		return true
	}
	for id, after := range k.filling {
		t := k.db.tables().ByID[id]
		if t == nil || t.Hidden {
			delete(k.filling, id)
			continue
		}
		var next []record.Value
		done := k.inSlice("fill in added columns", func(a *alteration) (err error) {
			if next, err = a.fillSlice(t, after); err == nil && next == nil {
				err = a.c.Exec(`DELETE FROM _fb_local_values WHERE name = ?`, fillingName(id))
			}
			return errors.Join(err, a.writeProgress(fillingName(id), next))
		})
		if done && next == nil {
			delete(k.filling, id)
		} else if done {
			k.filling[id] = next
		}
		return true
	}
	return false
}

// inSlice calls fn in a transaction of its own, and reports whether that succeeded. While the
// write-ahead log is too long, it does nothing, like the merge of peers' records.
func (k *catalogue) inSlice(what string, fn func(*alteration) error) bool {
	if k.db.file.Log.Behind() {
		k.db.Schema.Pause(schemaPause)
		return false
	}
	err := k.db.writer.transaction(func(w *work) error {
		err := fn(&alteration{w})
		w.logOtherRows()
		return err
	})
	if err != nil {
		k.db.Schema.Pause(schemaRest)
		k.db.cfg.Logger.Warn("part of a schema change failed; will retry", "what", what, "err", err)
	}
	return err == nil
}

// writeProgress saves the last key that a change has handled, for the next start. Nil stands for
// the end.
func (a *alteration) writeProgress(name string, key []record.Value) error {
	if key == nil {
		return a.c.Exec(`DELETE FROM _fb_local_schema WHERE name = ?`, name)
	}
	k, err := record.EncodeKey(key...)
	if err != nil {
		return err
	}
	return a.c.Exec(sqlKeep, name, []byte(k))
}

// readProgress reads what writeProgress saved.
func readProgress(c *dbfile.Conn, name string) ([]record.Value, error) {
	r, err := c.Row(sqlKept, name)
	if err != nil || r == nil {
		return nil, err
	}
	return record.Key(r[0].Data).Columns()
}

// releaseOf checks withheld records of a table that now exists. It returns the last key that it
// has handled; empty at the end.
func (a *alteration) releaseOf(id record.TableID, after record.Key) (record.Key, error) {
	withheld, err := a.list(`SELECT `+withheldColumns+` FROM _fb_withheld WHERE tbl = ? AND key > ? AND foreign_w = 0 AND stub = 0 AND reason = 'schema' ORDER BY key LIMIT ?`,
		int64(id), []byte(after), int64(schemaSlice))
	last := record.Key("")
	for _, h := range withheld {
		if err == nil {
			err = a.release(h)
			last = h.Key
		}
	}
	a.logOtherRows()
	if len(withheld) < schemaSlice {
		last = ""
	}
	return last, err
}

// fillSlice sets the cells of added columns in some rows of t after a key. It returns the last key
// that it has handled; nil at the end.
func (a *alteration) fillSlice(t *layout.Table, after []record.Value) ([]record.Value, error) {
	found := fmt.Sprintf("SELECT %s FROM %s WHERE _fb_more IS NOT NULL", layout.List(keyNames(t)), t.Metadata)
	return a.slice(t, found, after, func(r []record.Value) error { return a.fillRow(t, r) })
}

// fillAll is fillSlice for all rows.
func (a *alteration) fillAll(t *layout.Table) error {
	after, err := a.fillSlice(t, nil)
	for after != nil && err == nil {
		after, err = a.fillSlice(t, after)
	}
	return err
}

// slice calls fn for the results of a SELECT on t after a key, until its time is over. It returns
// the last key that it has handled; nil at the end. The SELECT returns the key columns last.
func (a *alteration) slice(t *layout.Table, found string, after []record.Value, fn func([]record.Value) error) ([]record.Value, error) {
	for begun := time.Now(); ; {
		next, err := a.batch(t, found, after, fn)
		if err != nil || next == nil || time.Since(begun) >= a.db.catalogue.sliceTime {
			return next, err
		}
		after = next
	}
}

// batch is slice for sliceRows rows.
func (a *alteration) batch(t *layout.Table, found string, after []record.Value, fn func([]record.Value) error) ([]record.Value, error) {
	key, width := layout.List(keyNames(t)), len(t.Key)
	span, args := "true", after
	if after != nil {
		span = fmt.Sprintf("(%s) > (%s)", key, layout.Placeholders(width))
	}
	end, err := a.c.Get(fmt.Sprintf("SELECT %s FROM %s WHERE %s ORDER BY %s LIMIT 1 OFFSET %d", key, keptIn(t), span, key, sliceRows-1), args)
	if err != nil {
		return nil, err
	}
	if end != nil {
		span += fmt.Sprintf(" AND (%s) <= (%s)", key, layout.Placeholders(width))
		args = append(slices.Clone(args), end...)
	}
	rows, err := a.c.All(context.Background(), fmt.Sprintf("SELECT * FROM (%s) WHERE %s", found, span), args...)
	for _, r := range rows {
		if err == nil {
			err = fn(r)
		}
	}
	return end, err
}

// fillRow sets the cells of columns that were added after a row was written.
func (a *alteration) fillRow(t *layout.Table, key []record.Value) error {
	s, err := storedFor(a.c, t, key)
	if err != nil || s == nil || s.row == nil {
		return err
	}
	if changed, err := t.FillColumns(slices.Clone(s.row), s.more); err != nil || !changed {
		return err
	}
	r, err := s.record(t, key)
	if err != nil {
		return err
	}
	var now rowWrite
	from := &source{at: a.st.positionOf(s.incarnation, s.sequence), id: s.incarnation, wall: s.wall}
	if err := errors.Join(a.incoming(&now, from, r), now.check(a.work)); err != nil {
		return err
	}
	if now.refusal.reason == "" {
		err = a.putRow(t, key, s.row, now.row)
	}
	if now.refusal.reason != "" || err != nil && dbfile.RecordsFault(err) {
		// The value does not fit: the record is withheld, as one that comes now.
		if err := a.putRow(t, key, s.row, nil); err != nil {
			return err
		}
		if err := a.c.Write(t.RemoveMetadata, key); err != nil {
			return err
		}
		return a.mergeAgain(t, t, key, s)
	}
	if err != nil {
		return err
	}
	cells, err := record.DecodeCells(now.more)
	if err != nil {
		return err
	}
	if err := a.putMore(t, key, cells); err != nil {
		return err
	}
	a.noteChange(t, now.Key, s.row, now.row, true, from)
	return nil
}

// saveCells copies the cells of a column that is being dropped beside their rows, in slices. After
// that, SQLite can drop the column, and nothing else has to be written.
func (k *catalogue) saveCells(t *layout.Table, id record.ColumnID) bool {
	c := t.Column(id)
	if !c.Dropping {
		if err := k.beginDrop(t, id); err != nil {
			k.db.Schema.Pause(schemaRest)
			k.db.cfg.Logger.Warn("cannot start dropping a column; will retry", "table", t.Name, "column", c.Name, "err", err)
		}
		return true
	}
	var next []record.Value
	done := k.inSlice("save the values of a dropped column", func(a *alteration) (err error) {
		if next, err = a.saveSlice(t, c, k.saving[id]); err != nil || next == nil {
			return err // the last place stays until the column is gone: a new start ends there soon
		}
		return a.writeProgress(droppingName(id), next)
	})
	if done {
		k.saving[id], k.saved[id] = next, next == nil
	}
	return true
}

// beginDrop marks a column as being dropped. From then on, writes also save its cells beside the
// rows.
func (k *catalogue) beginDrop(t *layout.Table, id record.ColumnID) error {
	if err := k.db.writer.transaction(func(w *work) error {
		return errors.Join(w.c.Exec(sqlPutValue, droppingName(id), int64(1)), (&alteration{w}).writeProgress(droppingName(id), nil))
	}); err != nil {
		return err
	}
	now := k.db.tables()
	k.dropping[id] = true
	next := k.table(t.Table)
	next.HasMetadata.Store(t.HasMetadata.Load())
	all := slices.Clone(now.All)
	all[slices.Index(all, t)] = next
	k.db.published.tables.Store(layout.NewTableSet(now.At, all))
	return nil
}

func (a *alteration) saveSlice(t *layout.Table, c *layout.Column, after []record.Value) ([]record.Value, error) {
	key := keyNames(t)
	name := "t." + schema.Quote(c.Name)
	differs := name + " IS NOT NULL"
	if c.Absent.Type != record.Null {
		// Real numbers are compared here: SQLite takes -0.0 for 0.0.
		differs = fmt.Sprintf("typeof(%[1]s) = 'real' OR typeof(%[1]s) <> typeof(%[2]s) OR %[1]s IS NOT %[2]s COLLATE BINARY", name, schema.Literal(c.Absent))
	}
	join := "CROSS JOIN"
	if t.Kind == record.Owned { // whose metadata is nearly always empty
		join = "LEFT JOIN"
	}
	found := fmt.Sprintf("SELECT %s, r._fb_more, %s FROM %s t %s %s r ON %s WHERE %s",
		name, layout.List(layout.Prefix("t.", key)), schema.Quote(t.Name), join, t.Metadata, layout.SameKey(key, "r.", "t."), differs)
	return a.slice(t, found, after, func(r []record.Value) error {
		if r[0].Equal(c.Absent) {
			return nil
		}
		cells, err := record.DecodeCells([]byte(r[1].Data))
		if err != nil {
			return err
		}
		if slices.ContainsFunc(cells, func(x record.Cell) bool { return x.Column == c.ID }) {
			return nil // it is there, or a mark says that there is none
		}
		return a.putMore(t, r[2:], append(cells, record.Cell{Column: c.ID, Value: r[0]}))
	})
}
