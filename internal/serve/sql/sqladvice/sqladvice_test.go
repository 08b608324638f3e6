package sqladvice_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqladvice"
)

const (
	table = `CREATE TABLE log (id TEXT PRIMARY KEY, since INTEGER, up BOOLEAN, at TIMESTAMP, unix TIMESTAMP, day DATE, note TEXT, ref UUID,
		made DATETIME DEFAULT CURRENT_TIMESTAMP, iso TIMESTAMP DEFAULT (strftime('%Y-%m-%dT%H:%M:%SZ', 'now')))`

	// All times of the row are 2026-12-20 10:00:00.
	row = `REPLACE INTO log VALUES ('a', 1797760800000, 1, '2026-12-20 10:00:00', 1797760800, '2026-12-20', '2026-12-20', 'f00d',
		'2026-12-20 10:00:00', '2026-12-20T10:00:00Z')`
)

type database struct {
	*sqlite.DB
	t testing.TB
}

func open(t testing.TB, review dbfile.Reviewer) database {
	db, err := sqlite.Open(t.Context(), sqlite.Config{
		Path: filepath.Join(t.TempDir(), "node.db"), Fleet: "test", Cluster: "region/iad", Node: "w1", Durability: sqlite.OS,
		Review: review, Limits: sqlite.Limits{Exec: 1 << 40, Time: 1 << 40},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	d := database{db, t}
	d.must(table)
	return d
}

func values(args []any) (out []record.Value) {
	for _, a := range args {
		out = append(out, record.Of(a))
	}
	return out
}

func (db database) write(sql string, args ...any) (rows int64, err error) {
	out, _, err := db.Exec(db.t.Context(), sqlite.Request{LocalTables: true, Statements: []sqlite.Statement{{SQL: sql, Args: values(args)}}})
	if err != nil {
		return 0, err
	}
	return out[0].Rows, nil
}

func (db database) must(sql string, args ...any) int64 {
	db.t.Helper()
	rows, err := db.write(sql, args...)
	if err != nil {
		db.t.Errorf("%s: %v", sql, err)
	}
	return rows
}

func (db database) read(sql string, args ...any) error {
	_, err := db.Query(db.t.Context(), sqlite.Query{SQL: sql, Args: values(args)}, func([]string, store.Row) error { return nil })
	return err
}

func isRefusal(err error) bool { return err != nil && strings.Contains(err.Error(), sqladvice.Refusal) }

// Each wrong condition deletes the row in plain SQLite, and its right spelling does not.
func TestAWrongWriteIsRefusedAndItsRemedyWorks(t *testing.T) {
	db := open(t, sqladvice.Review)
	plain := open(t, nil)
	for _, c := range []struct {
		condition string // with %s for each side
		wrong     [2]any // the sides
		right     [2]any // the message names those that differ
		args      []any
		reads     bool // a read is refused too
		example   bool // the message has an example in place of the right side
	}{
		{condition: "%s < %s", wrong: [2]any{"since", "datetime('2026-12-20', '-1 day')"}, right: [2]any{"since", "unixepoch(datetime('2026-12-20', '-1 day')) * 1000"}, reads: true},
		{condition: "%s < %s", wrong: [2]any{"since", "?"}, right: [2]any{"since", "unixepoch(?) * 1000"}, args: []any{"2026-01-31"}, reads: true},
		{condition: "%s > %s", wrong: [2]any{"'2026-01-31'", "log.since / 1000"}, right: [2]any{"unixepoch('2026-01-31')", "log.since / 1000"}, reads: true},
		{condition: "%s < (SELECT coalesce(NULL, %s))", wrong: [2]any{"since", "date('2026-01-31')"}, right: [2]any{"since", "unixepoch(date('2026-01-31')) * 1000"}, reads: true},
		{condition: "%s < %s", wrong: [2]any{"since / 1000", "strftime('%s', '2026-01-31')"}, right: [2]any{"since / 1000", "CAST(strftime('%s', '2026-01-31') AS NUMERIC)"}, reads: true},
		{condition: "%s < %s", wrong: [2]any{"since", "'1/1/2026'"}, right: [2]any{"CAST(since AS TEXT)", "'1/1/2026'"}, reads: true},
		{condition: "%s < %s", wrong: [2]any{"since", "?"}, right: [2]any{"CAST(since AS TEXT)", "?"}, args: []any{""}},
		{condition: "%s NOT IN (%s)", wrong: [2]any{"since", "'2026-12-20 10:00'"}, right: [2]any{"since", "unixepoch('2026-12-20 10:00') * 1000"}, reads: true},
		{condition: "%s < %s", wrong: [2]any{"at", "'2026-12-20T06:00:00Z'"}, right: [2]any{"julianday(at, 'auto')", "julianday('2026-12-20T06:00:00Z', 'auto')"}, reads: true},
		{condition: "%s < %s", wrong: [2]any{"unix", "datetime('2026-01-31')"}, right: [2]any{"julianday(unix, 'auto')", "julianday(datetime('2026-01-31'), 'auto')"}, reads: true},
		{condition: "%s > %s", wrong: [2]any{"at", "unixepoch('2027-01-31') - 60"}, right: [2]any{"julianday(at, 'auto')", "julianday(unixepoch('2027-01-31') - 60, 'auto')"}, reads: true},
		{condition: "%s < %s", wrong: [2]any{"made", "?"}, right: [2]any{"julianday(made, 'auto')", "julianday(?, 'auto')"}, args: []any{"2026-12-20T06:00:00Z"}},
		{condition: "%s > %s", wrong: [2]any{"iso", "datetime('2026-12-20 11:00')"}, right: [2]any{"julianday(iso, 'auto')", "julianday(datetime('2026-12-20 11:00'), 'auto')"}, reads: true},
		{condition: "%s < %s", wrong: [2]any{"day", "'2026-12-20 00:00:00'"}, right: [2]any{"julianday(day, 'auto')", "julianday('2026-12-20 00:00:00', 'auto')"}, reads: true},
		{condition: "%s > %s", wrong: [2]any{"day", "2029-01-01"}, right: [2]any{"day", "'2029-01-01'"}, reads: true, example: true},
		{condition: "%s > %s", wrong: [2]any{"day", "20261221"}, right: [2]any{"CAST(day AS NUMERIC)", "20261221"}, reads: true},
		{condition: "%s > %s", wrong: [2]any{"at", "?"}, right: [2]any{"CAST(at AS NUMERIC)", "?"}, args: []any{20261221}},
		{condition: "%s > %s", wrong: [2]any{"made", "2470000.5"}, right: [2]any{"julianday(made, 'auto')", "julianday(2470000.5, 'auto')"}, reads: true},
		{condition: "%s < %s", wrong: [2]any{"since", "date('2026-01-31') || ' 00:00'"}, right: [2]any{"since", "unixepoch(date('2026-01-31') || ' 00:00') * 1000"}, reads: true},
		{condition: "NOT %s = %s", wrong: [2]any{"strftime('%Y', at)", "2026"}, right: [2]any{"CAST(strftime('%Y', at) AS NUMERIC)", "2026"}, reads: true},
		{condition: "%s <> %s", wrong: [2]any{"ref", "CAST('f00d' AS UUID)"}, right: [2]any{"ref", "CAST('f00d' AS TEXT)"}, reads: true},
	} {
		wrong := fmt.Sprintf(c.condition, c.wrong[:]...)
		right := fmt.Sprintf(c.condition, c.right[:]...)
		plain.must(row)
		if plain.must("DELETE FROM log WHERE "+wrong, c.args...) != 1 {
			t.Errorf("%s is not wrong in plain SQLite", wrong)
		}
		db.must("DELETE FROM log")
		_, whileEmpty := db.write("DELETE FROM log WHERE "+wrong, c.args...)
		db.must(row)
		_, err := db.write("DELETE FROM log WHERE "+wrong, c.args...)
		if !isRefusal(err) || fmt.Sprint(whileEmpty) != err.Error() {
			t.Errorf("%s: %v; without rows: %v", wrong, err, whileEmpty)
			continue
		}
		for i, side := range c.right {
			if side != c.wrong[i] && !c.example && !strings.Contains(err.Error(), strings.TrimPrefix(strings.TrimSuffix(side.(string), ")"), "CAST('f00d' ")) {
				t.Errorf("%s: want %s in: %v", wrong, side, err)
			}
		}
		if db.must("DELETE FROM log WHERE "+right, c.args...) != 0 {
			t.Errorf("%s deletes the row", right)
		}
		if err := db.read("SELECT id FROM log WHERE "+wrong, c.args...); isRefusal(err) != c.reads {
			t.Errorf("a read with %s: %v", wrong, err)
		}
	}
}

func TestNoCastIsOfferedThatTheDeclaredFormatRulesOut(t *testing.T) {
	_, err := open(t, sqladvice.Review).write("DELETE FROM log WHERE made > unixepoch()")
	if !isRefusal(err) || strings.Contains(err.Error(), "CAST") {
		t.Error(err)
	}
}

func TestEveryFormOfAWriteIsReviewed(t *testing.T) {
	db := open(t, sqladvice.Review)
	for _, sql := range []string{
		"UPDATE log SET note = 'old' WHERE since < date('now')",
		"UPDATE log SET up = since > CURRENT_TIMESTAMP",
		"INSERT INTO log (id) SELECT id || 'x' FROM log l WHERE l.since BETWEEN '2026-01-01' AND '2026-02-01'",
		"INSERT INTO log (id) VALUES ('a') ON CONFLICT DO UPDATE SET note = '' WHERE excluded.since > datetime('now')",
		"DELETE FROM log WHERE id IN (SELECT id FROM log GROUP BY id HAVING max(since) < CURRENT_DATE)",
		"WITH c(t) AS (SELECT datetime('now')) DELETE FROM log WHERE since < (SELECT t FROM c)",
		"/* old */ DELETE FROM \"log\" WHERE (`since`, id) < ('2026-01-01', 'a');",
		"CREATE TABLE old AS SELECT * FROM log WHERE since < date('now')",
		"DELETE FROM log WHERE up <> 'true'",
		"DELETE FROM log WHERE at < 'yesterday'",
		"DELETE FROM log WHERE datetime(at) > 1797760801",
	} {
		if _, err := db.write(sql); !isRefusal(err) {
			t.Errorf("%s: %v", sql, err)
		}
	}
	if _, err := db.write("DELETE FROM log WHERE datetime(at) > ?", 1797760801); !isRefusal(err) {
		t.Error(err)
	}
}

func TestAPreparedStatementIsReviewedWithEachRunsValues(t *testing.T) {
	db := open(t, sqladvice.Review)
	for _, arg := range []any{5, "2026-01-31", "5", nil, "2026-01-31"} {
		_, _, err := db.Exec(t.Context(), sqlite.Request{Statements: []sqlite.Statement{{
			SQL: "DELETE FROM log WHERE id = :id AND since < :t", Named: map[string]record.Value{":id": record.Of("a"), ":t": record.Of(arg)},
		}}})
		if isRefusal(err) != (arg == "2026-01-31") {
			t.Errorf("%v: %v", arg, err)
		}
	}
}

func TestOrdinaryStatementsRun(t *testing.T) {
	db := open(t, sqladvice.Review)
	for _, condition := range []string{
		"made < datetime('now', '-1 day') AND made >= '2026-12-20' AND made < '2026-12-20 11:00' AND at = '2026-12-20 10:00:00'",
		"iso BETWEEN '2026-12-20T06:00:00Z' AND '2026-12-20T23:00:00.5Z' AND iso > '2026-12-20T06:00' AND iso > date('now')",
		"day = CURRENT_DATE AND day > datetime('now', '-7 days') AND day IN ('2026-12-20', '') AND date(at) = '2026-12-20'",
		"since > 1790000000000 AND since > '5' AND since = 'none' AND since <> '' AND at > 0 AND since < strftime('%s', 'now')",
		"note > '2026-12-20T06:00:00Z' AND id > 'm' AND ref > 'abc' AND datetime(since / 1000, 'unixepoch') > datetime('now')",
		"strftime('%Y-%m', at) >= '2026-12' AND CASE WHEN since THEN note END > 'a' AND '{}' ->> 'at' > '2026-01-01'",
		"datetime(at) < datetime('now') AND unixepoch(at) < unixepoch() - 60 AND at < made AND CURRENT_TIMESTAMP > '2026-01-01'",
		"at < CAST(datetime('now') AS TEXT) AND unix < CAST(unixepoch() AS NUMERIC)",
		"id IN (SELECT id FROM (SELECT id, datetime(since / 1000, 'unixepoch') AS since FROM log) WHERE since > datetime('now'))",
	} {
		db.must("DELETE FROM log WHERE " + condition)
		if err := db.read("SELECT id FROM log WHERE " + condition); err != nil {
			t.Errorf("%s: %v", condition, err)
		}
	}
	db.must("UPDATE log SET at = '2026-12-20T06:00:00Z', since = date('now') WHERE id = 'a'")
	if err := db.read("SELECT id FROM log WHERE at > date('now') AND at < ?1 AND made > ?1 AND since <> 'none' AND since < ''", "2026-12-20T06:00:00Z"); err != nil {
		t.Error(err)
	}
}

func FuzzReview(f *testing.F) {
	f.Add(`SELECT id FROM log WHERE (at, "x") > (?, '2026-01-01') OR CASE at WHEN date() THEN 1 END NOT BETWEEN 'a' AND 1790000000;`)
	f.Add(`UPDATE log SET at = nullif(at, '2026-01-01') WHERE > 'a' AND IN (strftime()) AND at < iif() AND CAST AND "`)
	f.Fuzz(func(_ *testing.T, sql string) {
		if check := sqladvice.Review(sql, map[string][]dbfile.Column{"log": {{Name: "at", Type: "DATE", Default: sql}}}); check != nil {
			_ = check([]record.Value{record.Of(sql)}) // it must not panic
		}
	})
}

// BenchmarkReview updates one row by a statement that comes again, and by one that never did.
func BenchmarkReview(b *testing.B) {
	for name, review := range map[string]dbfile.Reviewer{"off": nil, "on": sqladvice.Review} {
		for _, again := range []bool{true, false} {
			b.Run(fmt.Sprintf("review=%s/again=%t", name, again), func(b *testing.B) {
				db := open(b, review)
				db.must(row)
				for i := 0; b.Loop(); i++ {
					sql := "UPDATE log SET since = ?1 WHERE id = 'a' AND since <> ?1"
					if !again {
						sql += fmt.Sprint(" -- ", i)
					}
					db.must(sql, i)
				}
			})
		}
	}
}
