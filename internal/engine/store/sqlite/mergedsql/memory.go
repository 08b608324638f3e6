package mergedsql

import (
	"context"
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store/spool"
)

// The limits of a result in memory.
const (
	maxMemoryRows  = 200_000
	maxMemoryBytes = 64 << 20
	valueSize      = 40 // bytes of a record.Value
)

// MemoryTable is a small table without types.
type MemoryTable struct {
	Name    string
	Columns []string
	Rows    [][]record.Value
}

// Function is an SQL function with any number of arguments. Its error ends the statement.
type Function func(args []record.Value) (record.Value, error)

// Tables runs a SELECT over tables in memory, with more functions than those of SQLite. It has the
// limits of one large statement, but waits for no slot.
func Tables(ctx context.Context, input []MemoryTable, functions map[string]Function, sql string) (columns []string, rows [][]record.Value, err error) {
	tables := make([]Table, len(input))
	for i, t := range input {
		if tables[i], err = t.store(spool.InMemory().NewRows()); err != nil {
			return nil, nil, err
		}
	}
	size := 0
	add := func(row []record.Value) error {
		for _, v := range row {
			size += valueSize + len(v.Data)
		}
		if len(rows) == maxMemoryRows || size > maxMemoryBytes {
			return resultTooLarge(maxMemoryRows, maxMemoryBytes)
		}
		rows = append(rows, slices.Clone(row))
		return nil
	}
	err = withDatabase(ctx, tables, false, largeMemory, func(ctx context.Context, db *database) (err error) {
		for name, f := range functions {
			if err := db.conn.Driver.RegisterFunc(name, f.call, false); err != nil {
				return fmt.Errorf("add function %s: %w", name, err)
			}
		}
		columns, err = db.query(ctx, sql, nil, add)
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	return columns, rows, nil
}

func (t MemoryTable) store(rows *spool.Rows) (Table, error) {
	for i, row := range t.Rows {
		if len(row) != len(t.Columns) {
			return Table{}, fmt.Errorf("row %d has %d values, but table %s has %d columns", i, len(row), t.Name, len(t.Columns))
		}
		if err := rows.Add(row); err != nil {
			return Table{}, err
		}
	}
	return Table{Name: t.Name, Columns: untyped(t.Columns), Parts: []Part{{Rows: rows}}}, rows.Finish()
}

func (f Function) call(args ...any) (any, error) {
	values := make([]record.Value, len(args))
	for i, arg := range args {
		values[i] = record.Of(arg)
	}
	v, err := f(values)
	return v.Any(), err
}
