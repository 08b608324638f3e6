// Package reduce runs one SELECT over rows that are in memory, so that ORDER
// BY, LIMIT and aggregates over what several databases answered are SQL. The
// rows are the tables of a database that touches no file and ends with the
// call; the statement may read those tables and nothing else.
package reduce

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/mattn/go-sqlite3"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/engine/store/custody"
)

// The limits of one call.
const (
	MaxRows   = 200_000 // in, and out
	maxBytes  = 64 << 20
	maxMemory = 256 << 20
	maxColumn = 2000
)

// Table is a table of the database. Columns that have no name or one that is taken get another (name_2).
type Table struct {
	Name    string
	Columns []string
	Rows    [][]record.Value
}

// Function is an SQL function with any number of arguments. Its error ends the statement.
type Function func(args []record.Value) (record.Value, error)

// Rows runs sql over the table "rows" and returns the columns and rows that it gives.
// Errors are the statement's fault, or ctx ended it.
func Rows(ctx context.Context, columns []string, rows [][]record.Value, sql string, args ...record.Value) ([]string, [][]record.Value, error) {
	return Tables(ctx, []Table{{"rows", columns, rows}}, nil, sql, args...)
}

// Tables is like [Rows] for any tables, and adds functions to those of SQLite.
func Tables(ctx context.Context, tables []Table, functions map[string]Function, sql string, args ...record.Value) ([]string, [][]record.Value, error) {
	if err := custody.Take(custody.Cgo); err != nil {
		return nil, nil, err
	}
	dc, err := (&sqlite3.SQLiteDriver{}).Open("file::memory:?mode=memory&cache=private")
	if err != nil {
		return nil, nil, fmt.Errorf("open in-memory database: %w", err)
	}
	conn := dc.(*sqlite3.SQLiteConn)
	defer conn.Close()
	if _, err := conn.ExecContext(ctx, fmt.Sprintf("PRAGMA temp_store = MEMORY; PRAGMA max_page_count = %d", maxMemory/4096), nil); err != nil {
		return nil, nil, fmt.Errorf("open in-memory database: %w", err)
	}
	for _, t := range tables {
		if err := fill(ctx, conn, t); err != nil {
			return nil, nil, err
		}
	}
	for name, f := range functions {
		if err := conn.RegisterFunc(name, f.call, false); err != nil {
			return nil, nil, fmt.Errorf("add function %s: %w", name, err)
		}
	}
	lockDown(conn)
	return query(ctx, conn, sql, args)
}

func (f Function) call(args ...any) (any, error) {
	values := make([]record.Value, len(args))
	for i, arg := range args {
		if b, ok := arg.([]byte); !ok || b != nil { // the driver passes NULL as a nil slice
			values[i] = record.Of(arg)
		}
	}
	v, err := f(values)
	return v.Any(), err
}

// fill makes a table, without types: values stay as they came.
func fill(ctx context.Context, conn *sqlite3.SQLiteConn, t Table) error {
	if len(t.Rows) > MaxRows {
		return fmt.Errorf("%d rows are over the limit of %d", len(t.Rows), MaxRows)
	}
	if len(t.Columns) == 0 || len(t.Columns) > maxColumn {
		return fmt.Errorf("the table has %d columns, want 1 to %d", len(t.Columns), maxColumn)
	}
	names := unique(t.Columns)
	for i, n := range names {
		names[i] = schema.Quote(n)
	}
	setup := fmt.Sprintf("CREATE TABLE %s (%s); BEGIN", schema.Quote(t.Name), strings.Join(names, ", "))
	if _, err := conn.ExecContext(ctx, setup, nil); err != nil {
		return fmt.Errorf("create table %s: %w", t.Name, err)
	}
	ps, err := conn.Prepare("INSERT INTO " + schema.Quote(t.Name) + " VALUES (?" + strings.Repeat(", ?", len(names)-1) + ")")
	if err != nil {
		return fmt.Errorf("create table %s: %w", t.Name, err)
	}
	s := ps.(*sqlite3.SQLiteStmt)
	defer s.Close()
	args := make([]driver.NamedValue, len(names))
	for i, row := range t.Rows {
		if len(row) != len(names) {
			return fmt.Errorf("row %d has %d values, but the table has %d columns", i, len(row), len(names))
		}
		for j, v := range row {
			args[j] = driver.NamedValue{Ordinal: j + 1, Value: v.Any()}
		}
		if _, err := s.ExecContext(ctx, args); err != nil {
			return fmt.Errorf("fill table %s: %w", t.Name, err)
		}
	}
	_, err = conn.ExecContext(ctx, "COMMIT", nil)
	return err
}

// lockDown leaves the statement nothing but to read.
func lockDown(conn *sqlite3.SQLiteConn) {
	const recursive = 33 // SQLITE_RECURSIVE, which the driver does not name
	conn.SetLimit(sqlite3.SQLITE_LIMIT_ATTACHED, 0)
	conn.SetLimit(sqlite3.SQLITE_LIMIT_LENGTH, maxBytes)
	conn.RegisterAuthorizer(func(op int, _, arg2, _ string) int {
		switch op {
		case sqlite3.SQLITE_SELECT, sqlite3.SQLITE_READ, recursive:
			return sqlite3.SQLITE_OK
		case sqlite3.SQLITE_FUNCTION:
			if strings.EqualFold(arg2, "load_extension") {
				return sqlite3.SQLITE_DENY
			}
			return sqlite3.SQLITE_OK
		}
		return sqlite3.SQLITE_DENY
	})
}

func query(ctx context.Context, conn *sqlite3.SQLiteConn, sql string, args []record.Value) ([]string, [][]record.Value, error) {
	stmt, keyword, err := sqltext.Single(sql)
	switch {
	case err != nil:
		return nil, nil, fmt.Errorf("want one SELECT: %w", err)
	case keyword != "SELECT" && keyword != "WITH" && keyword != "VALUES":
		return nil, nil, fmt.Errorf("want one SELECT that only reads the table named rows: %s is not allowed", keyword)
	}
	bound := make([]driver.NamedValue, len(args))
	for i, v := range args {
		bound[i] = driver.NamedValue{Ordinal: i + 1, Value: v.Any()}
	}
	// Not Prepare: the driver crashes on what it makes of an empty statement.
	dr, err := conn.QueryContext(ctx, stmt, bound)
	if denied, ok := errors.AsType[sqlite3.Error](err); ok && denied.Code == sqlite3.ErrAuth {
		return nil, nil, fmt.Errorf("want one SELECT that only reads the table named rows: %w", err)
	} else if err != nil {
		return nil, nil, err
	}
	defer dr.Close()
	got := dr.(*sqlite3.SQLiteRows)
	columns := got.Columns()
	if len(columns) == 0 {
		return nil, nil, errors.New("want one SELECT")
	}
	conn.SetLimit(sqlite3.SQLITE_LIMIT_LENGTH, max(maxBytes/len(columns), 2*record.MaxRow)) // a row is in memory before it is counted
	clear(got.DeclTypes())                                                                  // so that values come out as stored
	var out [][]record.Value
	dest, size := make([]driver.Value, len(columns)), 0
	for {
		err := got.Next(dest)
		switch {
		case errors.Is(err, io.EOF):
			return columns, out, nil
		case ctx.Err() != nil:
			return nil, nil, ctx.Err()
		case err != nil:
			return nil, nil, err
		}
		row := make([]record.Value, len(dest))
		for i, v := range dest {
			row[i] = record.Of(v)
			size += len(row[i].Data) + 16
		}
		if out = append(out, row); len(out) > MaxRows || size > maxBytes {
			return nil, nil, fmt.Errorf("the result is over the limit of %d rows or %d bytes", MaxRows, maxBytes)
		}
	}
}

// unique gives every column a name of its own.
func unique(columns []string) []string {
	taken := map[string]bool{}
	out := make([]string, len(columns))
	for i, c := range columns {
		if c == "" {
			c = "column"
		}
		name := c
		for n := 2; taken[schema.Lower(name)]; n++ {
			name = fmt.Sprintf("%s_%d", c, n)
		}
		taken[schema.Lower(name)] = true
		out[i] = name
	}
	return out
}
