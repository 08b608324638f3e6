package fileimport_test

import (
	"strconv"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/ops/data/fileimport"
)

func startDated(t *testing.T) target {
	n := startTarget(t)
	n.Exec("CREATE TABLE dated (id TEXT NOT NULL PRIMARY KEY, day DATE, at TIMESTAMP, seen DATETIME, note TEXT)")
	return n
}

// datedFiles returns a file of each kind whose line 3 has a value in a column.
func datedFiles(column, value string) map[string]string {
	quoted := strconv.Quote(value)
	return map[string]string{
		"csv":    "id," + column + "\na,2026-01-01\nb," + quoted + "\n",
		"ndjson": "\n" + `{"id":"a"}` + "\n" + `{"id":"b","` + column + `":` + quoted + "}\n",
	}
}

func TestDatesThatSQLWouldMisreadAreRefusedBeforeAnythingIsWritten(t *testing.T) {
	n := startDated(t)
	for _, c := range []struct {
		column, value, want string
		remedy              fileimport.Dates
		stored              string
	}{
		{"day", "04/03/2026", "use --dates dmy if it means 2026-03-04, --dates mdy if it means 2026-04-03, or", fileimport.DayFirst, "2026-03-04"},
		{"day", "25/11/2026", "use --dates dmy if it means 2026-11-25, or", fileimport.DayFirst, "2026-11-25"},
		{"day", "46085", "use --dates excel if it means 2026-03-04, or", fileimport.Excel, "2026-03-04"},
		{"at", "46085,75", "--dates excel", fileimport.Excel, "2026-03-04 18:00:00"},
		{"at", "4.3.2026 9:05", "--dates dmy", fileimport.DayFirst, "2026-03-04 09:05:00"},
		{"seen", "3/4/2026 12:05:07 AM", "--dates mdy", fileimport.MonthFirst, "2026-03-04 00:05:07"},
		{"seen", "2026-03-04 9:05 PM", "--dates ymd", fileimport.YearFirst, "2026-03-04 21:05:00"},
		{"day", "2026/3/4", "--dates ymd", fileimport.YearFirst, "2026-03-04"},
		{"day", "04/03/26", "write it as 2026-01-31", fileimport.KeepDates, "04/03/26"},
		{"day", "4 Mar 2026", "write it as 2026-01-31", fileimport.KeepDates, "4 Mar 2026"},
		{"day", "2026-25-11", "--dates keep", fileimport.KeepDates, "2026-25-11"},
	} {
		for kind, text := range datedFiles(c.column, c.value) {
			got := n.text(kind, "dated", text, detected)
			place := "nothing was written: line 3, column " + c.column + ": " + strconv.Quote(c.value)
			if got.code != 2 || !strings.Contains(got.err, place) || !strings.Contains(got.err, c.want) || n.Rows("SELECT id FROM dated") != "" {
				t.Errorf("%s in %s: %v", c.value, kind, got)
			}
			got = n.dates(c.remedy).text(kind, "dated", text, detected)
			if stored := n.Rows("SELECT " + c.column + " FROM dated WHERE id = 'b'"); got.code != 0 || stored != `["`+c.stored+`"]` {
				t.Errorf("%s in %s, --dates %s: %v, stored %s", c.value, kind, c.remedy, got, stored)
			}
			n.Exec("DELETE FROM dated")
		}
	}
	if got := n.text("ndjson", "dated", `{"id":"a","day":46085}`, detected); got.code != 2 {
		t.Errorf("a serial number as a JSON number: %v", got)
	}
	got := n.dates(fileimport.MonthFirst).text("csv", "dated", "id,day\na,04/03/2026\nb,25/11/2026\n", detected)
	if got.code != 2 || !strings.Contains(got.err, "does not fit --dates mdy") || n.Rows("SELECT id FROM dated") != "" {
		t.Errorf("the wrong order: %v", got)
	}
}

func TestISODatesAndUnixTimesAreStoredAsTheyAre(t *testing.T) {
	n := startDated(t)
	for _, value := range []string{
		"2026-03", "2026-03-04", "2026-03-04 10:00", "2026-03-04T10:00:00Z", "2026-03-04 10:00:00.123456+02",
		"2026-03-04T10:00:00-0330", "2026-03-04 10:00:00 +0000 UTC", "0", "1772618400", "1772618400000", "2461103.5",
	} {
		for kind, text := range datedFiles("at", value) {
			got := n.text(kind, "dated", text, detected)
			if stored := n.Rows("SELECT at || '' FROM dated WHERE id = 'b'"); got.code != 0 || stored != `["`+value+`"]` {
				t.Errorf("%s in %s: %v, stored %s", value, kind, got, stored)
			}
		}
	}
	if got := n.text("csv", "dated", "id,day,at,note\nc,,-,04/03/2026\n", withNull("-")); got.code != 0 {
		t.Errorf("no dates, and a text column: %v", got)
	}
}

func TestAnEmptyDateIsNULLOrRefused(t *testing.T) {
	n := startDated(t)
	for kind, text := range datedFiles("at", "") {
		if got := n.text(kind, "dated", text, detected); got.code != 0 || n.Rows("SELECT at FROM dated WHERE id = 'b'") != "[null]" {
			t.Errorf("%s: %v", kind, got)
		}
	}
	n.Exec("CREATE TABLE sales (id TEXT NOT NULL PRIMARY KEY, at TIMESTAMP NOT NULL)")
	for _, empty := range []string{"", `""`, " "} {
		got := n.text("csv", "sales", "id,at\na,2026-01-01\nTotal,"+empty+"\n", detected)
		if got.code != 2 || !strings.Contains(got.err, "nothing was written: line 3, column at") || n.Rows("SELECT id FROM sales") != "" {
			t.Errorf("%q: %v", empty, got)
		}
	}
	if got := n.dates(fileimport.KeepDates).text("csv", "sales", "id,at\nTotal,\n", detected); got.code != 0 || n.Rows("SELECT at FROM sales") != `[""]` {
		t.Errorf("the remedy: %v", got)
	}
}

func TestARowWhoseTextWouldBecomeANumberIsRefused(t *testing.T) {
	n := startTarget(t)
	n.Exec("CREATE TABLE parts (id UUID NOT NULL PRIMARY KEY, doc JSON)")
	got := n.text("csv", "parts", "id,doc\na,42\n0012,{}\n", detected)
	if got.code == 0 || !strings.Contains(got.err, "line 3: refused") || !strings.Contains(got.err, "parts.id") || n.Rows("SELECT * FROM parts") != `["a",42]` {
		t.Errorf("%v", got)
	}
}
