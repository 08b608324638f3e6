package sqlite

import (
	"context"
	"database/sql/driver"
	"fmt"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/merge"
)

// _fb_withheld has at most one record for each key, the latest. It also has stubs of records that a
// node wrote in another node's name, one for each incarnation that did so, with its number in
// foreign_w, and records that were set aside: see lateID.
const (
	withheldColumns    = `w, v, wall, ord, del, hash, tbl, key, kind, cells, reason, detail, since, stub`
	sqlWithheld        = `SELECT ` + withheldColumns + ` FROM _fb_withheld WHERE tbl = ? AND key = ? AND foreign_w = 0`
	sqlLate            = `SELECT ` + withheldColumns + ` FROM _fb_withheld WHERE tbl = ? AND key = ? AND foreign_w = ?`
	sqlDropWithheld    = `DELETE FROM _fb_withheld WHERE tbl = ? AND key = ? AND hash = ?`
	sqlWithheldAll     = `SELECT ` + withheldColumns + ` FROM _fb_withheld ORDER BY tbl, key, foreign_w`
	sqlWithheldByHash  = `SELECT ` + withheldColumns + ` FROM _fb_withheld WHERE hash = ?`
	sqlWithheldToRetry = `SELECT ` + withheldColumns + ` FROM _fb_withheld WHERE foreign_w = 0 AND stub = 0 AND reason <> 'crash' AND (tbl, key) > (?, ?) ORDER BY tbl, key LIMIT 500`
	sqlOverWithheld    = `SELECT node FROM _fb_withheld JOIN _fb_writers ON id = w WHERE reason <> 'late' GROUP BY node HAVING sum(length(key) + length(cells) + 128) > ? ORDER BY node`
	sqlPutWithheld     = `INSERT OR REPLACE INTO _fb_withheld (foreign_w, ` + withheldColumns + `) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)`
)

// lateID is the foreign_w of the records that were set aside. Each key has at most one, the latest.
const lateID = -1

// withheldRecord is a withheld record, or the stub that Discard has left of it.
type withheldRecord struct {
	record.Record
	incarnation int64 // its number: see [work.incarnationID]
	sequence    record.Sequence
	wall        int64 // Unix milliseconds of its changeset
	hash        record.Hash
	reason      store.Reason
	detail      string // for people
	since       int64  // Unix milliseconds when it was withheld first
}

// replicates reports whether peers get h, and hashes include it.
func (h *withheldRecord) replicates() bool {
	return h.reason != store.ReasonOwner && h.reason != store.ReasonLate
}

func readWithheld(r []record.Value) *withheldRecord {
	h := &withheldRecord{
		incarnation: r[0].Int, sequence: record.Sequence(r[1].Int), wall: r[2].Int,
		Record: record.Record{
			Table: record.TableID(r[6].Int), Key: record.Key(r[7].Data), Kind: record.Kind(r[8].Int),
			Order: r[3].Data, Deleted: r[4].Int != 0,
		},
		reason: store.Reason(r[10].Data), detail: r[11].Data, since: r[12].Int,
	}
	copy(h.hash[:], r[5].Data)
	switch cells := r[9].Data; {
	case r[13].Int != 0:
		h.Stub = &record.Stub{Hash: h.hash, Reason: string(h.reason)}
	case cells != "":
		h.Cells = []byte(cells)
	}
	return h
}

// sourceOf returns the changeset that wrote h.
func (w *work) sourceOf(h *withheldRecord) *source {
	return &source{at: w.st.positionOf(h.incarnation, h.sequence), id: h.incarnation, wall: h.wall, since: h.since}
}

// lookUpWithheld reads the withheld record for the key of r.
func (w *work) lookUpWithheld(r *rowWrite) error {
	h, err := w.withheldFor(r.Table, r.Key)
	if err != nil || h == nil {
		return err
	}
	r.withheld, r.here.Withheld = h, h.Rank(w.st.positionOf(h.incarnation, h.sequence))
	r.completes = h.Stub != nil && r.Stub == nil && r.from != nil && w.db.merger.hasher.Hash(r.Record, r.from.at) == h.hash
	return nil
}

// withheldFor returns the withheld record for a key; nil if there is none. It ignores the stubs of
// records in another node's name.
func (w *work) withheldFor(t record.TableID, k record.Key) (*withheldRecord, error) {
	if w.st.withheld.all() == 0 {
		return nil, nil
	}
	r, err := w.c.Row(sqlWithheld, int64(t), []byte(k))
	if err != nil || r == nil {
		return nil, err
	}
	return readWithheld(r), nil
}

// withhold saves r as withheld.
func (w *work) withhold(r *rowWrite) error {
	h := w.withheldOf(r, r.refusal)
	w.count(h, 1)
	return w.putWithheld(h, 0)
}

// withholdStub saves a stub of a record that a node wrote in another node's name.
func (w *work) withholdStub(r *rowWrite) error {
	owner, _ := r.Key.Owner()
	h := w.withheldOf(r, refusal{r.verdict.Reason, fmt.Sprintf("the row belongs to node %q but was written by node %q", owner, r.from.at.Incarnation.Node)})
	h.Cells, h.Stub = nil, &record.Stub{Hash: h.hash, Reason: string(h.reason)}
	if err := w.putWithheld(h, h.incarnation); err != nil {
		return err
	}
	w.st.moves++
	return w.st.loadWithheld(w.c)
}

// replaceLate drops the record that is set aside for the key of r, unless that is later. It sets r
// aside if its verdict says so.
func (w *work) replaceLate(r *rowWrite) error {
	if w.st.withheld[reasonIndex(store.ReasonLate)] > 0 {
		old, err := w.list(sqlLate, int64(r.Table), []byte(r.Key), int64(lateID))
		if err == nil && len(old) > 0 {
			if old[0].Order > r.Order {
				return nil
			}
			err = w.dropWithheld(old[0])
		}
		if err != nil {
			return err
		}
	}
	if r.verdict.Action != merge.SetAside {
		return nil
	}
	h := w.withheldOf(r, refusal{store.ReasonLate, "its node was away for longer than deletes are remembered, so the row may have been deleted since"})
	w.count(h, 1)
	return w.putWithheld(h, lateID)
}

// setAside keeps a record that is no longer in its table or withheld.
func (w *work) setAside(r record.Record, from *source) error {
	return w.replaceLate(&rowWrite{Record: r, from: from, verdict: merge.Verdict{Action: merge.SetAside}})
}

// withheldOf converts r to a withheld record.
func (w *work) withheldOf(r *rowWrite, why refusal) *withheldRecord {
	h := &withheldRecord{
		Record: r.Record, incarnation: r.from.id, sequence: r.from.at.Sequence, wall: r.from.wall,
		hash: w.db.merger.hasher.Hash(r.Record, r.from.at), reason: why.reason, detail: why.detail, since: r.from.since,
	}
	if h.since == 0 {
		h.since = w.db.cfg.Now().UnixMilli()
	}
	return h
}

// putWithheld writes a withheld record. ForeignID is the number of the incarnation that wrote it
// in another node's name; zero for other records.
func (w *work) putWithheld(h *withheldRecord, foreignID int64) error {
	cells, deleted := h.Cells, int64(0)
	if cells == nil {
		cells = []byte{}
	}
	if h.Deleted {
		deleted = h.since
	}
	return w.c.Exec(sqlPutWithheld, foreignID, h.incarnation, int64(h.sequence), h.wall, []byte(h.Order), deleted, h.hash[:],
		int64(h.Table), []byte(h.Key), int64(h.Kind), cells, string(h.reason), h.detail, h.since, h.Stub != nil)
}

func (w *work) dropWithheld(h *withheldRecord) error {
	w.count(h, -1)
	return w.c.Exec(sqlDropWithheld, int64(h.Table), []byte(h.Key), h.hash[:])
}

// count adds by to the number of withheld records, for a record that is added (1) or removed (-1).
func (w *work) count(h *withheldRecord, by int64) {
	st := w.st
	st.moves++
	st.withheld[reasonIndex(h.reason)] += by
	if h.reason != store.ReasonLate {
		st.withheldBytes[st.incarnations[h.incarnation].Node] += by * int64(len(h.Key)+len(h.Cells)+128)
	}
}

// withheldCount is the number of withheld records for each reason, by reasonIndex.
type withheldCount [len(store.Reasons) + 1]int64

// reasonIndex returns the index of a reason in a withheldCount. Reasons of newer programs, which
// stubs may have, share the last index.
func reasonIndex(r store.Reason) int {
	if i := slices.Index(store.Reasons[:], r); i >= 0 {
		return i
	}
	return len(store.Reasons)
}

func (h withheldCount) all() (n int64) {
	for _, k := range h {
		n += k
	}
	return n
}

func (w *work) list(sql string, args ...driver.Value) ([]*withheldRecord, error) {
	var out []*withheldRecord
	err := w.c.Rows(context.Background(), sql, args, func(r []record.Value) error {
		out = append(out, readWithheld(r))
		return nil
	})
	return out, err
}

// listed returns h as Snapshot.Withheld lists it.
func (db *DB) listed(h *withheldRecord, at record.Position) store.Withheld {
	return store.Withheld{
		Table: db.tables().NameOf(h.Table), Key: h.Key, Point: at, Hash: h.hash,
		Reason: h.reason, Detail: h.detail, Since: time.UnixMilli(h.since), Stub: h.Stub != nil, Size: len(h.Key) + len(h.Cells),
	}
}
