package mergedsql_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite/mergedsql"
)

func rows(vals ...[]any) [][]record.Value {
	var out [][]record.Value
	for _, r := range vals {
		var row []record.Value
		for _, v := range r {
			row = append(row, record.Of(v))
		}
		out = append(out, row)
	}
	return out
}

// reduceRows runs sql over the answer of the region iad.
func reduceRows(ctx context.Context, columns []string, in [][]record.Value, sql string) (_ []string, out [][]record.Value, err error) {
	engine := mergedsql.New("")
	sp := engine.Spool()
	defer sp.Close()
	part := mergedsql.Part{Label: "iad", Rows: sp.NewRows()}
	for _, row := range in {
		err = errors.Join(err, part.Rows.Add(row))
	}
	if err = errors.Join(err, part.Rows.Finish()); err != nil {
		return nil, nil, err
	}
	result, err := engine.Run(ctx, mergedsql.Statement{SQL: sql, Tables: []mergedsql.Table{mergedsql.Answers(columns, []mergedsql.Part{part})}}, sp)
	if err != nil {
		return nil, nil, err
	}
	err = result.Rows.Each(func(row []record.Value) error {
		out = append(out, slices.Clone(row))
		return nil
	})
	return result.Columns, out, err
}

func TestAggregatesAcrossRows(t *testing.T) {
	in := rows([]any{"web", 3}, []any{"db", 1}, []any{"web", 4})
	columns, got, err := reduceRows(t.Context(), []string{"app", "n"}, in, "SELECT app, sum(n) AS n FROM rows GROUP BY app ORDER BY 2 DESC LIMIT 1")
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]string{"app", "n"}, columns); diff != "" {
		t.Error(diff)
	}
	if diff := cmp.Diff(rows([]any{"web", 7}), got); diff != "" {
		t.Error(diff)
	}
}

func TestValuesComeOutAsTheyWentIn(t *testing.T) {
	in := rows([]any{nil}, []any{int64(math.MinInt64)}, []any{math.Copysign(0, -1)}, []any{"1"}, []any{"a\x00b\xff"}, []any{[]byte{}}, []any{[]byte{0, 1}})
	_, got, err := reduceRows(t.Context(), []string{"v"}, in, "SELECT v FROM rows ORDER BY rowid")
	if err != nil {
		t.Fatal(err)
	}
	for i := range in {
		if !in[i][0].Equal(got[i][0]) {
			t.Errorf("value %d: in %v, out %v", i, in[i][0], got[i][0])
		}
	}
}

func TestColumnsThatShareANameGetOthers(t *testing.T) {
	columns, _, err := reduceRows(t.Context(), []string{"id", "ID", "", `a"b`}, nil, "SELECT * FROM rows")
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]string{"id", "ID_2", "column", `a"b`}, columns); diff != "" {
		t.Error(diff)
	}
}

// A reduce is one statement, and reads the union of the answers and nothing else.
func TestOnlyReadingIsAllowed(t *testing.T) {
	file := filepath.Join(t.TempDir(), "x.db")
	for _, sql := range []string{
		"DELETE FROM rows", "INSERT INTO rows VALUES (1)", "CREATE TABLE t (a)", "ATTACH '" + file + "' AS x",
		"PRAGMA user_version", "SELECT load_extension('x')", "VACUUM INTO '" + file + "'", "BEGIN", "", "SELECT 1 WHERE ?", "nonsense", "SELECT 1; SELECT 2", "SELECT 1;; DELETE FROM rows", "SELECT 1; --\n x",
		"SELECT 'a\x00b'", "-- nothing", "COMMIT", "EXPLAIN SELECT 1", "SELECT zeroblob(1000000000)", "WITH x AS (SELECT 1) DELETE FROM rows",
	} {
		if _, _, err := reduceRows(t.Context(), []string{"a"}, rows([]any{1}), sql); err == nil {
			t.Errorf("%q was allowed", sql)
		} else if strings.HasPrefix(sql, "DELETE") && !strings.Contains(err.Error(), "only reads") {
			t.Errorf("%q: %v, want what is allowed", sql, err)
		}
	}
}

// Whatever a statement is, it answers with rows of its columns, or an error.
func FuzzRows(f *testing.F) {
	for _, sql := range []string{"SELECT * FROM rows", "SELECT a, count(*) FROM rows GROUP BY 1;", "VALUES (1, 'x'), (2, NULL) -- ;", "SELECT 1; SELECT 2", "DELETE FROM rows",
		"SELECT a FROM rows WHERE b IN (CAST(1 AS INTEGER), 'x') LIMIT 1", "SELECT CAST('"} {
		f.Add(sql)
	}
	f.Fuzz(func(t *testing.T, sql string) {
		ctx, stop := context.WithTimeout(t.Context(), time.Second)
		defer stop()
		_, _ = mergedsql.New("").Scans(ctx, mergedsql.Statement{SQL: sql, Tables: []mergedsql.Table{mergedsql.Answers([]string{"a", "b"}, nil)}})
		columns, out, err := reduceRows(ctx, []string{"a", "b"}, rows([]any{1, "x"}, []any{nil, []byte{}}), sql)
		for _, r := range out {
			if err != nil || len(r) != len(columns) {
				t.Errorf("%q: a row of %d under %d columns, %v", sql, len(r), len(columns), err)
			}
		}
	})
}

func TestEndlessStatementIsCut(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	_, _, err := reduceRows(ctx, []string{"a"}, rows([]any{1}), "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n) SELECT count(*) FROM n")
	if err == nil {
		t.Error("it has a result")
	}
}

func TestTheRegionIsAColumnUnlessTheAnswerHasItsOwn(t *testing.T) {
	for column, sql := range map[string]string{"n": "SELECT region, * FROM rows", "Region": "SELECT fleet_region, region FROM rows"} {
		_, got, err := reduceRows(t.Context(), []string{column}, rows([]any{1}), sql)
		if diff := cmp.Diff(rows([]any{"iad", 1}), got); diff != "" {
			t.Errorf("%s: %v\n%s", sql, err, diff)
		}
	}
}

// manyRows returns rows with the columns id, app and pad.
func manyRows(n int) (in [][]record.Value) {
	pad := strings.Repeat("x", 250)
	for i := range n {
		in = append(in, []record.Value{record.Of(i), record.Of(i % 50), record.Of(pad[i%30:])})
	}
	return in
}

// Without an index, each of the joins would take an hour.
func TestLargeInputsAreSortedAndJoinedFromTheFile(t *testing.T) {
	in := manyRows(200_000)
	for sql, want := range map[string]int{
		"SELECT count(*) FROM rows a JOIN rows b ON b.id = a.id * 7919 % 200000 WHERE length(b.pad) = 250 - b.id % 30": 200_000,
		"SELECT count(*) FROM rows a WHERE NOT EXISTS (SELECT 1 FROM rows WHERE id = a.id + 50 AND region = a.region)": 50,
		"SELECT max(n) FROM (SELECT row_number() OVER (PARTITION BY app ORDER BY pad) AS n FROM rows)":                 4000,
	} {
		_, got, err := reduceRows(t.Context(), []string{"id", "app", "pad"}, in, sql)
		if diff := cmp.Diff(rows([]any{want}), got); diff != "" {
			t.Errorf("%s: %v\n%s", sql, err, diff)
		}
	}
}

func TestRunawayStatementsAreRefusedWithAdvice(t *testing.T) {
	in := manyRows(15_000)
	for sql, want := range map[string]string{
		"SELECT * FROM rows a JOIN rows b USING (app) ORDER BY a.id":                         "64 MiB of temporary space",
		"SELECT length(json_group_array(a.pad)) FROM rows a, rows b, rows c":                 "32 MiB of memory",
		"SELECT randomblob(1e7), randomblob(1e7), randomblob(1e7) || soundex(zeroblob(9e6))": "32 MiB of memory",
		"SELECT a.id FROM rows a, rows b":                                                    "1000000 rows",
	} {
		_, _, err := reduceRows(t.Context(), []string{"id", "app", "pad"}, in, sql)
		if limit, ok := errors.AsType[*mergedsql.LimitError](err); !ok || !strings.Contains(limit.Cause, want) || limit.Advice == "" {
			t.Errorf("%s: %v, want the limit of %s", sql, err, want)
		}
	}
}

func BenchmarkJoin(b *testing.B) {
	var in [][]record.Value
	for i := range 240_000 {
		in = append(in, rows([]any{"worker-1", fmt.Sprintf("%014x", i*2654435761), fmt.Sprint("app-", i%2000)})...)
	}
	for name, sql := range map[string]string{
		"none":    "SELECT count(app) FROM rows",
		"counted": "SELECT count(b.app) FROM rows a JOIN rows b USING (region, worker, id)",
		"grouped": "SELECT a.app, count(b.app) FROM rows a JOIN rows b USING (region, worker, id) GROUP BY 1",
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				if _, _, err := reduceRows(b.Context(), []string{"worker", "id", "app"}, in, sql); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
