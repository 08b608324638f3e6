package sqlite

import (
	"context"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// A record that ends the process must not do so at every start. Changesets that were being merged
// when the process ended are suspects. They are merged one record at a time. If the process ends
// maxCrashes times while a record is merged alone, the record is withheld. It is tried again every
// retryCrash, and by another version of the program.
const (
	maxCrashes = 2
	retryCrash = time.Hour
)

const (
	sqlSuspects    = `SELECT node, boot, bits, v FROM _fb_local_suspects`
	sqlPutSuspect  = `INSERT OR REPLACE INTO _fb_local_suspects (node, boot, bits, v) VALUES (?, ?, ?, ?)`
	sqlDropSuspect = `DELETE FROM _fb_local_suspects WHERE node = ? AND boot = ? AND bits = ? AND v = ?`
	sqlCrashes     = `SELECT hash, crashes FROM _fb_local_crashes`
	sqlCrashed     = `INSERT INTO _fb_local_crashes (hash, crashes, tried, program) VALUES (?, 1, ?, ?)
		ON CONFLICT (hash) DO UPDATE SET crashes = crashes + 1, tried = excluded.tried, program = excluded.program`
	sqlDropCrash = `DELETE FROM _fb_local_crashes WHERE hash = ?`
	sqlTried     = `UPDATE _fb_local_crashes SET tried = ?, program = ? WHERE hash = ?`
	sqlDueCrash  = `SELECT ` + withheldColumns + ` FROM _fb_withheld h WHERE reason = 'crash' AND stub = 0 AND foreign_w = 0 AND NOT EXISTS
		(SELECT 1 FROM _fb_local_crashes c WHERE c.hash = h.hash AND c.program = ? AND c.tried > ?) LIMIT 1`
)

// suspects are the changesets and records that earlier ends of the process make suspicious. It
// belongs to the holder of the write lock.
type suspects struct {
	changesets map[record.Position]bool
	crashes    map[record.Hash]int64 // how often the process ended while a record was merged alone
}

// any reports whether one of cs is a suspect.
func (s *suspects) any(cs []record.Changeset) bool {
	return len(s.changesets) > 0 && slices.ContainsFunc(cs, func(c record.Changeset) bool { return s.changesets[c.Position()] })
}

// pointValues returns a position as SQL arguments.
func pointValues(p record.Position) []record.Value {
	return []record.Value{record.Of(string(p.Incarnation.Node)), record.Of(int64(p.Incarnation.Boot)), record.Of(int64(p.Incarnation.Bits)), record.Of(int64(p.Sequence))}
}

// loadSuspects adds the entries that the last process has left in the journal to the suspects.
func (m *merger) loadSuspects(left []intent) error {
	err := m.db.writer.inTransaction(func() error {
		for _, in := range left {
			if in.at == (record.Position{}) {
				if err := m.db.writer.c.Exec(sqlCrashed, in.alone[:], m.db.cfg.Now().UnixMilli(), m.db.cfg.Program); err != nil {
					return err
				}
				continue
			}
			if err := m.db.writer.c.Write(sqlPutSuspect, pointValues(in.at)); err != nil {
				return err
			}
		}
		return m.readSuspects()
	})
	if err == nil {
		m.intents.clear()
	}
	if len(left) > 0 && err == nil {
		m.db.cfg.Logger.Warn("the previous process crashed while applying records from peers; retrying them one at a time", "suspects", len(left))
	}
	return err
}

// readSuspects reads the suspects from the file.
func (m *merger) readSuspects() error {
	s := suspects{changesets: map[record.Position]bool{}, crashes: map[record.Hash]int64{}}
	err := m.db.writer.c.Rows(context.Background(), sqlSuspects, nil, func(r []record.Value) error {
		w := record.Incarnation{Node: record.Node(r[0].Data), Boot: uint64(r[1].Int), Bits: uint64(r[2].Int)}
		s.changesets[record.Position{Incarnation: w, Sequence: record.Sequence(r[3].Int)}] = true
		return nil
	})
	if err != nil {
		return err
	}
	err = m.db.writer.c.Rows(context.Background(), sqlCrashes, nil, func(r []record.Value) error {
		var h record.Hash
		copy(h[:], r[0].Data)
		s.crashes[h] = r[1].Int
		return nil
	})
	m.suspects = s
	return err
}

// clearSuspects removes changesets that were merged successfully.
func (w *work) clearSuspects(cs []record.Changeset) error {
	for _, c := range cs {
		if at := c.Position(); w.db.merger.suspects.changesets[at] {
			if err := w.c.Write(sqlDropSuspect, pointValues(at)); err != nil {
				return err
			}
			delete(w.db.merger.suspects.changesets, at)
		}
	}
	return nil
}

// retryCrashed tries again to merge a record that has ended the process, if one is due. More says
// that there may be others.
func (m *merger) retryCrashed() (more bool, err error) {
	now := m.db.cfg.Now()
	var due []*withheldRecord
	err = m.db.writer.write(mode{durable: true}, func(w *work) (err error) {
		if due, err = w.list(sqlDueCrash, m.db.cfg.Program, now.Add(-retryCrash).UnixMilli()); err != nil || len(due) == 0 {
			return err
		}
		h := due[0].hash
		if err := w.c.Exec(`INSERT OR IGNORE INTO _fb_local_crashes (hash, crashes, tried, program) VALUES (?, ?, 0, '')`, h[:], int64(maxCrashes)); err != nil {
			return err
		}
		// This is saved before the attempt. If that ends the process again, the next attempt is an
		// hour later.
		return w.c.Exec(sqlTried, now.UnixMilli(), m.db.cfg.Program, h[:])
	})
	if err != nil || len(due) == 0 {
		return false, err
	}
	return true, m.releaseAlone(due[0], true)
}
