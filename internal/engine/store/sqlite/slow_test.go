package sqlite_test

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
)

// repeated returns an expression for a text of n times one character.
func repeated(n int, c string) string { return fmt.Sprintf("printf('%%.*c', %d, '%s')", n, c) }

func queryErr(t *testing.T, db *sqlite.DB, sql string) error {
	_, err := db.Query(t.Context(), sqlite.Query{SQL: sql}, func([]string, store.Row) error { return nil })
	return err
}

func TestOneCallOfAFunctionCannotHoldTheWriteLock(t *testing.T) {
	db := openAt(t, filepath.Join(t.TempDir(), "node.db"), sqlite.Config{})
	long := repeated(8_000_000, "a")
	half := repeated(4_000_000, "a") + " || 'b'"
	set := repeated(500_000, "b") + " || 'a'"
	const keys = "(SELECT json_group_object(value, 1) FROM generate_series(1, 200000))"
	for _, call := range []string{
		"instr(" + long + ", " + half + ")",
		"instr(zeroblob(8000000), CAST(zeroblob(4000000) || 'b' AS BLOB))",
		"replace(" + long + ", " + half + ", '')",
		long + " LIKE '%' || " + repeated(990, "a") + " || 'b'",
		long + " LIKE '%' || " + repeated(990, "a") + ` || 'b' ESCAPE '\'`,
		long + " GLOB '*' || " + repeated(990, "a") + " || 'b'",
		"trim(" + long + ", " + set + ")",
		"ltrim(" + long + ", " + set + ")",
		"rtrim(" + long + ", " + set + ")",
		"unhex(" + repeated(8_000_000, "x") + ", " + set + " || 'x')",
		"json_patch('{}', " + keys + ")",
		"jsonb_patch('{}', " + keys + ")",
		"json_extract(" + keys + strings.Repeat(", '$.x'", 900) + ")",
	} {
		_, _, err := execute(db, t, "INSERT INTO scratch (v) VALUES ("+call+")")
		for _, err := range []error{err, queryErr(t, db, "SELECT "+call)} {
			if err == nil || !strings.Contains(err.Error(), "() would take too long") {
				t.Errorf("%.80s: %v", call, err)
			}
		}
	}
	mustExec(t, db, "INSERT INTO scratch (v) VALUES (instr("+long+", 'needle') + ("+long+" LIKE '%needle%') + length(trim("+long+", ' ,')))")
	put(t, db, machine("w1", "m", "web"))
}

func TestACheckCannotHoldTheWriteLock(t *testing.T) {
	check := "instr(printf('%.*c', 2 * n, 'a'), printf('%.*c', n, 'a') || 'b') = 0"
	db := openAt(t, filepath.Join(t.TempDir(), "node.db"), sqlite.Config{Tables: parse(t, "CREATE TABLE t (n INTEGER NOT NULL PRIMARY KEY CHECK ("+check+"))")})
	mustExec(t, db, "INSERT INTO t VALUES (10)")
	if _, _, err := execute(db, t, "INSERT INTO t VALUES (4000000)"); err == nil || !strings.Contains(err.Error(), "instr() would take too long") {
		t.Error(err)
	}
}

// Without a loop, SQLite itself would notice the interrupt only after all calls, which take minutes.
func TestTheTimeLimitHoldsBetweenTheCallsOfOneExpression(t *testing.T) {
	db := openAt(t, filepath.Join(t.TempDir(), "node.db"), sqlite.Config{Limits: sqlite.Limits{Exec: 100 * time.Millisecond, Time: 100 * time.Millisecond}})
	calls := "CASE" + strings.Repeat(" WHEN length(randomblob(16000000)) = 0 THEN 1", 10_000) + " END"
	_, _, err := execute(db, t, "INSERT INTO scratch (v) VALUES ("+calls+")")
	for _, err := range []error{err, queryErr(t, db, "SELECT "+calls)} {
		if l, ok := errors.AsType[*sqlite.LimitError](err); !ok || l.What != "time" {
			t.Error(err)
		}
	}
	put(t, db, machine("w1", "m", "web"))
}

func TestGlobStillUsesAnIndex(t *testing.T) {
	db := openAt(t, filepath.Join(t.TempDir(), "node.db"), sqlite.Config{})
	if plan := fmt.Sprint(query(t, db, "EXPLAIN QUERY PLAN SELECT * FROM notes WHERE id GLOB 'a*'")); !strings.Contains(plan, "SEARCH") {
		t.Error(plan)
	}
}

func TestAStatementThatDoesNotEndIsReported(t *testing.T) {
	t.Parallel()
	var log logged
	db := openAt(t, filepath.Join(t.TempDir(), "node.db"), sqlite.Config{Logger: log.logger(), Limits: sqlite.Limits{Exec: time.Second}})
	tx, err := db.Transaction(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	_ = tx.Query(t.Context(), sqlite.Statement{SQL: "SELECT 1"}, func([]string, store.Row) error {
		until(t, "the store says that it cannot write", func() bool {
			return errors.Is(db.WriteError(), sqlite.ErrOverdue) && strings.Contains(log.String(), "holds the write lock")
		})
		return errors.New("it has ended")
	})
	if err := db.WriteError(); err != nil {
		t.Errorf("after its end: %v", err)
	}
}

func TestTheMemoryOfEveryStatementIsBounded(t *testing.T) {
	db := openAt(t, filepath.Join(t.TempDir(), "node.db"), sqlite.Config{})
	many := "max(" + strings.Repeat("randomblob(16000000), ", 20) + "1)"
	write := "INSERT INTO scratch (v) VALUES (" + many + ")"
	_, _, ofExec := execute(db, t, write)
	tx, err := db.Transaction(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	_, ofTransaction := tx.Exec(t.Context(), sqlite.Statement{SQL: write})
	tx.Rollback()
	for _, err := range []error{ofExec, ofTransaction, queryErr(t, db, "SELECT "+many)} {
		if l, ok := errors.AsType[*sqlite.LimitError](err); !ok || l.What != "memory" {
			t.Error(err)
		}
	}
	wide := "SELECT v" + strings.Repeat(", v", 20) + " FROM (SELECT " + repeated(8_000_000, "a") + " AS v)"
	if _, err := db.Query(t.Context(), sqlite.Query{SQL: "SELECT ?1" + strings.Repeat(", ?1", 20), Args: query(t, db, "SELECT "+repeated(8_000_000, "a"))[0]},
		func([]string, store.Row) error { return nil }); err == nil || !strings.Contains(err.Error(), "a row of the result is over the limit") {
		t.Errorf("a row of one value in many columns: %v", err)
	}
	if err := queryErr(t, db, wide); err == nil || !strings.Contains(err.Error(), "over the limit") {
		t.Errorf("a wide row: %v", err)
	}
	mustExec(t, db, "INSERT INTO scratch (v) VALUES (randomblob(16000000))")
	query(t, db, "SELECT v FROM scratch")
	query(t, db, "SELECT json_group_array(value) FROM generate_series(1, 2000000)") // 15 MB
	put(t, db, machine("w1", "m", "web"))
}

func TestAQueryThatOnlyWaitedSaysSo(t *testing.T) {
	db := openAt(t, filepath.Join(t.TempDir(), "node.db"), sqlite.Config{Limits: sqlite.Limits{Readers: 1}})
	_, err := db.Query(t.Context(), sqlite.Query{SQL: "SELECT 1"}, func([]string, store.Row) error {
		_, err := db.Query(t.Context(), sqlite.Query{SQL: "SELECT 2", Timeout: 200 * time.Millisecond}, nil)
		return err
	})
	if !errors.Is(err, sqlite.ErrWaited) {
		t.Error(err)
	}
}
