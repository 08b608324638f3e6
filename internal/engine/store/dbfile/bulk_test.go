package dbfile_test

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/mattn/go-sqlite3"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
)

func prepareInMemory(t *testing.T, sql string) *sqlite3.SQLiteStmt {
	t.Helper()
	c, err := dbfile.OpenDSN(":memory:")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	s, err := c.Kept(sql)
	if err != nil {
		t.Fatal(err)
	}
	return s.Stmt
}

func printTo(out *[]string) func([]record.Value) error {
	return func(r []record.Value) error {
		*out = append(*out, fmt.Sprintf("%#v", r))
		return nil
	}
}

func TestBulkReadsTheSameRowsAsTheDriver(t *testing.T) {
	s := prepareInMemory(t, `SELECT -value, value / 3.0, -0.0, 1e999, NULL, '', x'', zeroblob(value), ? || value FROM generate_series(1, ?)`)
	for _, n := range []int64{0, 1, 8, 9, 500} {
		var want, got []string
		args := []driver.Value{"a\x00\xff", n}
		err := errors.Join(dbfile.ReadRows(t.Context(), s, args, nil, printTo(&want)), dbfile.ReadBulk(t.Context(), s, args, nil, printTo(&got)))
		if err != nil || len(got) != int(n) || !slices.Equal(got, want) {
			t.Errorf("%d rows differ: %v", n, err)
		}
	}
}

func TestBulkEndsAtAnErrorOrACancelAndCanRunAgain(t *testing.T) {
	s := prepareInMemory(t, `SELECT json(iif(value = 99, ?, '1')) FROM generate_series(1, ?) WHERE value + 0 <= 5000`)
	var rows []string
	err := dbfile.ReadBulk(t.Context(), s, []driver.Value{"{", int64(100)}, nil, printTo(&rows))
	if err == nil || !strings.Contains(err.Error(), "malformed JSON") {
		t.Errorf("an error in a late row: %v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	count := 0
	err = dbfile.ReadBulk(ctx, s, []driver.Value{"1", int64(1 << 62)}, nil, func([]record.Value) error {
		count++
		if count == 4000 { // in the last full batch: the next one never ends
			cancel()
		}
		return nil
	})
	if !errors.Is(err, context.Canceled) {
		t.Errorf("an endless statement: %v", err)
	}
	rows = nil
	if err := dbfile.ReadBulk(t.Context(), s, []driver.Value{"1", int64(100)}, nil, printTo(&rows)); err != nil || len(rows) != 100 {
		t.Errorf("afterwards: %d rows, %v", len(rows), err)
	}
}
