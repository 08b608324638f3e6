package sqlite

import (
	"bytes"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/schemarecord"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/ddl"
	"github.com/firebreak-dev/firebreak/internal/engine/store/layout"
)

// catalogue implements [ddl.Database]: it knows the users' tables in the file, and changes them. It
// never changes records or their hashes. It belongs to the holder of the write lock.
type catalogue struct {
	db        *DB
	sliceTime time.Duration // how long one slice may take; tests set a shorter time

	// Progress of changes that go through all rows of a table.
	filling  map[record.TableID][]record.Value  // tables with added columns whose cells are being set: last key that is done
	release  map[record.TableID]record.Key      // tables whose withheld records are being checked: last key that is done
	dropping map[record.ColumnID]bool           // columns that are being dropped, whose cells are also saved beside the rows
	saving   map[record.ColumnID][]record.Value // for such columns, last key whose cell is saved
	saved    map[record.ColumnID]bool           // columns of which all cells are saved, so that they can be dropped
}

var _ ddl.Database = (*catalogue)(nil)

func newCatalogue(db *DB) *catalogue {
	return &catalogue{
		db: db, sliceTime: sliceTime, filling: map[record.TableID][]record.Value{}, release: map[record.TableID]record.Key{},
		dropping: map[record.ColumnID]bool{}, saving: map[record.ColumnID][]record.Value{}, saved: map[record.ColumnID]bool{},
	}
}

// Locked implements [ddl.Database].
func (k *catalogue) Locked(fn func() error) error { return k.db.writer.locked(fn) }

// Conn implements [ddl.Database].
func (k *catalogue) Conn() *dbfile.Conn { return k.db.writer.c }

// Read implements [ddl.Database].
func (k *catalogue) Read(ctx context.Context, fn func(*dbfile.Conn) error) error {
	return k.db.file.Inside.With(ctx, func(c *dbfile.Conn) error {
		if err := c.Exec("BEGIN"); err != nil {
			return err
		}
		return errors.Join(fn(c), c.Rollback())
	})
}

// Tables implements [ddl.Database].
func (k *catalogue) Tables() *layout.TableSet { return k.db.tables() }

// Withheld implements [ddl.Database].
func (k *catalogue) Withheld() int64 { return k.db.withheld()[reasonIndex(store.ReasonSchema)] }

// Unfinished implements [ddl.Database].
func (k *catalogue) Unfinished() int { return len(k.filling) + len(k.release) }

// Loaded implements [ddl.Database].
func (k *catalogue) Loaded() (tables []schema.Table, any bool, err error) {
	r, err := k.db.writer.c.Row(sqlKept, keptLoaded)
	if err == nil && r != nil {
		tables, err = readTables(k.db.writer.c, keptLoaded)
	}
	if err != nil {
		return nil, false, fmt.Errorf("read the last loaded schema: %w", err)
	}
	return tables, r != nil, nil
}

const (
	// Names under which tables are saved in _fb_local_schema.
	keptEffect = "effect" // users' tables that the file has
	keptLoaded = "loaded" // tables of the schema files that this node loaded last
	keptConfig = "config" // replicated tables of all configurations so far
	keptTables = `CREATE TABLE IF NOT EXISTS _fb_local_schema (name TEXT PRIMARY KEY, data BLOB NOT NULL) STRICT, WITHOUT ROWID`
	sqlKeep    = `INSERT OR REPLACE INTO _fb_local_schema (name, data) VALUES (?, ?)`
	sqlKept    = `SELECT data FROM _fb_local_schema WHERE name = ?`
)

// readTables reads the tables that writeTables saved under a name; nil if there are none.
func readTables(c *dbfile.Conn, name string) (tables []schema.Table, err error) {
	r, err := c.Row(sqlKept, name)
	if err != nil || r == nil {
		return nil, err
	}
	return tables, gob.NewDecoder(strings.NewReader(r[0].Data)).Decode(&tables)
}

// writeTables saves tables under a name, for this node only.
func writeTables(c *dbfile.Conn, name string, tables []schema.Table) error {
	var b bytes.Buffer
	if err := gob.NewEncoder(&b).Encode(tables); err != nil {
		return err
	}
	return c.Exec(sqlKeep, name, b.Bytes())
}

// addFormer adds the replicated tables of earlier configurations.
// The node keeps and serves their records. Other are the tables that
// the file has with other constraints than the configuration.
func (k *catalogue) addFormer() (other []*layout.Table, err error) {
	former, err := readTables(k.db.writer.c, keptConfig)
	if err != nil {
		return nil, fmt.Errorf("read the tables of earlier configurations: %w", err)
	}
	all := slices.Clone(k.db.tables().All)
	for _, s := range former {
		switch t := k.db.tables().ByName[s.Name]; {
		case t == nil:
			t = layout.NewTable(s)
			t.Former = true
			all = append(all, t)
		case t.Kind != 0 && ddl.MustRemake(s, t.Table):
			other = append(other, t)
		}
	}
	k.db.published.tables.Store(layout.NewTableSet(0, all))
	if len(other) > 0 {
		return other, nil // remakeAll saves the configuration later
	}
	return nil, writeTables(k.db.writer.c, keptConfig, k.db.Tables())
}

// remakeAll rebuilds tables whose constraints have changed.
func (a *alteration) remakeAll(tables []*layout.Table, configured []schema.Table) error {
	if err := dropViews(a.c); err != nil { // views refer to the tables
		return err
	}
	for _, t := range tables {
		if err := errors.Join(dropTriggers(a.c, t.Name), a.remake(t, t)); err != nil {
			return fmt.Errorf("table %s: %w", t.Name, err)
		}
	}
	return errors.Join(
		createViews(a.c, a.db.tables().All, a.db.cfg.Views),
		writeTables(a.c, keptConfig, configured),
	)
}

// fillingPrefix begins the names of values that mark unfinished changes of tables.
const fillingPrefix = "adopt/"

func fillingName(id record.TableID) string { return fmt.Sprintf("%s%016x", fillingPrefix, uint64(id)) }

// droppingName returns the name of the value that marks a column as being dropped. Once begun, the
// drop is always finished. If the column is wanted again meanwhile, it is added again with its
// cells.
func droppingName(id record.ColumnID) string {
	return fmt.Sprintf("%sgoing/%016x", fillingPrefix, uint64(id))
}

// open adds users' tables, as they are in the file.
func (k *catalogue) open() error {
	if !k.db.cfg.Definitions {
		return nil
	}
	kept, err := readTables(k.db.writer.c, keptEffect)
	if err != nil {
		return fmt.Errorf("read the current schema: %w", err)
	}
	at, err := value(k.db.writer.c, valueSchema)
	if err != nil {
		return err
	}
	all := slices.Clone(k.db.tables().All)
	for _, s := range kept {
		for _, c := range s.Columns {
			v, err := value(k.db.writer.c, droppingName(c.ID))
			if err != nil {
				return err
			}
			if v == 0 {
				continue
			}
			k.dropping[c.ID] = true
			if k.saving[c.ID], err = readProgress(k.db.writer.c, droppingName(c.ID)); err != nil {
				return err
			}
		}
		t := k.table(s)
		all = append(all, t)
		v, err := value(k.db.writer.c, fillingName(t.ID))
		if err != nil {
			return err
		}
		if v == 0 {
			continue
		}
		if k.filling[t.ID], err = readProgress(k.db.writer.c, fillingName(t.ID)); err != nil {
			return err
		}
	}
	k.db.published.tables.Store(layout.NewTableSet(at, all))
	return nil
}

// table returns a user's table with its statements.
func (k *catalogue) table(s schema.Table) *layout.Table {
	t := layout.NewTable(s)
	for i := range t.Stored {
		t.Stored[i].Dropping = k.dropping[t.Stored[i].ID]
	}
	t.User, t.Hidden = true, s.Name == schemarecord.HiddenName(s.ID)
	if len(s.Indexes) > 0 {
		t.Replace = ""
	}
	return t
}
