package sqlite

import (
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
)

// work is one write in a transaction. Its methods run under the write lock.
type work struct {
	db    *DB
	c     *dbfile.Conn
	st    *state
	group *group

	careful bool           // merge each record in a savepoint of its own
	repairs bool           // merge shared rows even if the version vector covers them
	changes []store.Change // for the next entry of the feed
}

// rowKey identifies a row.
type rowKey struct {
	table record.TableID
	key   record.Key
}

// logKind is the kind of an entry of the log.
type logKind int64

const (
	logOwned  logKind = 1 // changeset with owned rows only
	logShared logKind = 2 // changeset with shared rows
	logRows   logKind = 3 // keys of rows that changed otherwise, as by a sync
)

const sqlPutLog = `INSERT INTO _fb_log (n, w, v, kind, wall, data) VALUES (?, ?, ?, ?, ?, ?)`

// logChangeset adds a changeset to the log and to the feed, and moves the position of its node. It
// is the last step of a write: only the commit can still fail.
func (w *work) logChangeset(c record.Changeset, id int64, changes []store.Change) {
	st, kind := w.st, logOwned
	if slices.ContainsFunc(c.Records, func(r record.Record) bool { return r.Kind != record.Owned }) {
		kind = logShared
	}
	at := c.Position()
	w.appendLog(id, c.Sequence, kind, c.Wall, record.AppendChangeset(w.db.merger.scratch.log[:0], c))
	if len(changes) > 0 {
		w.countLoad(changes[len(changes)/2].Table, at.Incarnation.Node)
	}
	st.move(at, kind)
	w.group.nodes = append(w.group.nodes, at)
	if kind == logShared {
		w.group.shared = append(w.group.shared, at)
	}
	w.group.entries = append(w.group.entries, store.Entry{Position: st.position(w.db.cfg.Node), Point: at, Changes: changes})
}

// logOtherRows adds the changes that came without a changeset, as by a sync, to the log and to the
// feed.
func (w *work) logOtherRows() {
	if len(w.changes) == 0 {
		return
	}
	data := w.db.merger.scratch.log[:0]
	for _, c := range w.changes {
		t := w.db.tables().ByName[c.Table]
		data = record.AppendRecords(data, []record.Record{{Table: t.ID, Kind: t.Kind, Key: c.Key, Deleted: true}})
	}
	w.appendLog(w.st.selfID, 0, logRows, w.db.cfg.Now().UnixMilli(), data)
	w.countLoad(w.changes[len(w.changes)/2].Table, "")
	w.group.entries = append(w.group.entries, store.Entry{Position: w.st.position(w.db.cfg.Node), Changes: w.changes})
	w.changes = nil
}

// appendLog adds an entry to the log. It is written at the next flushLog.
func (w *work) appendLog(id int64, v record.Sequence, kind logKind, wall int64, data []byte) {
	st := w.st
	st.last++
	st.moves++
	w.group.log.Add([]record.Value{
		record.Int(int64(st.last)), record.Int(id), record.Int(int64(v)), record.Int(int64(kind)), record.Int(wall), dbfile.BlobOrNull(data),
	})
	w.db.merger.scratch.log = data
	w.db.tender.logged(data)
}

// flushLog writes the new entries of the log.
func (w *work) flushLog() error {
	p := &w.group.log
	if p.Len() == 0 {
		return nil
	}
	w.st.moves++ // some entries may be of other writes, so a rollback has to reload the state
	_, _, err := w.c.Many(sqlPutLog, p)
	p.Reset()
	return err
}
