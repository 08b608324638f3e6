package fileimport_test

import (
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/file/csvfile"
	"github.com/firebreak-dev/firebreak/internal/ops/data/fileimport"
)

// For a JSON list, or an object that spans lines, the error contains a command
// that converts the file.
func TestImportTellsEveryRefusedRow(t *testing.T) {
	n := startTarget(t)
	big := strings.Repeat("x", 70<<10)
	for _, c := range []struct {
		kind, table, text string
		format            fileimport.Format
		written           int64
		refused           []string // expected error of each refused row
	}{
		{"csv", "strict", "id,n\n1,10\n2,ten\n\"3,4\n4,5\n", detected, 1, []string{"line 3: refused: ", "line 4: refused: bad CSV"}},
		{"csv", "machines", "\xef\xbb\xbfid,app,port\r\na,b,1\r\nb,c\r\n\"c\"d,e,2\r\nd,,\r\ne," + big + ",3\r\n", detected, 2,
			[]string{"line 3: refused: the row has 2 fields, want 3", "line 4: refused: bad CSV", "line 6: refused: "}},
		{"ndjson", "machines", `{"id":"a","port":9007199254740993}` + "\n\n" + `{"id":"b","colour":1}` + "\n" + `{"id":"c"` + "\n" + `[1]` + "\n" +
			`{"id":"d","id":"e"}` + "\n" + `{"id":"f","port":9223372036854775808}` + "\n" + `{"id":null}` + "\n" + `{"id":"\ud800"}` + "\n" + `{"id":"g"} x` + "\n" + `{"id":"h","doc":{"name":"N"}}`,
			detected, 2, []string{"line 3: refused: table machines has no column colour", "line 4: refused: bad JSON", "line 5: refused: is a list, not a JSON object",
				"line 6: refused: column id appears twice", "line 7: refused: column port", "line 8: refused: ", "line 9: refused: unpaired UTF-16 surrogate", "line 10: refused: bad JSON"}},
		{"ndjson", "mine", `{"worker":"w1","id":"1"}` + "\n" + `{"worker":"w2","id":"1"}` + "\n" + `{"worker":"w1","id":"2"}`, detected, 2, []string{"line 2: refused: "}},
		{"csv", "types", "a1,NULL,7\na2,x,\n", fileimport.Format{Options: csvfile.Options{Columns: []string{"id", "t", "i"}}, Null: []string{"NULL"}}, 2, nil},
	} {
		dry := n.dryRun().text(c.kind, c.table, c.text, c.format)
		got := n.text(c.kind, c.table, c.text, c.format)
		one := got.tables[c.table]
		code := 0
		if len(c.refused) > 0 {
			code = 1
		}
		if got.code != code || one.Written != c.written || int(one.Refused) != len(c.refused) || one.Rows != one.Written+one.Refused {
			t.Errorf("%s into %s: %v", c.kind, c.table, got)
		}
		for _, want := range c.refused {
			if !strings.Contains(got.err, c.table+": "+want) {
				t.Errorf("%s into %s: nothing says %q in %.2000s", c.kind, c.table, want, got.err)
			}
		}
		if d := dry.tables[c.table]; d.Written != 0 || d.Changed != 0 || d.Rows != one.Rows {
			t.Errorf("dry run: %v", dry)
		}
	}
	for sql, want := range map[string]string{
		"SELECT id, app, port, name FROM machines ORDER BY id": `["a","b",9007199254740993,null] ["d","",null,null] ["h","",null,"N"]`,
		"SELECT id, t, i FROM types ORDER BY id":               `["a1",null,7] ["a2","x",null]`,
		"SELECT count(*) FROM mine":                            `[2]`,
	} {
		if got := n.Rows(sql); !strings.Contains(got, want) {
			t.Errorf("%s:\n%s\nwant\n%s", sql, got, want)
		}
	}
}

func TestImportRefusesWhatDoesNotFitBeforeItWrites(t *testing.T) {
	n := startTarget(t)
	path := n.SQLiteFile("CREATE TABLE machines (id, color); INSERT INTO machines VALUES ('m', 1); CREATE TABLE nosuch (a); CREATE TABLE types (id); INSERT INTO types VALUES ('t');")
	got := n.sqlite(path)
	if got.code != 2 || !strings.Contains(got.err, "no column color") || !strings.Contains(got.err, "no table nosuch") || !strings.Contains(got.err, "nothing was written") {
		t.Error(got)
	}
	if got := n.Rows("SELECT (SELECT count(*) FROM types) + (SELECT count(*) FROM machines)"); !strings.Contains(got, "[0]") {
		t.Errorf("something was written: %s", got)
	}
	csv := n.File("a.csv", "id,name\nx,y\n")
	csvFile := func(path, table string) outcome {
		return n.file("csv", fileimport.File{Path: path, Table: table}, detected)
	}
	for i, got := range []outcome{
		n.sqlite("/none"), n.sqlite(t.TempDir()), n.sqlite(csv), n.sqlite(path, "none"), n.corrosion(path),
		csvFile(csv, ""), csvFile(csv, "nosuch"), csvFile(csv, "machines"), csvFile(n.File("e", ""), "machines"), csvFile("/none", "machines"),
	} {
		if got.code != 2 || len(got.tables) > 0 {
			t.Errorf("case %d: %v", i, got)
		}
	}
	many := strings.Repeat("x\n", 50)
	if got := n.maxRefused(10).text("ndjson", "machines", many, detected); got.code != 1 || strings.Count(got.err, ": refused: ") != 11 || !strings.Contains(got.err, "too many rows were refused") {
		t.Errorf("garbage: %v", got)
	}
}

// corrosionSQL creates a database with the layout of Corrosion's files: each
// replicated table has cr-sqlite's clock table, key table and triggers, and
// there are the internal tables of cr-sqlite and the Corrosion agent. The import
// reads only the names of these tables, so their columns are placeholders.
const corrosionSQL = `
PRAGMA journal_mode = WAL;
CREATE TABLE machines (id TEXT NOT NULL PRIMARY KEY, app TEXT NOT NULL DEFAULT '', port INTEGER, doc TEXT);
CREATE TABLE scratch (k TEXT PRIMARY KEY, v);
CREATE TABLE crsql_site_id (x);
CREATE TABLE crsql_db_versions (x);
CREATE TABLE crsql_master (x);
CREATE TABLE crsql_tracked_peers (x);
CREATE TABLE machines__crsql_clock (x);
CREATE TABLE machines__crsql_pks (x);
CREATE TABLE __corro_state (x);
CREATE TABLE __corro_schema (x);
CREATE TABLE __corro_bookkeeping (x);
CREATE TABLE __corro_bookkeeping_gaps (x);
CREATE TABLE __corro_buffered_changes (x);
CREATE TABLE __corro_members (x);
INSERT INTO machines VALUES ('m1', 'web', 80, NULL), ('m2', 'web', NULL, '{"name":"two"}');
INSERT INTO scratch VALUES ('k', 1);
INSERT INTO machines__crsql_pks VALUES (1);
INSERT INTO machines__crsql_clock VALUES (1);
CREATE TRIGGER machines__crsql_itrig AFTER INSERT ON machines BEGIN SELECT function_of_an_extension(); END;
`

func TestImportOfACorrosionDatabase(t *testing.T) {
	n := startTarget(t)
	// Like cr-sqlite's triggers, the trigger calls a function that we lack. So the
	// rows are inserted before it exists.
	path := n.SQLiteFile(corrosionSQL)
	got := n.corrosion(path)
	if c := got.tables; got.code != 0 || len(c) != 1 || c["machines"].Changed != 2 {
		t.Errorf("import: %v", got)
	}
	if !strings.Contains(got.err, "skipping table scratch, which is not replicated") {
		t.Errorf("a table that is left out is not named: %s", got.err)
	}
	if got := n.Rows("SELECT id, app, port, name FROM machines ORDER BY id"); !strings.Contains(got, `["m1","web",80,null]`) || !strings.Contains(got, `["m2","web",null,"two"]`) {
		t.Error(got)
	}
	if got := n.corrosion(path, "scratch"); got.code != 2 || !strings.Contains(got.err, "no table scratch") {
		t.Error(got)
	}
	// A backup for another version of Corrosion has no clock tables.
	path = n.SQLiteFile("CREATE TABLE machines (id TEXT NOT NULL PRIMARY KEY); CREATE TABLE __corro_state (x);")
	if got := n.corrosion(path); got.code != 2 || !strings.Contains(got.err, "'firebreak import sqlite' to import all tables") {
		t.Error(got)
	}
}

// From a copy of a node's database, only the users' tables are imported.
func TestMachinesAreNotImported(t *testing.T) {
	n := startTarget(t)
	copied := n.SQLiteFile("CREATE TABLE fleet_machines (worker TEXT, id TEXT, PRIMARY KEY (worker, id)); INSERT INTO fleet_machines VALUES ('w1', 'm1');" +
		"CREATE TABLE _litestream_seq (id INTEGER); CREATE TABLE types (id TEXT PRIMARY KEY, t TEXT); INSERT INTO types VALUES ('a', 'x')")
	if got := n.sqlite(copied); got.code != 0 || len(got.tables) != 1 || got.tables["types"].Written != 1 {
		t.Error(got)
	}
	if got := n.dryRun().text("csv", "fleet_machines", "worker,id,app\nw1,m1,web\n", detected); got.code != 2 || !strings.Contains(got.err, "machine publish") {
		t.Error(got)
	}
}
