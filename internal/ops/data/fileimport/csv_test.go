package fileimport_test

import (
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/file/csvfile"
	"github.com/firebreak-dev/firebreak/internal/ops/data/fileimport"
)

var literalQuotes = fileimport.Format{Options: csvfile.Options{Literal: new(true)}}

// Each file is imported into types (id TEXT, i INTEGER, r REAL, t TEXT, b BLOB).
func TestFieldsBecomeWhatTheirColumnsSay(t *testing.T) {
	n := startTarget(t)
	for name, c := range map[string]struct {
		text   string
		format fileimport.Format
		rows   string // as JSON, after the id
		note   string // expected note
	}{
		"truth values":            {"id,i,r,t\na,True,1.5,True\nb,FALSE,,ok\n", detected, `1,1.5,"True" 0,null,"ok"`, ""},
		"PostgreSQL":              {"a\tt\t\\N\tx\nb\tf\t1.5\t\\N\n", withColumns("id,i,r,t"), `1,null,"x" 0,1.5,null`, ""},
		"truth in German, French": {"id;i;r;t\na;WAHR;faux;WAHR\nb;FALSCH;VRAI;\nc;;-;\n", withNull("-"), `1,0.0,"WAHR" 0,1.0,"" null,null,""`, ""},
		"points in fractions":     {"id,i,r\na,4,1.250\n", detected, `4,1.25,null`, ""},
		"points in thousands":     {"id,i,r\na,1.200,\"12,5\"\n", detected, `1200,12.5,null`, "decimal comma"},
		"Spanish Excel":           {"\ufeffid;i;r;t\r\na;4;12,5;x\r\nb;1.200;1.204,75;\r\n", detected, `4,12.5,"x" 1200,1204.75,null`, "decimal comma: 12,5 (line 2, column r)"},
		"groups of thousands":     {"id,i,r\na,\"1,200\",\"1,204.75\"\nb,1'200,1 204.5\n", detected, `1200,1204.75,null 1200,1204.5,null`, ""},
		"a mark that is given":    {"id;i;r\na;1.200;1.250\n", fileimport.Format{Decimal: ','}, `1200,1250.0,null`, ""},
		"tabs, decimal commas":    {"a\t12,5\t1\nb\t3,25\t2\n", withColumns("id,r,i"), `1,12.5,null 2,3.25,null`, "decimal comma"},
		"Excel's own line":        {"sep=;\r\nid;i;t\r\na;4;x,y\r\n", detected, `4,null,"x,y"`, ""},
		"emptied columns":         {"id,i,t,,\r\na,4,ok,,\r\n,,,,\r\n\r\nb,5,,,\r\n", detected, `4,null,"ok" 5,null,null`, ""},
		"spaces around names":     {"id , i ,t \na,4,ok\n", detected, `4,null,"ok"`, ""},
		"nothing and empty text":  {"id,i,t\na,4,\nb,\"\",\"\"\n", detected, `4,null,null null,null,""`, ""},
		"NULL is a word":          {"id,i,t\na,NULL,NULL\nb,-,\"NULL\"\n", withNull("NULL", "-"), `null,null,null null,null,"NULL"`, ""},
		"quotes of sqlite3 -tabs": {"id\ti\tt\na\t4\t\"see b\nb\t5\tfits 3.5\"\n", literalQuotes, `4,null,"\"see b" 5,null,"fits 3.5\""`, ""},
		"inches between tabs":     {"id\ti\tt\na\t5\tfits 3.5\"\n", detected, `5,null,"fits 3.5\""`, ""},
		"quotes of Excel, tabs":   {"id\ti\tt\na\t4\t\"red, large\"\nb\t5\t\"two\nlines\"\n", detected, `4,null,"red, large" 5,null,"two\nlines"`, "span several lines"},
		"a PostgreSQL COPY":       {"id\ti\tt\na\t\\N\tC:\\\\temp\nb\t5\ttwo\\nlines\\\\n\n", detected, `null,null,"C:\\temp" 5,null,"two\nlines\\n"`, "2 text fields have PostgreSQL or MySQL escapes, the first in line 2, column t"},
		"backslashes":             {"id\ti\tt\na\t5\tC:\\new\n", detected, `5,null,"C:\\new"`, "1 text fields keep their backslashes"},
		"paths of Windows":        {"id\ti\tt\na\t\\N\tC:\\new\nb\t5\tC:\\Users\n", detected, `null,null,"C:\\new" 5,null,"C:\\Users"`, ""},
		"NULL without --null":     {"id,i,t\na,4,None\nb,5,NULL\n", detected, `4,null,"None" 5,null,"NULL"`, "2 text fields are None or similar, the first in line 2, column t: add --null None to store that value as NULL"},
		"a row of totals":         {"id,i\nA,4\nTotal,4\n", detected, `4,null,null 4,null,null`, `line 3 ("Total") is read as a row`},
		"quotes around all":       {"\"id\",\"i\",\"t\"\n\"a\",\"4\",\"\"\n", detected, `4,null,""`, "1 text fields are the empty text and not NULL, the first in line 2, column t"},
		"large numbers":           {"id,i,r,t\na,1e+05,1.23457E+11,\"1.23457E+11\"\n", detected, `100000,1.23457e+11,"1.23457E+11"`, ""},
		"spaces around a key":     {"id,i\na ,4\n", detected, `4,null,null`, "keep their leading or trailing spaces, the first in line 2, column id"},
	} {
		n.Exec("DELETE FROM types")
		got := n.text("csv", "types", c.text, c.format)
		rows := strings.NewReplacer("[", "", "]", "").Replace(n.Rows("SELECT i, r, t FROM types ORDER BY id"))
		if got.code != 0 || rows != c.rows || !strings.Contains(got.err, c.note) || c.note == "" && got.err != "" {
			t.Errorf("%s: %v\nholds %s\nwant  %s", name, got, rows, c.rows)
		}
	}
}

// `1.200` may be 1200 or 1.2, and `12,5` may be one number or two fields. Such
// a file is refused with line and column.
func TestFilesThatCanBeReadInTwoWaysAreRefusedBeforeAnythingIsWritten(t *testing.T) {
	n := startTarget(t)
	remedies := map[string]fileimport.Format{
		"--decimal .":      {Decimal: '.'},
		"--decimal ,":      {Decimal: ','},
		"--literal-quotes": literalQuotes,
		"--separator ;":    {Options: csvfile.Options{Separator: ';', Columns: []string{"id", "t"}}},
		"--columns id,i,t": withColumns("id,i,t"),
	}
	for name, c := range map[string]struct {
		text         string
		format       fileimport.Format
		want, remedy string // in the error; the remedy is a flag with its value
	}{
		"1.200":                         {"id;i\na;4\nb;1.200\n", detected, "1.200 (line 3, column i)", "--decimal ."},
		"1.200, with commas":            {"id,r,i\na,1.250,4\nb,1.250,1.200\n", detected, "1.200 (line 3, column i) may be 1200 or 1.200: use --decimal , for the first, --decimal . for the second", "--decimal ,"},
		"both marks":                    {"id;r\na;1,5\nb;2.5\n", detected, "2.5 (line 3, column r) has a decimal point, but 1,5 (line 2, column r) has a decimal comma", "--decimal"},
		"quotes around a tab":           {"id\tt\na\t\"A\"\n", detected, "line 2: quotes could enclose", "--literal-quotes"},
		"quotes that join rows":         {"id\tt\na\t\"see b\nb\tfits 3.5\"\n", detected, "line 2: quotes could enclose", "--literal-quotes"},
		"a decimal comma or two fields": {"a;12,5\nb;3,25\n", withColumns("id,t"), "could be the field separator", "--separator ;"},
		"two separators":                {"a;b,c\nd;e,f\n", withColumns("id,t"), "could be the field separator", "--separator ;"},
		"a title":                       {"Stock;;\n19.12.2026;;\nid;i;t\na;4;ok\n", detected, "line 1 does not name the columns, line 3 does", ""},
		"no names":                      {"a,4,ok\n", detected, "line 1 does not name the columns", "--columns id,i,t"},
		"names twice":                   {"id,i\na,4\n", withColumns("id,i"), "remove --columns", ""},
		"a spreadsheet":                 {"PK\x03\x04\x14\x00mimetypeapplication/vnd.oasis.opendocument.spreadsheet", detected, "line 1 is not UTF-8 text", ""},
		"cut off":                       {"\xff\xfei\x00d\x00,\x00t\x00\n\x00a\x00,\x00b", detected, "line 2 is not UTF-8 text", ""},
	} {
		flag, _, _ := strings.Cut(c.remedy, " ")
		if got := n.text("csv", "types", c.text, c.format); got.code != 2 || !strings.Contains(got.err, c.want) || !strings.Contains(got.err, flag) {
			t.Errorf("%s: %v", name, got)
		}
		if got := n.Rows("SELECT count(*) FROM types"); !strings.Contains(got, "[0]") {
			t.Errorf("%s: something was written", name)
		}
		if format, ok := remedies[c.remedy]; ok {
			if got := n.text("csv", "types", c.text, format); got.code != 0 {
				t.Errorf("%s, %s: %v", name, c.remedy, got)
			}
			n.Exec("DELETE FROM types")
		}
	}
}

func TestRowsThatDoNotFitAreToldBeforeTheOthersAreWritten(t *testing.T) {
	n := startTarget(t)
	text := "id,i,r,t\n,pcs,EUR,\na,#N/A,12.5 €,ok\nb,4,-,\nc,5,1.5,ok\nc,6,1.5,later\n,7,,\n"
	all := n.maxRefused(0).text("csv", "types", text, detected)
	if all.code != 1 || !strings.Contains(all.err, "nothing was written") || !strings.Contains(n.Rows("SELECT count(*) FROM types"), "[0]") {
		t.Errorf("all or nothing: %v", all)
	}
	got := n.text("csv", "types", text, detected)
	for _, want := range []string{
		`line 2: refused: column i: "pcs" is not a number`, `line 3: refused: column i: "#N/A" is not a number: correct it, or use --null "#N/A"`,
		`; column r: "12.5 €" is not a number`, `line 4: refused: column r: "-" is not a number`, "line 7: refused: column id is empty, but is part of the primary key",
	} {
		if !strings.Contains(got.err, want) {
			t.Errorf("nothing says %q in %s", want, got.err)
		}
	}
	if c := got.tables["types"]; c.Written != 2 || c.Replaced != 1 || got.code != 1 {
		t.Error(got)
	}
	if rows := n.Rows("SELECT id, i, t FROM types"); rows != `["c",6,"later"]` {
		t.Errorf("holds %s", rows)
	}
	objects := `{"id":"a","r":"12.5 €"}` + "\n" + `{"id":"b","r":"12.5","i":true}` + "\n"
	bad := n.text("ndjson", "types", objects+"{\"id\":\"caf\xe9\"}\n", detected)
	if bad.code != 2 || !strings.Contains(bad.err, "nothing was written: line 3 is not UTF-8") || bad.tables["types"].Written != 0 {
		t.Error(bad)
	}
	bad = n.text("ndjson", "types", objects, detected)
	if !strings.Contains(bad.err, `line 1: refused: column r: "12.5 €" is not a number`) || !strings.Contains(n.Rows("SELECT i, r FROM types WHERE id = 'b'"), "[1,12.5]") {
		t.Error(bad)
	}
}

func TestNumbersAreNotGuessed(t *testing.T) {
	n := startTarget(t)
	for _, c := range []struct{ kind, text, want string }{
		{"ndjson", `{"id":"a","r":"1,125"}`, `column r: "1,125" may have a thousands separator or a decimal mark: write a JSON number`},
		{"ndjson", `{"id":"a","r":"1,5"}`, `column r: "1,5" is not a number: write a JSON number`},
		{"ndjson", `{"id":"a","i":"1.200"}`, `column i: "1.200" may have a thousands separator`},
		{"csv", "id,i\na,t\na,5\n", `line 2: refused: column i: "t" is not a number. The words true and false are accepted only in a column with no other values`},
	} {
		if got := n.maxRefused(0).text(c.kind, "types", c.text, detected); got.code != 1 || !strings.Contains(got.err, c.want) {
			t.Errorf("%s: %v", c.text, got)
		}
	}
	if got := n.text("ndjson", "types", `{"id":"a","i":"1200","r":"1.125"}`, detected); got.code != 0 {
		t.Error(got)
	}
	if got := n.Rows("SELECT i, r FROM types"); !strings.Contains(got, "[1200,1.125]") {
		t.Error(got)
	}
}

func TestNumbersInAColumnOfAnyTypeAreTold(t *testing.T) {
	n := startTarget(t)
	got := n.text("csv", "types", "id,b\na,1234567\nb,\"1234567\"\n", detected)
	if got.code != 0 || !strings.Contains(got.err, "1 fields are stored as numbers, because their column accepts any type, the first in line 2, column b: quote the fields that should be text") {
		t.Error(got)
	}
	if got := n.Rows("SELECT id FROM types WHERE b = '1234567'"); !strings.Contains(got, `["b"]`) {
		t.Errorf("the one in quotes is not found as text: %s", got)
	}
}

// Excel saves 1.23457E+11 for two different ids that begin with these digits.
// An import would make one row of them.
func TestNumbersThatASpreadsheetShortenedAreRefused(t *testing.T) {
	n := startTarget(t)
	got := n.text("csv", "types", "id;i\n1.23457E+11;1\n1.23457E+11;2\na;1,5E+12\n", detected)
	if got.code != 1 || !strings.Contains(got.err, `line 2: refused: column id: "1.23457E+11" looks like a long number that a spreadsheet shortened`) ||
		!strings.Contains(got.err, `line 4: refused: column i: "1,5E+12" looks like`) || !strings.Contains(n.Rows("SELECT count(*) FROM types"), "[0]") {
		t.Error(got)
	}
}

// Columns are checked before anything is written. Constraints are checked when
// the rows are written.
func TestWhatWasWrittenBeforeARefusalStays(t *testing.T) {
	n := startTarget(t)
	got := n.maxRefused(0).text("csv", "mine", "worker,id\nw1,1\nw2,1\nw1,2\n", detected)
	if got.code != 1 || !strings.Contains(got.err, "line 3: refused") || !strings.Contains(n.Rows("SELECT id FROM mine"), `["1"]`) {
		t.Errorf("%v\nholds %s", got, n.Rows("SELECT id FROM mine"))
	}
}

func TestFilesOfAnotherKindAreRefused(t *testing.T) {
	n := startTarget(t)
	database := n.SQLiteFile("CREATE TABLE types (id TEXT PRIMARY KEY)")
	file := fileimport.File{Path: database, Table: "types"}
	for i, c := range []struct {
		got  outcome
		want string
	}{
		{n.sqlite(n.File("dump.sql", "CREATE TABLE t (id);")), "not a database"},
		{n.file("csv", file, detected), "line 1 is not UTF-8 text"},
		{n.file("ndjson", file, detected), "line 1 is not UTF-8 text"},
	} {
		if c.got.code != 2 || !strings.Contains(c.got.err, c.want) || c.got.tables["types"].Written > 0 {
			t.Errorf("case %d: %v", i, c.got)
		}
	}
}
