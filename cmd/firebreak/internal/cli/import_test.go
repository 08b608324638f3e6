package cli_test

import (
	"strings"
	"testing"
)

func TestImportPrintsItsCountsAndObeysItsFlags(t *testing.T) {
	n := startNode(t)
	for _, c := range []struct {
		command, text string
		code          int
		says          string // on standard output or standard error
		holds         string // the columns i, r and t afterwards
	}{
		{"csv --columns id,i,t --null NULL --null -", "a,-,NULL\n", 0, "types: 1 rows read, 1 rows written, 1 of them new or different, 0 refused, in ", "[null,null,null]"},
		{"csv --decimal ,", "id;r\na;1.250\n", 0, "", "[null,1250.0,null]"},
		{"csv --separator ; --columns id,t", "a;b,c\n", 0, "", `[null,null,"b,c"]`},
		{`csv --separator \t --literal-quotes`, "id\tt\na\t\"A\"\n", 0, "", `[null,null,"\"A\""]`},
		{"csv --decimal x", "id\na\n", 2, "want one of . ,", ""},
		{"csv", "id,i\na,1\na,2\nb,x\n", 1, "1 lines replaced an earlier one with the same key, 1 refused", "[2,null,null]"},
		{"csv --max-refused 0", "id,i\na,1\nb,x\n", 1, "types: line 3: refused: column i", ""},
		{"ndjson --dry-run", `{"id":"a"}`, 0, "1 rows read, nothing was written", ""},
		{"ndjson -o json", `{"id":"a","i":1}`, 0, `{"table":"types","rows":1,"written":1,"changed":1,"refused":0,"replaced":0}` + "\n", "[1,null,null]"},
	} {
		n.Exec("DELETE FROM types")
		got := n.run(c.text, words("import "+c.command+" - --table types")...)
		if holds := n.Rows("SELECT i, r, t FROM types"); got.code != c.code || !strings.Contains(got.out+got.err, c.says) || holds != c.holds {
			t.Errorf("%s: %v\nholds %s", c.command, got, holds)
		}
	}
}

func TestImportOfADatabaseTakesTheNamedTables(t *testing.T) {
	n := startNode(t)
	path := n.SQLiteFile("CREATE TABLE types (id); INSERT INTO types VALUES ('a'); CREATE TABLE nosuch (id)")
	for _, kind := range []string{"sqlite", "corrosion"} {
		if got := n.ok("", "import", kind, path, "--table", "types"); !strings.HasPrefix(got, "types: 1 rows read, 1 rows written") {
			t.Errorf("%s: %s", kind, got)
		}
	}
	if got := n.run("", "import", "corrosion", path); got.code != 2 || got.out != "" || !strings.Contains(got.err, "not replicated") {
		t.Error(got)
	}
}

func TestAnswersOfQueryCanBeImported(t *testing.T) {
	n := startNode(t)
	n.ok("", "exec", "INSERT INTO machines (id, app, port, doc) VALUES ('m1', '', 80, NULL), ('m2', 'web', NULL, '[1]')")
	const all = "SELECT id, app, port, doc FROM machines ORDER BY id"
	want := n.rows(all)
	answer := n.run("", "query", all, "-o", "ndjson").out
	n.ok("", "exec", "DELETE FROM machines")
	whole := strings.Replace(answer, `"complete":false`, `"complete":true`, 1) // a node that has just started reports an incomplete answer
	if got := n.run(whole, "import", "ndjson", "-", "--table", "machines"); got.code != 0 || n.rows(all) != want {
		t.Errorf("%v\nholds %s\nwant %s", got, n.rows(all), want)
	}
	part := strings.Replace(whole, `"complete":true`, `"complete":false`, 1)
	if got := n.run(part, "import", "ndjson", "-", "--table", "machines"); got.code != 1 || !strings.Contains(got.err, "is partial") {
		t.Errorf("a part of an answer: %v", got)
	}
}
