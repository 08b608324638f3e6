package sqlite

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/layout"
)

// Foreign is a database of another program, opened to read. All reads see one moment, whatever the
// program writes meanwhile. Not safe for concurrent use.
type Foreign struct{ c *dbfile.Conn }

// ForeignTable is a table of another program's database.
type ForeignTable struct {
	Name    string
	Columns []string // without computed columns
	Key     []string // columns of the primary key, in order; empty if there is none
}

// OpenForeign opens the database of another program, and never changes it.
func OpenForeign(path string) (*Foreign, error) {
	info, err := os.Stat(path)
	if err == nil && !info.Mode().IsRegular() {
		err = errors.New("not a regular file")
	}
	if err != nil {
		return nil, fmt.Errorf("open database %s: %w", path, err)
	}
	c, err := dbfile.OpenConn(path, "ro")
	if err != nil {
		return nil, fmt.Errorf("open database %s: %w", path, err)
	}
	// The schema may come from anybody, so its functions and triggers must not run.
	err = c.Script("PRAGMA trusted_schema = OFF; PRAGMA cell_size_check = ON; PRAGMA query_only = ON; BEGIN; SELECT count(*) FROM sqlite_schema")
	if err != nil {
		return nil, errors.Join(fmt.Errorf("read database %s: %w", path, err), c.Close())
	}
	return &Foreign{c}, nil
}

// Close closes the database.
func (f *Foreign) Close() error { return f.c.Close() }

// Tables returns the ordinary tables, without views, virtual tables and internal tables of SQLite.
func (f *Foreign) Tables(ctx context.Context) ([]ForeignTable, error) {
	var out []ForeignTable
	err := f.c.Rows(ctx, `SELECT name FROM sqlite_schema WHERE type = 'table' AND name NOT LIKE 'sqlite\_%' ESCAPE '\'
		AND name NOT IN (SELECT name FROM pragma_table_list WHERE schema = 'main' AND type IN ('virtual', 'shadow')) ORDER BY name`,
		nil, func(r []record.Value) error {
			out = append(out, ForeignTable{Name: r[0].Data})
			return nil
		})
	for i := range out {
		if err == nil {
			err = f.describe(ctx, &out[i])
		}
	}
	if err != nil {
		return nil, fmt.Errorf("list tables: %w", err)
	}
	return out, nil
}

func (f *Foreign) describe(ctx context.Context, t *ForeignTable) error {
	key := map[int64]string{}
	err := f.c.Rows(ctx, "SELECT name, hidden, pk FROM pragma_table_xinfo("+schema.Literal(record.Of(t.Name))+")", nil, func(r []record.Value) error {
		if r[1].Int == 0 {
			t.Columns = append(t.Columns, r[0].Data)
		}
		if r[2].Int > 0 {
			key[r[2].Int] = r[0].Data
		}
		return nil
	})
	for i := range len(key) {
		t.Key = append(t.Key, key[int64(i)+1])
	}
	return err
}

// Count returns how many rows a table has.
func (f *Foreign) Count(ctx context.Context, table string) (n int64, err error) {
	err = f.c.Rows(ctx, "SELECT count(*) FROM "+schema.Quote(table), nil, func(r []record.Value) error {
		n = r[0].Int
		return nil
	})
	return n, err
}

// Rows calls fn for each row of a table, in the order of its key. Values are as they are stored.
func (f *Foreign) Rows(ctx context.Context, t ForeignTable, fn func([]record.Value) error) error {
	sql := "SELECT " + layout.List(layout.QuoteAll(t.Columns)) + " FROM " + schema.Quote(t.Name)
	if len(t.Key) > 0 {
		sql += " ORDER BY " + layout.List(layout.QuoteAll(t.Key))
	}
	if err := f.c.Rows(ctx, sql, nil, fn); err != nil {
		return fmt.Errorf("read table %s: %w", t.Name, err)
	}
	return nil
}
