package sqlite

import (
	"context"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/merge"
)

// applyCopy applies a copy of all rows of a node, unless this node has a later one.
func (w *work) applyCopy(at record.Position, set []record.Record, why store.Purpose) error {
	st, n := w.st, at.Incarnation.Node
	if n == "" { // the position of all nodes without an entry; before Begin, this node may be one of them
		if !st.begun {
			return nil
		}
		w.setPosition(at)
		return w.save()
	}
	switch merge.Copied(at, st.have.At(n), n == w.db.cfg.Node, why) {
	case merge.Own:
		if !st.begun && !at.Evicted() && w.db.recalled.At.Before(at) { // Begin puts the copy in place; the empty copy that an eviction leaves is never taken
			w.db.recalled = store.Set{At: at, Records: set}
		}
		return w.laterCopyFound(at)
	case merge.Apply:
		return w.replaceRows(at, set, why)
	}
	return nil
}

// replaceRows replaces all rows of a node by those of set. To unite two copies, it only adds
// missing rows. All changes become one entry of the feed.
func (w *work) replaceRows(at record.Position, set []record.Record, why store.Purpose) error {
	id, err := w.incarnationID(at.Incarnation)
	if err != nil {
		return err
	}
	if why == store.Unite {
		if set, err = w.missing(set); err != nil {
			return err
		}
	} else if err := w.dropOthers(at, id, set); err != nil {
		return err
	}
	for part := range slices.Chunk(set, record.MaxRecords) {
		if _, err := w.mergeChangesets([]record.Changeset{{Incarnation: at.Incarnation, Sequence: at.Sequence, Wall: w.db.cfg.Now().UnixMilli(), Records: part}}); err != nil {
			return err
		}
	}
	w.logOtherRows()
	w.setPosition(at)
	return w.putPosition(at)
}

// setPosition moves a node to a position that did not come by a changeset in the log.
func (w *work) setPosition(at record.Position) {
	w.st.have.Move(at)
	w.st.moves++
	w.group.nodes = append(w.group.nodes, at)
}

// dropOthers deletes the rows of a node that are not in set, and all its withheld records.
func (w *work) dropOthers(at record.Position, id int64, set []record.Record) error {
	n := at.Incarnation.Node
	if w.st.withheldBytes[n] > 0 {
		if err := w.c.Exec(`DELETE FROM _fb_withheld WHERE kind = ? AND w IN (SELECT id FROM _fb_writers WHERE node = ?)`, int64(record.Owned), string(n)); err != nil {
			return err
		}
		w.st.moves++
		if err := w.st.loadWithheld(w.c); err != nil {
			return err
		}
	}
	from := &source{at: at, id: id}
	stay := make(map[rowKey]bool, len(set))
	for _, r := range set {
		stay[rowKey{r.Table, r.Key}] = true
	}
	for _, t := range w.db.tables().All {
		if t.Kind != record.Owned {
			continue
		}
		var gone []rowWrite
		err := w.c.Rows(context.Background(), t.Scan(1, false), dbfile.ToDriver([]record.Value{record.Of(string(n))}), func(r []record.Value) error {
			key, err := record.EncodeKey(r[:len(t.Key)]...)
			if err == nil && !stay[rowKey{t.ID, key}] {
				gone = append(gone, rowWrite{Record: record.Record{Table: t.ID, Kind: t.Kind, Key: key, Deleted: true}, from: from, table: t, key: r[:len(t.Key)]})
			}
			return err
		})
		for part := range slices.Chunk(gone, record.MaxRecords) {
			if err == nil {
				err = w.mergeAll(part)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// missing returns the records of set that this node lacks, or whose cells are greater than those
// it has. So two nodes that unite their copies end up with the same rows.
func (w *work) missing(set []record.Record) (out []record.Record, err error) {
	for _, r := range set {
		mine, err := w.latestOf(r)
		if err != nil {
			return nil, err
		}
		if mine == nil || mine.Deleted || string(mine.Cells) < string(r.Cells) {
			out = append(out, r)
		}
	}
	return out, nil
}

// latestOf returns the record that this node has for the key of an owned row: the withheld one if
// there is one, since it is later.
func (w *work) latestOf(r record.Record) (*record.Record, error) {
	if h, err := w.withheldFor(r.Table, r.Key); err != nil {
		return nil, err
	} else if h != nil {
		return &h.Record, nil
	}
	t := w.db.tables().ByID[r.Table]
	if t == nil || t.Kind != record.Owned {
		return nil, nil
	}
	key, err := r.Key.Columns()
	if err != nil {
		return nil, err
	}
	s, err := storedFor(w.c, t, key)
	if err != nil || s == nil {
		return nil, err
	}
	mine, err := s.record(t, key)
	return &mine, err
}
