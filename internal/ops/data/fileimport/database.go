package fileimport

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
)

// Database is a source of rows in one table of an SQLite file.
type Database struct {
	file  *sqlite.Foreign
	table sqlite.ForeignTable
	rows  int64
	read  int64
}

// NewDatabase opens a table of a file. Rows come in the order of its key.
func NewDatabase(ctx context.Context, file *sqlite.Foreign, table sqlite.ForeignTable) (*Database, error) {
	n, err := file.Count(ctx, table.Name)
	if err != nil {
		return nil, fmt.Errorf("count rows of %s: %w", table.Name, err)
	}
	return &Database{file: file, table: table, rows: n}, nil
}

// Part implements [Source].
func (d *Database) Part() float64 {
	if d.rows == 0 {
		return 1
	}
	return float64(d.read) / float64(d.rows)
}

// Each implements [Source].
func (d *Database) Each(ctx context.Context, fn func(Row) error) error {
	d.read = 0
	return d.file.Rows(ctx, d.table, func(vals []record.Value) error {
		d.read++
		r := Row{Columns: slices.Clone(d.table.Columns), Values: slices.Clone(vals)}
		r.Place = d.place(r)
		return fn(r)
	})
}

// place names a row by its key.
func (d *Database) place(r Row) string {
	if len(d.table.Key) == 0 {
		return fmt.Sprintf("row %d", d.read)
	}
	var key []string
	for i, c := range d.table.Columns {
		if contains(d.table.Key, c) {
			key = append(key, fmt.Sprintf("%s = %.80q", c, sqlvalue.Text(r.Values[i])))
		}
	}
	return "row " + strings.Join(key, ", ")
}
