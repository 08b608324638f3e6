package sqlite

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
)

// Change is how a table would change if a copy replaced the database.
type Change struct {
	Table string
	Lost  int64    // rows that the copy lacks, or has with other values
	Back  int64    // rows of the copy that the database lacks, or has with other values
	Keys  []string // keys of some lost rows, as SQL literals
}

// maxLostKeys is how many keys of lost rows are listed for each table.
const maxLostKeys = 10

// Compare returns how replicated tables would change if a restored copy replaced a database. A
// node may have the database open, but nothing may write the copy. Unchanged tables are left out.
func Compare(ctx context.Context, database, restored string, tables []schema.Table) (out []Change, err error) {
	files, err := OpenComparison(database, restored)
	if err != nil {
		return nil, fmt.Errorf("compare %s: %w", database, err)
	}
	defer func() {
		if err = errors.Join(err, files.Close()); err != nil {
			err = fmt.Errorf("compare %s with %s: %w", database, restored, err)
		}
	}()
	for _, t := range tables {
		x, err := compareTable(ctx, files.c, t)
		if err != nil {
			return nil, fmt.Errorf("table %s: %w", t.Name, err)
		}
		if x.Lost+x.Back > 0 {
			out = append(out, x)
		}
	}
	return out, nil
}

func compareTable(ctx context.Context, c *dbfile.Conn, t schema.Table) (Change, error) {
	out := Change{Table: t.Name}
	there := map[string]bool{} // columns of the copy
	err := c.Rows(ctx, "SELECT name FROM pragma_table_info(?, 'copy')", dbfile.ToDriver([]record.Value{record.Of(t.Name)}), func(r []record.Value) error {
		there[schema.Lower(r[0].Data)] = true
		return nil
	})
	if err != nil {
		return out, err
	}
	name := schema.Quote(t.Name)
	if len(there) == 0 {
		if out.Lost, err = dbfile.Number(c, "SELECT count(*) FROM main."+name); err != nil || out.Lost == 0 {
			return out, err
		}
		out.Keys, err = keysOf(ctx, c, t, "main."+name)
		return out, err
	}
	var columns []string
	for _, col := range append(append([]schema.Column{}, t.Key...), t.Columns...) {
		if there[schema.Lower(col.Name)] {
			columns = append(columns, schema.Quote(col.Name))
		}
	}
	side := func(db string) string {
		return fmt.Sprintf("SELECT %s FROM %s.%s", strings.Join(columns, ", "), db, name)
	}
	lost := fmt.Sprintf("(%s EXCEPT %s)", side("main"), side("copy"))
	if out.Lost, err = dbfile.Number(c, "SELECT count(*) FROM "+lost); err != nil {
		return out, err
	}
	if out.Back, err = dbfile.Number(c, fmt.Sprintf("SELECT count(*) FROM (%s EXCEPT %s)", side("copy"), side("main"))); err != nil || out.Lost == 0 {
		return out, err
	}
	out.Keys, err = keysOf(ctx, c, t, lost)
	return out, err
}

// keysOf returns the keys of some rows of a table or subquery.
func keysOf(ctx context.Context, c *dbfile.Conn, t schema.Table, from string) (out []string, err error) {
	parts := make([]string, len(t.Key))
	for i, k := range t.Key {
		parts[i] = fmt.Sprintf("quote(%s)", schema.Quote(k.Name))
	}
	sql := fmt.Sprintf("SELECT %s FROM %s LIMIT %d", strings.Join(parts, " || ', ' || "), from, maxLostKeys)
	err = c.Rows(ctx, sql, nil, func(r []record.Value) error {
		out = append(out, r[0].Data)
		return nil
	})
	return out, err
}
