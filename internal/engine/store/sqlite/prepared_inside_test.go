package sqlite

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/sqlfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
)

func execInside(db *DB, t testing.TB, sql string, args ...any) ([]Affected, error) {
	s := dbfile.Statement{SQL: sql}
	for _, a := range args {
		s.Args = append(s.Args, record.Of(a))
	}
	out, _, err := db.Exec(t.Context(), Request{Statements: []dbfile.Statement{s}, LocalTables: true})
	return out, err
}

// keptOf tells what stays prepared, between transactions.
func keptOf(t *testing.T, db *DB) (kept map[string]*dbfile.UserStatement) {
	t.Helper()
	if err := db.writer.locked(func() error {
		kept = map[string]*dbfile.UserStatement{}
		maps.Copy(kept, db.writer.c.Users.Stmts)
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	return kept
}

const insertNote = "INSERT INTO notes (id, body) VALUES (?, ?) ON CONFLICT DO UPDATE SET body = excluded.body"

func TestStatementThatComesAgainIsPreparedOnce(t *testing.T) {
	db := openInside(t, Config{Durability: OS})
	if _, err := execInside(db, t, insertNote, "a", "1"); err != nil {
		t.Fatal(err)
	}
	first := keptOf(t, db)[insertNote]
	calm(t, db)
	if err := db.putRow(t, bigRow("w1", 1)); err != nil { // without triggers, so SQLite plans all anew
		t.Fatal(err)
	}
	if out, err := execInside(db, t, insertNote, "b", "2"); err != nil || out[0].Rows != 1 {
		t.Fatalf("%+v, %v", out, err)
	}
	if again := keptOf(t, db)[insertNote]; first == nil || again != first {
		t.Errorf("prepared as %p, and then as %p", first, again)
	}
}

// calm makes db as it is when no SQL has come for long.
func calm(t *testing.T, db *DB) {
	t.Helper()
	if err := db.writer.locked(func() error { db.writer.c.Calm = dbfile.CalmAfter; return nil }); err != nil {
		t.Fatal(err)
	}
}

// Triggers stay on through the writes of code that come between those of SQL,
// and tell nothing of them.
func TestTriggersGoOffOnlyWhenNoSQLComes(t *testing.T) {
	db := openInside(t, Config{})
	put := func(i int64) {
		t.Helper()
		row := store.Row{record.Of(fmt.Sprint("p", i)), record.Of("x"), record.Of(i)}
		if c, err := db.Update(t.Context(), func(x store.Tx) error { return x.Put("notes", row) }); err != nil || c.Records != 1 {
			t.Fatalf("%d records, %v", c.Records, err)
		}
	}
	quiet := func() (is bool) {
		if err := db.writer.locked(func() error { is = db.writer.c.Quiet; return nil }); err != nil {
			t.Fatal(err)
		}
		return is
	}
	for i := range int64(3) {
		if out, err := execInside(db, t, insertNote, "s", fmt.Sprint(i)); err != nil || out[0].Rows != 1 {
			t.Fatal(out, err)
		}
		if put(i); quiet() {
			t.Fatal("one write without SQL has turned the triggers off")
		}
	}
	calm(t, db)
	if put(100); !quiet() {
		t.Error("the triggers are on, and nobody needs them")
	}
	_, c, err := db.Exec(t.Context(), Request{Statements: []dbfile.Statement{{SQL: "UPDATE notes SET n = -1"}}})
	if err != nil || c.Records != 5 {
		t.Errorf("%d records, %v", c.Records, err)
	}
}

func TestFewSmallStatementsStayPrepared(t *testing.T) {
	db := openInside(t, Config{Durability: OS})
	for i := range dbfile.MaxPrepared + 10 {
		for _, sql := range []string{insertNote, fmt.Sprintf("UPDATE notes SET n = %d WHERE id = ?1 OR body = ?2", i)} {
			if _, err := execInside(db, t, sql, "a", "x"); err != nil {
				t.Fatal(err)
			}
		}
	}
	kept := keptOf(t, db)
	if len(kept) != dbfile.MaxPrepared || kept[insertNote] == nil {
		t.Errorf("%d statements stay prepared, the one used most: %t", len(kept), kept[insertNote] != nil)
	}
	if _, err := execInside(db, t, insertNote, "a", strings.Repeat("x", dbfile.MaxPreparedText)); err != nil {
		t.Fatal(err)
	}
	if keptOf(t, db)[insertNote] != nil {
		t.Error("the memory of large parameters stays with a statement")
	}
}

// What fails, or makes a table, is not kept.
func TestOnlyStatementsThatRanStayPrepared(t *testing.T) {
	db := openInside(t, Config{Durability: OS})
	for _, sql := range []string{
		"CREATE TABLE seen (k)", "INSERT INTO notes (id) VALUES (?)", "INSERT INTO machines (worker, id, app) VALUES ('w1', 'm', 'bad')", "UPDATE notes SET n = NULL",
	} {
		_, _ = execInside(db, t, sql)
	}
	if kept := keptOf(t, db); len(kept) != 1 || kept["UPDATE notes SET n = NULL"] == nil {
		t.Errorf("kept %v, want only the update of no rows", kept)
	}
}

// SQLite plans a statement anew under another schema by itself, and the guard
// sleeps then: what was allowed may read now what is the node's own.
func TestKeptStatementIsJudgedAnewUnderAnotherSchema(t *testing.T) {
	db := openInside(t, Config{Durability: OS})
	const sql = "INSERT INTO notes (id) SELECT x FROM seen_by WHERE true ON CONFLICT DO NOTHING"
	scriptLocked(t, db, "CREATE VIEW seen_by AS SELECT 'harmless' AS x")
	if _, err := execInside(db, t, sql); err != nil {
		t.Fatal(err)
	}
	if keptOf(t, db)[sql] == nil {
		t.Fatal("the statement is not kept: this shows nothing")
	}
	scriptLocked(t, db, "DROP VIEW seen_by; CREATE VIEW seen_by AS SELECT node AS x FROM _fb_local_identity")
	if _, err := execInside(db, t, sql); err == nil || !strings.Contains(err.Error(), "reading _fb_local_identity is not allowed") {
		t.Errorf("error %v", err)
	}
}

// A transaction that makes tables and is undone leaves the numbers of its
// schemas to the next one.
func TestKeptStatementsKnowNothingOfUndoneTables(t *testing.T) {
	db := openInside(t, Config{Durability: OS})
	const sql = "INSERT INTO seen VALUES (1)"
	undone := Request{LocalTables: true, Statements: []dbfile.Statement{{SQL: "CREATE TABLE seen (a)"}, {SQL: sql}, {SQL: "INSERT INTO nowhere VALUES (1)"}}}
	if _, _, err := db.Exec(t.Context(), undone); err == nil {
		t.Fatal("no error")
	}
	for _, c := range []struct{ sql, want string }{
		{sql, "no such table"},
		{"CREATE TABLE seen (a, b)", ""},
		{sql, "2 columns but 1 values"},
		{"DROP TABLE seen", ""},
		{sql, "no such table"},
		{"CREATE TABLE seen (a)", ""},
		{sql, ""},
		{sql, ""},
		{"DROP TABLE seen", ""},
		{sql, "no such table"},
	} {
		_, err := execInside(db, t, c.sql)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: error %v, want %q", c.sql, err, c.want)
		}
	}
}

// BenchmarkExec writes one row of a shared table by a statement that comes
// again, and by one that never did.
func BenchmarkExec(b *testing.B) {
	for _, again := range []bool{true, false} {
		b.Run(fmt.Sprintf("again=%t", again), func(b *testing.B) {
			tables, err := sqlfile.ParseSQL(testSchema)
			if err != nil {
				b.Fatal(err)
			}
			db, err := Open(b.Context(), Config{
				Path: b.TempDir() + "/node.db", Fleet: "test", Cluster: "region/iad", Node: "w1", Tables: tables, Durability: OS,
			})
			if err != nil {
				b.Fatal(err)
			}
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				sql := insertNote
				if !again {
					sql += fmt.Sprint(", n = ", i)
				}
				if _, err := execInside(db, b, sql, fmt.Sprint(i%1000), fmt.Sprint(i)); err != nil {
					b.Fatal(err)
				}
			}
			if err := db.Close(); err != nil {
				b.Fatal(err)
			}
		})
	}
}
