package dbfile

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"

	"github.com/mattn/go-sqlite3"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile/native"
)

// ReadRows runs a statement and calls fn for each row. Columns is called before that with the
// column names, unless it is nil.
func ReadRows(ctx context.Context, s *sqlite3.SQLiteStmt, args []driver.Value, columns func([]string) error, fn func([]record.Value) error) error {
	return readRows(ctx, s, args, columns, fn, false)
}

// ReadBulk is ReadRows for large results. It reads some kilobytes ahead of fn, and a row is valid
// only until fn returns.
func ReadBulk(ctx context.Context, s *sqlite3.SQLiteStmt, args []driver.Value, columns func([]string) error, fn func([]record.Value) error) error {
	return readRows(ctx, s, args, columns, fn, true)
}

// bulkAfter is the number of rows that ReadBulk leaves to the driver, which is as fast for a few.
const bulkAfter = 8

func readRows(ctx context.Context, s *sqlite3.SQLiteStmt, args []driver.Value, columns func([]string) error, fn func([]record.Value) error, bulk bool) error {
	named := make([]driver.NamedValue, len(args))
	for i, a := range args {
		named[i] = driver.NamedValue{Ordinal: i + 1, Value: a}
	}
	dr, err := s.QueryContext(ctx, named)
	if err != nil {
		return err
	}
	defer dr.Close()
	rows := dr.(*sqlite3.SQLiteRows)
	names := rows.Columns()
	if columns != nil {
		if err := columns(names); err != nil {
			return err
		}
	}
	// The driver converts values of columns that are declared as times or booleans. Without
	// declared types it returns values as they are stored.
	clear(rows.DeclTypes())
	dest := make([]driver.Value, len(names))
	for n := 0; !bulk || n < bulkAfter; n++ {
		err := rows.Next(dest)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		out := make([]record.Value, len(dest))
		for i, v := range dest {
			if out[i], err = fromDriver(v); err != nil {
				return err
			}
		}
		if err := fn(out); err != nil {
			return err
		}
	}
	running, err := native.Of(s)
	if err != nil {
		return err
	}
	return running.ReadRest(ctx, fn)
}

func fromDriver(v driver.Value) (record.Value, error) {
	switch v := v.(type) {
	case nil:
		return record.Value{}, nil
	case int64:
		return record.Value{Type: record.Integer, Int: v}, nil
	case float64:
		return record.Value{Type: record.Real, Real: v}, nil
	case string:
		return record.Value{Type: record.Text, Data: v}, nil
	case []byte:
		return record.Value{Type: record.Blob, Data: string(v)}, nil
	}
	return record.Value{}, fmt.Errorf("the SQLite driver returned a value of unexpected type %T", v)
}

// ToDriver converts values to arguments for the driver.
func ToDriver(vals []record.Value) []driver.Value {
	out := make([]driver.Value, 0, len(vals)+8)
	for _, v := range vals {
		out = append(out, v.Any())
	}
	return out
}

// Number returns the result of a query for one number.
func Number(c *Conn, sql string) (n int64, err error) {
	s, err := c.Prepare(sql)
	if err != nil {
		return 0, err
	}
	defer s.Close()
	err = ReadRows(context.Background(), s, nil, nil, func(r []record.Value) error {
		n = r[0].Int
		return nil
	})
	return n, err
}

// Columns returns the type of each column of a table, by name; none if there is no such table.
func Columns(c *Conn, table string) (map[string]string, error) {
	have := map[string]string{}
	err := c.Rows(context.Background(), `SELECT name, type FROM pragma_table_xinfo(?)`, []driver.Value{table}, func(r []record.Value) error {
		have[schema.Lower(r[0].Data)] = schema.Upper(r[1].Data)
		return nil
	})
	return have, err
}
