package sqlite

import (
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/layout"
	"github.com/firebreak-dev/firebreak/internal/engine/store/merge"
)

// Records of peers go through these steps, many at a time:
//
//	check        can the table show the record?
//	lookUp       what does the file have for its key?
//	decide       package merge returns the verdict
//	writeRows    write the rows
//	writeBeside  write metadata and withheld records, and note the changes for the feed
//
// A transaction of this node writes its rows by itself, and then uses writeBeside too.

// rowWrite is a record that is being written, with what the steps find out about it.
type rowWrite struct {
	record.Record
	from  *source
	table *layout.Table  // nil if it is unknown
	key   []record.Value // nil if the table cannot have such a key
	row   store.Row      // nil for a tombstone, and for a record that cannot be shown
	more  []byte         // cells that the row does not show: see package layout

	visible   *stored         // row or tombstone in the table; nil if there is none, or it was not read
	withheld  *withheldRecord // withheld record for the key; nil if there is none
	here      merge.Existing  // ranks of both
	unread    bool            // a statement of this node has written the row, which has to be read
	completes bool            // withheld is a stub of this record
	refusal   refusal
	verdict   merge.Verdict

	// Memory that visible and key point to.
	found   stored
	columns [2]record.Value
}

// source is the changeset that wrote a record.
type source struct {
	at    record.Position
	id    int64 // of its incarnation: see [work.incarnationID]
	wall  int64 // Unix milliseconds
	since int64 // when the record was first withheld, in Unix milliseconds; zero if it was not
}

// incoming sets r to a record of the changeset from.
func (w *work) incoming(r *rowWrite, from *source, rec record.Record) (err error) {
	*r = rowWrite{Record: rec, from: from, table: w.db.tables().ByID[rec.Table]}
	r.key, err = rec.Key.AppendColumns(r.columns[:0])
	return err
}

// mergeChangesets merges the records of changesets in their order. It returns how
// many of each changeset cannot be shown.
func (w *work) mergeChangesets(cs []record.Changeset) (withheld map[record.Position]int, err error) {
	w.db.merger.intents.add(cs)
	defer w.db.merger.intents.clear()
	writes, err := w.incomingOf(cs)
	defer clear(writes)
	if err != nil {
		return nil, err
	}
	if w.careful || w.db.merger.suspects.any(cs) {
		if err = w.mergeCarefully(writes); err == nil {
			err = w.clearSuspects(cs)
		}
	} else {
		err = w.mergeAll(writes)
	}
	if err != nil {
		return nil, fmt.Errorf("apply changesets from %v to %v: %w", cs[0].Position(), cs[len(cs)-1].Position(), err)
	}
	for i := range writes {
		if writes[i].verdict.Reason != "" {
			if withheld == nil {
				withheld = map[record.Position]int{}
			}
			withheld[writes[i].from.at]++
		}
	}
	return withheld, nil
}

// incomingOf returns the records of changesets, without shared ones that were received before. They
// are valid until the next call.
func (w *work) incomingOf(cs []record.Changeset) ([]rowWrite, error) {
	again := &w.db.merger.scratch
	writes, sources := again.writes[:0], slices.Grow(again.sources[:0], len(cs))[:len(cs)]
	for i, c := range cs {
		at := c.Position()
		id, err := w.incarnationID(c.Incarnation)
		if err != nil {
			return nil, err
		}
		sources[i] = source{at: at, id: id, wall: c.Wall}
		received := !w.repairs && w.st.have.Shared.Covers(at)
		for _, r := range c.Records {
			if received && merge.Decide(merge.Incoming{Record: r, At: at, Received: true}, merge.Existing{}).Action == merge.Ignore {
				continue
			}
			writes = append(writes, rowWrite{})
			if err := w.incoming(&writes[len(writes)-1], &sources[i], r); err != nil {
				return nil, fmt.Errorf("apply changeset %v: %w", at, err)
			}
		}
	}
	again.writes, again.sources = writes, sources
	return writes, nil
}

// mergeAll merges records in their order, in batches.
func (w *work) mergeAll(writes []rowWrite) error {
	w.changes = slices.Grow(w.changes, len(writes))
	for len(writes) > 0 {
		n := w.db.merger.scratch.batch(writes)
		if err := w.merge(writes[:n]); err != nil {
			return err
		}
		writes = writes[n:]
	}
	return nil
}

// merge merges records of one table, each with another key. An error means that the
// disk or the memory failed, not a record.
func (w *work) merge(writes []rowWrite) error {
	for i := range writes {
		if err := writes[i].check(w); err != nil {
			return err
		}
	}
	t := writes[0].table
	if err := w.lookUp(t, writes); err != nil {
		return err
	}
	for i := range writes {
		w.decide(&writes[i])
	}
	blind := w.db.merger.blind.Load() && t != nil && t.Replace != "" && !t.Engine
	refused, err := w.writeRows(t, writes, blind)
	if err != nil {
		return err
	}
	for _, r := range refused {
		w.decide(r)
	}
	return w.writeBeside(t, writes, blind)
}

// decide sets the verdict on r from what check and lookUp have found out.
func (w *work) decide(r *rowWrite) {
	old := w.st.horizon.MayHaveDeleted(r.Record) && !w.st.have.Shared.Covers(r.from.at)
	r.here.Live = r.visible != nil && r.visible.deleted == 0
	if r.withheld != nil {
		r.here.Live = !r.withheld.Deleted
	}
	r.verdict = merge.Decide(merge.Incoming{Record: r.Record, At: r.from.at, Refusal: r.refusal.reason, Completes: r.completes, Old: old}, r.here)
}
