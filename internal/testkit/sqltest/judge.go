package sqltest

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/lab/plainsqlite"
)

// Result is the answer to a statement.
type Result struct {
	Columns []string
	Rows    [][]record.Value
}

// Judge answers from an ordinary SQLite file that holds the rows of all regions. Not safe for
// concurrent use.
type Judge struct {
	// An ordinary table cannot hide a column from *, so the file exists twice. Only statements that
	// name the region of a row run in the second.
	bare, withRegion *plainsqlite.DB
}

// NewJudge returns a judge that holds the rows of the given regions, by default of all.
func NewJudge(t testing.TB, regions ...string) *Judge {
	t.Helper()
	if len(regions) == 0 {
		regions = Regions
	}
	return &Judge{bare: load(t, regions, false), withRegion: load(t, regions, true)}
}

func load(t testing.TB, regions []string, withRegion bool) *plainsqlite.DB {
	t.Helper()
	db, err := plainsqlite.Open(filepath.Join(t.TempDir(), "all.db"), plainsqlite.Config{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	// Keys are unique only within a region. Without any index, answers depend least on the planner.
	script := []string{"PRAGMA automatic_index = OFF", strings.ReplaceAll(Schema, " PRIMARY KEY", "")}
	var labelled []table
	if withRegion {
		labelled = tables
	}
	for _, tab := range labelled {
		script = append(script, fmt.Sprintf("ALTER TABLE %s ADD %s TEXT", tab.name, tab.region))
	}
	for _, region := range regions {
		script = append(script, Inserts(region)...)
		for _, tab := range labelled {
			script = append(script, fmt.Sprintf("UPDATE %[1]s SET %[2]s = '%[3]s' WHERE %[2]s IS NULL", tab.name, tab.region, region))
		}
	}
	for _, sql := range script {
		if err := db.Script(sql); err != nil {
			t.Fatal(err)
		}
	}
	return db
}

// Answer returns the right result. The statement must not both select * and name a row's region.
func (j *Judge) Answer(s Statement) (Result, error) {
	if result, err := query(j.bare, s); err == nil {
		return result, nil
	}
	return query(j.withRegion, s)
}

func query(db *plainsqlite.DB, s Statement) (Result, error) {
	var rows [][]record.Value
	columns, err := db.Stored(s.SQL, func(row []record.Value) error {
		rows = append(rows, row)
		return nil
	}, s.Args...)
	return Result{Columns: columns, Rows: rows}, err
}

// Check returns an error unless got has the right column names, values and types of values.
func (j *Judge) Check(s Statement, got Result) error {
	want, err := j.Answer(s)
	if err != nil {
		return err
	}
	if !slices.Equal(want.Columns, got.Columns) {
		return fmt.Errorf("%v: the columns are %q, want %q", s, got.Columns, want.Columns)
	}
	return Compare(s, want.Rows, got.Rows, func(v record.Value) string { return fmt.Sprintf("%T %#[1]v", v.Any()) })
}

// Compare returns an error that shows the first difference between two results of s. Two values are
// equal if show returns the same text, which lets a test ignore what an interface cannot express.
func Compare(s Statement, want, got [][]record.Value, show func(record.Value) string) error {
	lines := func(rows [][]record.Value) []string {
		var out []string
		for _, row := range rows {
			cells := make([]string, len(row))
			for i, v := range row {
				cells[i] = show(v)
			}
			out = append(out, fmt.Sprintf("%#q", cells))
		}
		if !s.Ordered {
			slices.Sort(out)
		}
		return append(out, "the end")
	}
	wanted := lines(want)
	for i, line := range lines(got) {
		if line != wanted[i] {
			return fmt.Errorf("%v: %d rows, want %d; row %d is %s, want %s", s, len(got), len(want), i+1, line, wanted[i])
		}
	}
	return nil
}
