package sqlite_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
)

func failsWith(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

func runLocal(t *testing.T, db *sqlite.DB, sql ...string) error {
	r := sqlite.Request{LocalTables: true}
	for _, s := range sql {
		r.Statements = append(r.Statements, sqlite.Statement{SQL: s})
	}
	_, _, err := db.Exec(t.Context(), r)
	return err
}

func TestAWordInDoubleQuotesIsAName(t *testing.T) {
	r := newRegion(t, "w1")
	r.load("w1", "CREATE TABLE flags (name TEXT NOT NULL PRIMARY KEY, status TEXT)")
	db := r.nodes["w1"]
	mustExec(t, db, "INSERT INTO flags VALUES ('a', 'keep'), ('b', 'drop')")
	const advice = `no such column: "stauts": a word in double quotes is a name: for the column, write "status"; for text, write 'stauts'`
	failsWith(t, runLocal(t, db, `DELETE FROM flags WHERE "stauts" <> 'keep'`), advice)
	_, err := db.Query(t.Context(), sqlite.Query{SQL: `SELECT "stauts" FROM flags`}, func([]string, store.Row) error { return nil })
	failsWith(t, err, advice)
	failsWith(t, runLocal(t, db, `DELETE FROM flags WHERE "status" <> "keep"`), `is a name: for text, write 'keep'`)
	failsWith(t, runLocal(t, db, `CREATE TABLE mine (status TEXT CHECK ("stauts" <> ''))`), `no such column: "stauts"`)
	mustExec(t, db, `DELETE FROM flags WHERE "status" <> 'keep'`)
	same(t, "rows", `[["a"]]`, fmt.Sprint(query(t, db, "SELECT name FROM flags")))
}

func TestSchemaFilesMayHaveTextInDoubleQuotes(t *testing.T) {
	files := func(more string) string {
		return `CREATE TABLE jobs (id TEXT NOT NULL PRIMARY KEY, state TEXT NOT NULL DEFAULT "new" CHECK (state IN ("new", "done")),
			doc TEXT, app TEXT AS (json_extract(doc, "$.app"))` + more + `);
			CREATE INDEX jobs_new ON jobs (json_extract(doc, "$.app")) WHERE state = "new";
			-- firebreak: local
			CREATE TABLE mine (state TEXT CHECK (state <> "bad"));`
	}
	r := newRegion(t, "w1", "w2")
	db := r.nodes["w1"]
	if err := runLocal(t, db, "CREATE TABLE other (a)"); err != nil { // that must leave no trace
		t.Fatal(err)
	}
	for i, more := range []string{"", ", n INTEGER", `, n INTEGER, big TEXT AS (state || "!")`, ""} {
		r.load("w1", files(more))
		mustExec(t, db, `INSERT INTO jobs (id, doc) VALUES (?, '{"app": "web"}')`, i)
	}
	failsWith(t, runLocal(t, db, "UPDATE jobs SET state = 'bad'"), "CHECK constraint failed")
	failsWith(t, runLocal(t, db, "INSERT INTO mine VALUES ('bad')"), "CHECK constraint failed")
	r.heal()
	for _, db := range r.nodes {
		same(t, "rows", `[[4]]`, fmt.Sprint(query(t, db, "SELECT count(*) FROM jobs WHERE state = 'new' AND app = 'web'")))
	}
}

func TestNoTextBecomesANumber(t *testing.T) {
	r := newRegion(t, "w1")
	r.load("w1", `CREATE TABLE t (id UUID NOT NULL PRIMARY KEY, twice TEXT AS (id || id), n INTEGER, s STRING, doc JSON);
		CREATE TABLE strict (id TEXT NOT NULL PRIMARY KEY, v ANY) STRICT`)
	db := r.nodes["w1"]
	reset := func() {
		mustExec(t, db, "DELETE FROM t")
		mustExec(t, db, "INSERT INTO t (id) VALUES ('a')")
		mustExec(t, db, "REPLACE INTO strict VALUES ('a', '0012')")
	}
	for _, sql := range []string{
		"INSERT INTO t VALUES (?, '1', NULL, NULL)",
		"INSERT OR IGNORE INTO main.t AS x (n, \"ID\") VALUES (1, 'b'), (2, lower(?)) RETURNING id; -- done",
		"REPLACE INTO t (id, s) VALUES ('a', ? /* why */)",
		"INSERT INTO t (id) VALUES ('c') UNION SELECT ?",
		"WITH w AS (SELECT ?, 1, 2, 3) INSERT INTO t SELECT * FROM w",
		"INSERT INTO t (id, s) SELECT 'a', ? FROM t JOIN t u ON u.id = t.id WHERE true ON CONFLICT DO NOTHING",
		"INSERT INTO t (id) VALUES ('a') ON CONFLICT (id) DO UPDATE SET n = n IS DISTINCT FROM 1, s = ? WHERE true ON CONFLICT DO NOTHING",
		"UPDATE t SET s=? WHERE id = 'a'",
		"UPDATE t SET (n, doc) = (1, ?) FROM strict WHERE t.id = 'a'",
		"UPDATE t SET (n, s) = (SELECT t.n, ?) RETURNING s",
		"UPDATE t SET (s) = (SELECT json_object('a', ?) ->> 'a')",
	} {
		reset()
		for _, text := range []string{"0012", "1e3", " 42 ", "1.0", "12345678901234567890123456789012"} {
			_, _, err := execute(db, t, sql, text)
			failsWith(t, err, "cannot store the text '"+text+"' in the ")
		}
		for _, text := range []string{"0x12", "12-ab", ""} {
			reset()
			mustExec(t, db, sql, text)
			if len(query(t, db, "SELECT 1 FROM t WHERE ? IN (id, s, doc)", text)) != 1 && !strings.Contains(sql, "DO NOTHING") {
				t.Errorf("%s has not stored %q", sql, text)
			}
		}
	}
	same(t, "STRICT", `[["0012"]]`, fmt.Sprint(query(t, db, "SELECT v FROM strict")))

	// The remedy stores the number, and the row stays usable. A number is one JSON document in both forms.
	mustExec(t, db, "DELETE FROM t")
	failsWith(t, runLocal(t, db, "INSERT INTO t (id) VALUES ('12')"), "the UUID column t.id, because SQLite would turn it into a number: "+
		"keep text in a column of type TEXT; if you mean the number, write CAST('12' AS NUMERIC)")
	mustExec(t, db, "INSERT INTO t (id, doc) VALUES (CAST('12' AS NUMERIC), '1.5')")
	mustExec(t, db, "UPDATE t SET n = '7', id = id, s = 'x' WHERE id = '12'")
	same(t, "rows", `[[12 7 "x" 1.5]]`, fmt.Sprint(query(t, db, "SELECT id, n, s, doc FROM t")))

	// A table that the same transaction has created again has its new types.
	failsWith(t, runLocal(t, db, "CREATE TABLE mine (a TEXT)", "INSERT INTO mine VALUES ('007')", "DROP TABLE mine",
		"CREATE TABLE mine (a STRING)", "INSERT INTO mine DEFAULT VALUES", "INSERT INTO mine VALUES ('007')"), "statement 6: cannot store")
}
