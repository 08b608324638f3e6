package cli_test

import (
	"strings"
	"testing"
)

// Each file is imported into types (id TEXT, i INTEGER, r REAL, t TEXT, b BLOB).
func TestFieldsBecomeWhatTheirColumnsSay(t *testing.T) {
	n := startNode(t)
	for name, c := range map[string]struct {
		text  string
		flags string
		rows  string // as JSON, after the id
		note  string // expected note on standard error
	}{
		"truth values":            {"id,i,r,t\na,True,1.5,True\nb,FALSE,,ok\n", "", `1,1.5,"True" 0,null,"ok"`, ""},
		"PostgreSQL":              {"a\tt\t\\N\tx\nb\tf\t1.5\t\\N\n", "--columns id,i,r,t", `1,null,"x" 0,1.5,null`, ""},
		"truth in German, French": {"id;i;r;t\na;WAHR;faux;WAHR\nb;FALSCH;VRAI;\nc;;-;\n", "--null -", `1,0.0,"WAHR" 0,1.0,"" null,null,""`, ""},
		"points in fractions":     {"id,i,r\na,4,1.250\n", "", `4,1.25,null`, ""},
		"points in thousands":     {"id,i,r\na,1.200,\"12,5\"\n", "", `1200,12.5,null`, "decimal comma"},
		"Spanish Excel":           {"\ufeffid;i;r;t\r\na;4;12,5;x\r\nb;1.200;1.204,75;\r\n", "", `4,12.5,"x" 1200,1204.75,null`, "decimal comma: 12,5 (line 2, column r)"},
		"groups of thousands":     {"id,i,r\na,\"1,200\",\"1,204.75\"\nb,1'200,1 204.5\n", "", `1200,1204.75,null 1200,1204.5,null`, ""},
		"a mark that is given":    {"id;i;r\na;1.200;1.250\n", "--decimal ,", `1200,1250.0,null`, ""},
		"tabs, decimal commas":    {"a\t12,5\nb\t3,25\n", "--columns id,r", `null,12.5,null null,3.25,null`, "decimal comma"},
		"Excel's own line":        {"sep=;\r\nid;i;t\r\na;4;x,y\r\n", "", `4,null,"x,y"`, ""},
		"emptied columns":         {"id,i,t,,\r\na,4,ok,,\r\n,,,,\r\n\r\nb,5,,,\r\n", "", `4,null,"ok" 5,null,null`, ""},
		"spaces around names":     {"id , i ,t \na,4,ok\n", "", `4,null,"ok"`, ""},
		"nothing and empty text":  {"id,i,t\na,4,\nb,\"\",\"\"\n", "", `4,null,null null,null,""`, ""},
		"NULL is a word":          {"id,i,t\na,NULL,NULL\nb,-,\"NULL\"\n", "--null NULL --null -", `null,null,null null,null,"NULL"`, ""},
		"quotes of sqlite3 -tabs": {"id\ti\tt\na\t4\t\"see b\nb\t5\tfits 3.5\"\n", "", `4,null,"\"see b" 5,null,"fits 3.5\""`, "quotes are kept"},
		"quotes of Excel, tabs":   {"id\ti\tt\na\t4\t\"red, large\"\nb\t5\t\"two\nlines\"\n", "", `4,null,"red, large" 5,null,"two\nlines"`, "over several lines"},
		"a PostgreSQL COPY":       {"id\ti\tt\na\t\\N\tC:\\\\temp\nb\t5\ttwo\\nlines\\\\n\n", "", `null,null,"C:\\temp" 5,null,"two\nlines\\n"`, "2 texts have escapes as PostgreSQL and MySQL write them, the first in line 2, column t"},
		"backslashes":             {"id\ti\tt\na\t5\tC:\\new\n", "", `5,null,"C:\\new"`, "1 texts keep their backslashes"},
		"paths of Windows":        {"id\ti\tt\na\t\\N\tC:\\new\nb\t5\tC:\\Users\n", "", `null,null,"C:\\new" 5,null,"C:\\Users"`, ""},
		"NULL without --null":     {"id,i,t\na,4,None\nb,5,NULL\n", "", `4,null,"None" 5,null,"NULL"`, "2 texts are None or the like, the first in line 2, column t: with --null None it is no value"},
		"large numbers":           {"id,i,r,t\na,1e+05,1.23457E+11,\"1.23457E+11\"\n", "", `100000,1.23457e+11,"1.23457E+11"`, ""},
		"spaces around a key":     {"id,i\na ,4\n", "", `4,null,null`, "keep the spaces around them, the first in line 2, column id"},
	} {
		n.ok("", "exec", "DELETE FROM types")
		got := n.run(c.text, append([]string{"import", "csv", "-", "--table", "types"}, strings.Fields(c.flags)...)...)
		rows := n.rows("SELECT i, r, t FROM types ORDER BY id")
		rows = strings.NewReplacer("\n", " ", `{"row":[`, "", "]}", "").Replace(rows[strings.Index(rows, "\n")+1:])
		if got.code != 0 || strings.TrimSpace(rows) != c.rows || !strings.Contains(got.err, c.note) || c.note == "" && got.err != "" {
			t.Errorf("%s: %v\nholds %s\nwant  %s", name, got, rows, c.rows)
		}
	}
}

// `1.200` may be 1200 or 1.2, and `12,5` may be one number or two fields. Such
// a file is refused with line and column.
func TestFilesThatCanBeReadInTwoWaysAreRefusedBeforeAnythingIsWritten(t *testing.T) {
	n := startNode(t)
	for name, c := range map[string]struct{ text, flags, want, remedy string }{
		"1.200":               {"id;i\na;4\nb;1.200\n", "", "1.200 (line 3, column i)", "--decimal ."},
		"1.200, with commas":  {"id,r,i\na,1.250,4\nb,1.250,1.200\n", "", "1.200 (line 3, column i) may be 1200 or 1.200: say --decimal , for the first, --decimal . for the second", "--decimal ,"},
		"both marks":          {"id;r\na;1,5\nb;2.5\n", "", "2.5 (line 3, column r) has a decimal point, 1,5 (line 2, column r) a decimal comma", "--decimal"},
		"quotes around a tab": {"id\tt\na\t\"A\"\n", "", `line 2: the quotes of "\"A\""`, "--literal-quotes"},
		"two separators":      {"a;b,c\nd;e,f\n", "--columns id,t", "may separate", "--separator ;"},
		"a title":             {"Stock;;\n19.12.2026;;\nid;i;t\na;4;ok\n", "", "line 1 does not name the columns, line 3 does", ""},
		"no names":            {"a,4,ok\n", "", "line 1 does not name the columns", "--columns id,i,t"},
		"names twice":         {"id,i\na,4\n", "--columns id,i", "leave out --columns", ""},
		"a spreadsheet":       {"PK\x03\x04 mimetypeapplication/vnd.oasis.opendocument.spreadsheet", "", "OpenDocument spreadsheet", ""},
		"cut off":             {"\xff\xfei\x00d\x00,\x00t\x00\n\x00a\x00,\x00b", "", "damaged UTF-16 in line 2", ""},
	} {
		args := append([]string{"import", "csv", "-", "--table", "types"}, strings.Fields(c.flags)...)
		if got := n.run(c.text, args...); got.code != 2 || !strings.Contains(got.err, c.want) || !strings.Contains(got.err, strings.Fields(c.remedy + " x")[0]) && c.remedy != "" {
			t.Errorf("%s: %v", name, got)
		}
		if got := n.rows("SELECT count(*) FROM types"); !strings.Contains(got, "[0]") {
			t.Errorf("%s: something was written", name)
		}
		if c.remedy != "" && c.remedy != "--decimal" {
			if got := n.run(c.text, append(args, strings.Fields(c.remedy)...)...); got.code != 0 {
				t.Errorf("%s, %s: %v", name, c.remedy, got)
			}
			n.ok("", "exec", "DELETE FROM types")
		}
	}
}

func TestRowsThatDoNotFitAreToldBeforeTheOthersAreWritten(t *testing.T) {
	n := startNode(t)
	text := "id,i,r,t\n,pcs,EUR,\na,#N/A,12.5 €,ok\nb,4,-,\nc,5,1.5,ok\nc,6,1.5,later\n,7,,\n"
	all := n.run(text, "import", "csv", "-", "--table", "types", "--max-refused", "0")
	if all.code != 1 || !strings.Contains(all.err, "nothing was written") || !strings.Contains(n.rows("SELECT count(*) FROM types"), "[0]") {
		t.Errorf("all or nothing: %v", all)
	}
	got := n.run(text, "import", "csv", "-", "--table", "types")
	for _, want := range []string{
		`line 2: refused: column i: "pcs" is no number`, `line 3: refused: column i: "#N/A" is no number: correct it, or say --null "#N/A"`,
		`; column r: "12.5 €" is no number`, `line 4: refused: column r: "-" is no number`, "line 7: refused: column id is empty, but belongs to the key",
	} {
		if !strings.Contains(got.err, want) {
			t.Errorf("nothing says %q in %s", want, got.err)
		}
	}
	if !strings.Contains(got.out, "2 rows written") || !strings.Contains(got.out, "1 lines replaced an earlier one with the same key") || got.code != 1 {
		t.Error(got)
	}
	if rows := n.rows("SELECT id, i, t FROM types"); !strings.HasSuffix(rows, "\n"+`{"row":["c",6,"later"]}`+"\n") {
		t.Errorf("holds %s", rows)
	}
	bad := n.run(`{"id":"a","r":"12.5 €"}`+"\n"+`{"id":"b","r":"12.5","i":true}`+"\n{\"id\":\"caf\xe9\"}\n", "import", "ndjson", "-", "--table", "types")
	if !strings.Contains(bad.err, `line 1: refused: column r: "12.5 €" is no number`) || !strings.Contains(bad.err, "line 3: refused: the line is not UTF-8") ||
		!strings.Contains(bad.err, "iconv") || !strings.Contains(n.rows("SELECT i, r FROM types WHERE id = 'b'"), "[1,12.5]") {
		t.Error(bad)
	}
}

func TestNumbersAreNotGuessed(t *testing.T) {
	n := startNode(t)
	for _, c := range []struct{ kind, text, want string }{
		{"ndjson", `{"id":"a","r":"1,125"}`, `column r: "1,125" may be in thousands, or have a decimal mark: write a JSON number`},
		{"ndjson", `{"id":"a","r":"1,5"}`, `column r: "1,5" is no number: write a JSON number`},
		{"ndjson", `{"id":"a","i":"1.200"}`, `column i: "1.200" may be in thousands`},
		{"csv", "id,i\na,t\na,5\n", `line 2: refused: column i: "t" is no number, and its column has other values than true and false`},
	} {
		if got := n.run(c.text, "import", c.kind, "-", "--table", "types", "--max-refused", "0"); got.code != 1 || !strings.Contains(got.err, c.want) {
			t.Errorf("%s: %v", c.text, got)
		}
	}
	n.ok(`{"id":"a","i":"1200","r":"1.125"}`, "import", "ndjson", "-", "--table", "types")
	if got := n.rows("SELECT i, r FROM types"); !strings.Contains(got, "[1200,1.125]") {
		t.Error(got)
	}
}

func TestNumbersInAColumnOfAnyTypeAreTold(t *testing.T) {
	n := startNode(t)
	got := n.run("id,b\na,1234567\nb,\"1234567\"\n", "import", "csv", "-", "--table", "types")
	if got.code != 0 || !strings.Contains(got.err, "1 fields are stored as numbers, for their column takes any type, the first in line 2, column b: put those that are texts in quotes") {
		t.Error(got)
	}
	if got := n.rows("SELECT id FROM types WHERE b = '1234567'"); !strings.Contains(got, `["b"]`) {
		t.Errorf("the one in quotes is not found as text: %s", got)
	}
}

// Excel saves 1.23457E+11 for two different ids that begin with these digits.
// An import would make one row of them.
func TestNumbersThatASpreadsheetShortenedAreRefused(t *testing.T) {
	n := startNode(t)
	got := n.run("id;i\n1.23457E+11;1\n1.23457E+11;2\na;1,5E+12\n", "import", "csv", "-", "--table", "types")
	if got.code != 1 || !strings.Contains(got.err, `line 2: refused: column id: "1.23457E+11" is what a spreadsheet shows of a longer number`) ||
		!strings.Contains(got.err, `line 4: refused: column i: "1,5E+12" is what`) || !strings.Contains(n.rows("SELECT count(*) FROM types"), "[0]") {
		t.Error(got)
	}
}

// Columns are checked before anything is written. Constraints are checked when
// the rows are written.
func TestWhatWasWrittenBeforeARefusalStays(t *testing.T) {
	n := startNode(t)
	got := n.run("worker,id\nw1,1\nw2,1\nw1,2\n", "import", "csv", "-", "--table", "mine", "--max-refused", "0")
	if got.code != 1 || !strings.Contains(got.err, "line 3: refused") || !strings.Contains(n.rows("SELECT id FROM mine"), `["1"]`) {
		t.Errorf("%v\nholds %s", got, n.rows("SELECT id FROM mine"))
	}
}

func TestFilesOfAnotherKindAreNamedWithTheirCommand(t *testing.T) {
	n := startNode(t)
	database := n.sqlite("CREATE TABLE types (id TEXT PRIMARY KEY)")
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"sqlite", n.file("dump.sql", "CREATE TABLE t (id);")}, "sqlite3 new.db < dump.sql"},
		{[]string{"csv", database, "--table", "types"}, "firebreak import sqlite"},
		{[]string{"ndjson", database, "--table", "types"}, "firebreak import sqlite"},
	} {
		if got := n.run("", append([]string{"import"}, c.args...)...); got.code != 2 || !strings.Contains(got.err, c.want) || got.out != "" {
			t.Errorf("%v: %v", c.args, got)
		}
	}
}
