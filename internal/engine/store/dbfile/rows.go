package dbfile

import (
	"context"
	"database/sql/driver"
	"errors"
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

// bulkAfter is the number of rows that ReadBulk reads one by one, which is as fast for a few.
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
	running, err := native.Of(s)
	if err != nil {
		return err
	}
	var out native.Out
	defer out.Free()
	for n := 0; !bulk || n < bulkAfter; n++ {
		// The driver only steps. It would convert times and booleans, and copy a row of any size.
		err := rows.Next(nil)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		row, err := running.Row(&out)
		if err != nil {
			return err
		}
		if err := fn(row); err != nil {
			return err
		}
	}
	return running.ReadRest(ctx, fn)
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
