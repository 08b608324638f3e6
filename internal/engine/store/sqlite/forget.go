package sqlite

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/layout"
)

const sqlTombstones = `SELECT %s, _fb_w, _fb_v FROM %s WHERE _fb_del > 0 AND _fb_del < ? LIMIT ?`

// loadAge reads the clock for the age of tombstones. A file without one starts it now.
func (db *DB) loadAge() (err error) {
	var a store.Age
	if a.From, err = value(db.writer.c, valueFrom); err != nil {
		return err
	}
	if a.At, err = value(db.writer.c, valueAge); err != nil {
		return err
	}
	db.age = a.Resume(db.cfg.Now())
	return errors.Join(db.writer.c.Exec(sqlPutValue, valueFrom, db.age.From), db.writer.c.Exec(sqlPutValue, valueAge, db.age.At))
}

// Forget implements [store.Store].
func (db *DB) Forget(ctx context.Context, before time.Time, limit int) (dropped int, err error) {
	var until int64
	if err := db.writer.write(mode{}, func(w *work) error {
		now := db.cfg.Now()
		at := db.age.Look(now)
		until = db.age.Before(now.Sub(before))
		return errors.Join(w.c.Exec(sqlPutValue, valueAge, at), w.c.Exec(sqlPutValue, valueClock, int64(w.st.clock.Last())))
	}); err != nil {
		return 0, fmt.Errorf("remove old tombstones: %w", err)
	}
	for _, t := range db.tables().All {
		if t.Kind != record.Shared && t.Kind != record.Ranked || dropped >= limit {
			continue
		}
		// A reader looks for them, because there may be many rows and no index.
		var due [][]record.Value
		err := db.file.Inside.With(ctx, func(c *dbfile.Conn) (err error) {
			due, err = c.All(ctx, fmt.Sprintf(sqlTombstones, layout.List(keyNames(t)), t.Metadata), record.Of(until), record.Of(limit-dropped))
			return err
		})
		if err == nil && len(due) > 0 {
			err = db.writer.write(mode{}, func(w *work) error { return w.forget(t, due, until, &dropped) })
		}
		if err != nil {
			return dropped, fmt.Errorf("remove old tombstones of table %s: %w", t.Name, err)
		}
	}
	return dropped, nil
}

// forget drops tombstones that still exist and that the version vector covers. If a sync that
// broke off has brought a tombstone, the vector does not cover it yet.
func (w *work) forget(t *layout.Table, due [][]record.Value, until int64, dropped *int) error {
	st, n := w.st, len(t.Key)
	if w.db.tables().ByID[t.ID] != t {
		return nil // the table has changed meanwhile
	}
	for _, r := range due {
		side, err := w.c.Get(t.GetMetadata, r[:n])
		if err != nil {
			return err
		}
		if side == nil {
			continue
		}
		var s stored
		readMetadata(t, side, &s)
		at := st.positionOf(s.incarnation, s.sequence)
		if s.deleted == 0 || s.deleted >= until || !st.have.Shared.Covers(at) {
			continue
		}
		if err := w.c.Write(t.RemoveMetadata, r[:n]); err != nil {
			return err
		}
		st.horizon[at.Incarnation] = max(st.horizon[at.Incarnation], at.Sequence)
		st.horizon.AddDelete(record.Record{Table: t.ID, Kind: t.Kind, Order: s.order})
		*dropped++
	}
	st.moves++
	return w.save()
}

// ForgetNodes implements [store.Store].
func (db *DB) ForgetNodes(ctx context.Context, most int, met ...record.Node) error {
	forgot := false
	err := db.writer.write(mode{}, func(w *work) error {
		st := db.writer.st
		if forgot = st.begun && st.have.Forget(st.horizon, most, append(met, db.cfg.Node)); !forgot {
			return nil
		}
		st.moves++
		w.group.whole = true
		return w.save()
	})
	if err == nil && forgot {
		err = db.dropIncarnations(ctx)
	}
	if err != nil {
		return fmt.Errorf("remove the entries of evicted nodes: %w", err)
	}
	return nil
}

// dropIncarnations deletes the numbers of incarnations that are no longer used.
func (db *DB) dropIncarnations(ctx context.Context) error {
	// A reader looks for the numbers in use, because there may be many rows. Numbers that come
	// into use meanwhile are added to used.
	used := map[int64]bool{}
	if err := db.writer.locked(func() error { db.writer.st.used = used; return nil }); err != nil {
		return err
	}
	inUse := map[int64]bool{}
	err := db.file.Inside.With(ctx, func(c *dbfile.Conn) error {
		find := []string{`SELECT w FROM _fb_nodes`, `SELECT w FROM _fb_log`, `SELECT w FROM _fb_withheld`}
		err := c.Rows(ctx, `SELECT t.name FROM sqlite_schema t JOIN pragma_table_info(t.name) i WHERE t.type = 'table' AND i.name = '_fb_w'`, nil, func(r []record.Value) error {
			find = append(find, "SELECT DISTINCT _fb_w FROM "+schema.Quote(r[0].Data))
			return nil
		})
		for _, sql := range find {
			if err == nil {
				err = c.Rows(ctx, sql, nil, func(r []record.Value) error { inUse[r[0].Int] = true; return nil })
			}
		}
		return err
	})
	if err != nil {
		return err
	}
	return db.writer.write(mode{}, func(w *work) error {
		st := db.writer.st
		if st.used == nil {
			return nil // the state was loaded again
		}
		for id, s := range st.incarnations { // in any order
			if inUse[id] || used[id] || s.Node == db.cfg.Node || st.have.Shared[s] > 0 || st.horizon[s] > 0 {
				continue
			}
			if err := w.c.Exec(`DELETE FROM _fb_writers WHERE id = ?`, id); err != nil {
				return err
			}
			st.moves++
			delete(st.incarnations, id)
			delete(st.ids, s)
		}
		st.used = nil
		return nil
	})
}
