package cli_test

import (
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
)

// The version `3.20` and the commit `5104e17` are texts, although a number can
// be read from them.
func TestArgumentsAreStoredAsTyped(t *testing.T) {
	n := startNode(t)
	for _, arg := range []string{"3.20", "5104e17", "007", "+5", "1e3", "-0", "0x10", "1_000", " 5", "inf", "1.", "99999999999999999999"} {
		if got := run(t, "", "exec", "--socket", n.Socket, "--", "INSERT INTO types (id, t) VALUES ('x', ?) ON CONFLICT DO UPDATE SET t = excluded.t", arg); got.code != 0 {
			t.Errorf("%q: %v", arg, got)
		}
		if got := n.run("", "query", "SELECT typeof(t), t FROM types WHERE t = ?", "--arg="+arg, "-o", "ndjson"); !strings.Contains(got.out, `["text","`+arg+`"]`) {
			t.Errorf("%q is stored as %s", arg, got.out)
		}
	}
	n.ok("", "exec", "INSERT INTO types VALUES ('n', ?, ?, NULL, NULL)", "080", "3.20")
	if got := n.rows("SELECT i, r FROM types WHERE id = 'n'"); !strings.Contains(got, "[80,3.2]") {
		t.Errorf("columns of numbers hold %s", got)
	}
	if got := n.run("", "exec", "UPDATE types SET t = ?", `"hi" she said`); got.code != 2 || !strings.Contains(got.err, `'"\"hi\" she said"'`) {
		t.Errorf("a text that begins with a quote: %v", got)
	}
	if got := n.ok("", "exec", "UPDATE types SET t = 'dear' WHERE r * 2 > CAST(? AS REAL)", "3.50", "-o", "json"); !strings.Contains(got, `"rows_affected":1`) {
		t.Errorf("a calculation as the help says: %s", got)
	}
}

func TestSQLMayBeginWithAComment(t *testing.T) {
	n := startNode(t)
	sql := "--remove old ones\nDELETE FROM machines WHERE port = 0"
	for _, command := range []string{"exec", "query", "sql"} {
		if got := n.run("", command, sql); got.code != 2 || !strings.Contains(got.err, "-- before SQL") || !strings.Contains(got.err, "firebreak "+command) {
			t.Errorf("%s: %v", command, got)
		}
	}
	if got := run(t, "", "exec", "--socket", n.Socket, "--", sql); got.code != 0 {
		t.Errorf("as the message says: %v", got)
	}
	for _, args := range [][]string{{"exec", "--scoket", "x", "SELECT 1"}, {"query", "SELECT 1", "-x"}, {"sql", "-x"}} {
		if got := n.run("", args...); got.code != 2 || strings.Contains(got.err, "comment") {
			t.Errorf("a mistyped flag: %v", got)
		}
	}
}

func TestShellPrintsInEveryModeFromTheStart(t *testing.T) {
	n := startNode(t)
	for mode, want := range map[string]string{
		"table": "a  b\n1  x,y\n", "csv": "a,b\n1,\"x,y\"\n", "line": "a = 1\nb = x,y\n",
		"json": `{"columns":["a","b"],"rows":[[1,"x,y"]]}` + "\n", "ndjson": `{"columns":["a","b"]}` + "\n" + `{"row":[1,"x,y"]}` + "\n",
	} {
		if got := n.ok("", "sql", "-o", mode, "SELECT 1 AS a, 'x,y' AS b"); got != want {
			t.Errorf("%s: %q, want %q", mode, got, want)
		}
	}
	if got := n.run("", "sql", "-o", "xml", "SELECT 1"); got.code != 2 || !strings.Contains(got.err, "table, csv, json, line, ndjson") {
		t.Error(got)
	}
}

func TestListsOfMachinesAreReadOrRefusedWithTheWay(t *testing.T) {
	f := newFleet(t)
	r := &fakeRegion{}
	addr := f.ServeRegion(r)
	for text, want := range map[string]string{
		`{"id":"db-1","app":"db","image":"db:\udc9f"}`:                       "line 1: unpaired UTF-16 surrogate",
		`{"id":"db-\ud83c","app":"db"}`:                                      "line 1: unpaired UTF-16 surrogate",
		"{\n  \"id\": \"db-1\",\n  \"app\": \"db\"\n}\n":                     "line 1: bad JSON: the object does not end on its line (jq -c .",
		`[{"id":"db-1","app":"db"},` + "\n" + `{"id":"db-2","app":"db"}]`:    "line 1: is a list, not a JSON object: write one object per line (jq -c '.[]')",
		`{"id":"db-1","app":"db","services":[{"name":"sql","port":"5432"}]}`: "port: want a number, not a string",
		`{"id":"db-1","app":"db","state":"Running"}`:                         `unknown state "Running": want one of starting, started, stopping`,
		`{"id":"db-1","app":"db","addresses":"10.0.0.1"}`:                    "addresses: want a list",
		`{"id":"db-1","app":"db","services":[{"port":5432.5}]}`:              "port: want an integer within range, not 5432.5",
		`{"id":7,"app":"db"}`:                                                "id: want a string",
		"{\"id\":\"db-1\",\"app\":\"db\",\"image\":\"caf\xe9\"}":             "iconv -f ENCODING",
		"PK\x03\x04\x14\x00xl/workbook.xml":                                  "line 1 is not UTF-8 text",
	} {
		got := run(t, text, words("machine publish -f - --node "+addr, f.as(identity.Operator)...)...)
		if got.code != 2 || !strings.Contains(got.err, want) || r.published != nil {
			t.Errorf("%.50q: %v, want %q", text, got, want)
		}
	}
	wide, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(`{"id":"db-1","app":"db","image":"café \ud83d\udd25"}` + "\r\n")
	if err != nil {
		t.Fatal(err)
	}
	got := run(t, wide, words("machine publish -f - --node "+addr, f.as(identity.Operator)...)...)
	if m := r.published.GetMachines(); got.code != 0 || len(m) != 1 || m[0].GetImage() != "café \U0001F525" {
		t.Errorf("UTF-16: %v, %v", got, m)
	}
	got = run(t, "\ufeff{\"id\":\"a\",\"app\":\"db\"}\n\ufeff{\"id\":\"b\",\"app\":\"db\"}\n", words("machine publish -f - --node "+addr, f.as(identity.Operator)...)...)
	if m := r.published.GetMachines(); got.code != 0 || len(m) != 2 {
		t.Errorf("files that were joined: %v, %v", got, m)
	}
}

func TestScriptInAnotherEncodingIsRefusedWithItsLine(t *testing.T) {
	n := startNode(t)
	script := "INSERT INTO types (id) VALUES ('a');\nINSERT INTO types (id) VALUES ('caf\xe9');\n"
	if got := n.run("", "exec", script); got.code != 2 || !strings.Contains(got.err, "not UTF-8") {
		t.Errorf("an argument: %v", got)
	}
	for _, args := range [][]string{{"sql"}, {"exec", "-f", "-"}} {
		if got := n.run(script, args...); got.code == 0 || !strings.Contains(got.err, "line 2 is not UTF-8") || !strings.Contains(got.err, "iconv") {
			t.Errorf("%v: %v", args, got)
		}
	}
}
