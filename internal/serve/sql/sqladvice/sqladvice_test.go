package sqladvice_test

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/lab/plainsqlite"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqladvice"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
	"github.com/firebreak-dev/firebreak/internal/testkit/sqltest"
)

const tables = `CREATE TABLE log (id TEXT PRIMARY KEY, since INTEGER, at TIMESTAMP, iso TIMESTAMP, unix TIMESTAMP, day DATE, note TEXT);
INSERT INTO log VALUES ('a', 1797760800000, '2026-12-20 10:00:00', '2026-12-20T10:00:00Z', 1797760800, '2026-12-20', '2026-12-20'),
	('b', NULL, NULL, '', NULL, NULL, NULL);`

// database counts the statements that it runs for advice.
type database struct {
	*plainsqlite.DB
	reads int
}

func open(t testing.TB) *database {
	db, err := plainsqlite.Open(filepath.Join(t.TempDir(), "db"), plainsqlite.Config{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	if err := db.Script(tables + sqltest.Schema + strings.Join(sqltest.Inserts("iad"), ";")); err != nil {
		t.Fatal(err)
	}
	return &database{DB: db}
}

func (db *database) read(_ context.Context, s sqladvice.Statement) (rows []sqlvalue.Row, err error) {
	db.reads++
	_, err = db.Stored(s.SQL, func(row []record.Value) error {
		rows = append(rows, slices.Clone(row))
		return nil
	}, s.Args...)
	return rows, err
}

func (db *database) warnings(sql string, args ...record.Value) []string {
	return sqladvice.Warnings(context.Background(), sqladvice.Statement{SQL: sql, Args: args}, db.read)
}

const where = "SELECT id FROM log WHERE "

// Each wrong condition misses the row a. Its remedy finds that row, and gets no warning.
func TestMisleadingStatementsGetAWarningWhoseRemedyWorks(t *testing.T) {
	db := open(t)
	for _, c := range []struct{ wrong, want, remedy string }{
		{"since > datetime('2026-12-20', '-1 day')", "since is a number, but is compared with a time as text", "since > unixepoch('2026-01-31') * 1000"},
		{"'2026-01-31' < log.since / 1000", "log.since / 1000 is a number", "unixepoch('2026-01-31') < log.since / 1000"},
		{"since > '31/01/2026'", "is compared with text", "CAST(since AS TEXT) > '1/'"},
		{
			"at BETWEEN '2026-12-20T06:00:00Z' AND '2026-12-20T23:00:00Z'", "at holds times such as 2026-12-20 10:00:00",
			"datetime(at) BETWEEN datetime('2026-12-20T06:00:00Z') AND datetime('2026-12-20T23:00:00Z')",
		},
		{"iso < datetime('2026-12-20 11:00')", "Put datetime() around", "datetime(iso) < datetime('2026-12-20 11:00')"},
		{"iso > '2026-12-20T11:00:00+02:00'", "Put datetime() around", "datetime(iso) > datetime('2026-12-20T11:00:00+02:00')"},
		{"day >= '2026-12-20 00:00:00'", "Put datetime() around", "datetime(day) >= datetime('2026-12-20 00:00:00')"},
		{"unix > '2026-01-31'", "Give a number", "unix > unixepoch('2026-01-31')"},
		{"at < 1797760801", "Compare unixepoch(at)", "unixepoch(at) < 1797760801"},
		{`"di" = 'a'; -- why?`, `"di" is not a column`, `"id" = 'a' AND "note" IS NOT NULL`},
	} {
		if got := db.warnings(where + c.wrong); len(got) != 1 || !strings.Contains(got[0], c.want) {
			t.Errorf("%s: warnings %q, want %q", c.wrong, got, c.want)
		}
		for condition, want := range map[string]bool{strings.Split(c.wrong, ";")[0]: false, c.remedy: true} {
			rows, err := db.read(t.Context(), sqladvice.Statement{SQL: where + "id = 'a' AND " + condition})
			if err != nil || len(rows) == 1 != want {
				t.Errorf("%s: %v, %v", condition, rows, err)
			}
		}
		if got := db.warnings(where + c.remedy); got != nil {
			t.Errorf("%s: %q", c.remedy, got)
		}
	}
	for _, got := range [][]string{
		db.warnings(where+"id = ? AND since > ?", record.Of("a"), record.Of("2026-01-31")),
		db.warnings("SELECT id FROM log GROUP BY id HAVING max(since) > CURRENT_TIMESTAMP"),
		db.warnings("DELETE FROM log WHERE since < date('now')"),
		db.warnings(`SELECT "regoin" FROM log`),
	} {
		if len(got) != 1 {
			t.Errorf("warnings %q, want one", got)
		}
	}
}

func TestOrdinaryStatementsGetNoWarning(t *testing.T) {
	db := open(t)
	for _, sql := range []string{
		where + "at > datetime('now', '-1 day') AND at >= '2026-12-20' AND at < '2026-12-20 11:00' AND at = '2026-12-20 10:00:00'",
		where + "iso BETWEEN '2026-12-20T06:00:00Z' AND '2026-12-20T23:00:00.5Z' AND iso > '2026-12-20T06:00' AND iso > date('now')",
		where + "day = CURRENT_DATE AND day > datetime('now', '-7 days') AND day IN ('2026-12-20', '') AND date(at) = '2026-12-20'",
		where + "unix > 1790000000 AND since > 1790000000000 AND since > '5' AND since <> 'none' AND since < '' AND at > 0",
		where + "note > '2026-12-20T06:00:00Z' AND id > 'm' AND datetime(since / 1000, 'unixepoch') > datetime('now')",
		where + "strftime('%Y-%m', at) >= '2026-12' AND CASE WHEN since THEN note END > 'a' AND note ->> 'at' > '2026-01-01'",
		"SELECT * FROM (SELECT datetime(since / 1000, 'unixepoch') AS since, datetime(iso) AS iso FROM log) WHERE since > datetime('now') AND iso > datetime('now')",
		`WITH "w"("a b") AS (SELECT count(*) "n" FROM "log" ORDER BY "n") SELECT "a b", "rowid", "l"."id" AS "x" FROM "w", "log" "l" ORDER BY "x"`,
		`SELECT "count(*)" FROM (SELECT count(*) FROM log)`,
		"UPDATE log SET at = '2026-12-20T06:00:00Z', since = date('now') WHERE id = 'a'",
	} {
		if got := db.warnings(sql); got != nil {
			t.Errorf("%s: %q", sql, got)
		}
	}
	for _, s := range sqltest.Everyday() {
		if got := db.warnings(s.SQL, s.Args...); got != nil {
			t.Errorf("%v: %q", s, got)
		}
	}
}

func TestMostStatementsCostNoFurtherRead(t *testing.T) {
	db := open(t)
	db.warnings(`SELECT l."id", count(*) AS "n" FROM log l WHERE note = 'a' AND since > 5 AND id IN (?, 'b') GROUP BY 1`, record.Of("a"))
	if db.reads != 0 {
		t.Errorf("%d reads", db.reads)
	}
}

func FuzzWarnings(f *testing.F) {
	f.Add(where + `(at, "x") > (?, '2026-01-01') OR CASE at WHEN date() THEN 1 END NOT BETWEEN 'a' AND 1790000000;`)
	f.Add(`UPDATE log SET at = nullif(at, '2026-01-01') WHERE > 'a' AND IN ('2026-01-01') AND "`)
	f.Fuzz(func(t *testing.T, sql string) {
		read := func(context.Context, sqladvice.Statement) ([]sqlvalue.Row, error) {
			return []sqlvalue.Row{{record.Of("log"), record.Of("at"), record.Of("DATE")}, {record.Int(0), record.Of(sql)}, {}}, nil
		}
		sqladvice.Warnings(t.Context(), sqladvice.Statement{SQL: sql, Args: sqlvalue.Row{record.Of(sql)}}, read) // it must not panic
	})
}
