package csvfile_test

import (
	"encoding/csv"
	"errors"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/host/file/csvfile"
)

func rows(t *testing.T, text string, o csvfile.Options) (out [][]string, bad []int) {
	t.Helper()
	f, err := csvfile.Open(strings.NewReader(text), o)
	if err != nil {
		t.Fatalf("%q: %v", text, err)
	}
	err = f.Rows(func(r csvfile.Row) error {
		if r.Err != nil {
			bad = append(bad, r.Line)
			return nil
		}
		var row []string
		for _, f := range r.Fields {
			row = append(row, f.Text)
		}
		out = append(out, row)
		return nil
	})
	if err != nil {
		t.Fatalf("%q: %v", text, err)
	}
	return out, bad
}

func TestBadRowsAreNamedAndTheOthersAreRead(t *testing.T) {
	text := "id,t,\n1,\"a\n\"\"b\"\"\",\n2\n3,a\"b\n4,\"a\"b\n5,x,y\n\ufeffid,t\n6,ok\n7,\"open\n8,ok\n"
	got, bad := rows(t, text, csvfile.Options{})
	if want := [][]string{{"1", "a\n\"b\""}, {"6", "ok"}}; !slices.EqualFunc(got, want, slices.Equal) || !slices.Equal(bad, []int{4, 5, 6, 7, 8, 10}) {
		t.Errorf("read %q, refused lines %v", got, bad)
	}
}

func TestLineBreaksWithinQuotesAreThoseOfTheFile(t *testing.T) {
	for end, want := range map[string]string{"\n": "a\r\nb\rc\n", "\r\n": "a\nb\rc\n"} {
		got, _ := rows(t, "id,t"+end+"1,\"a\r\nb\rc\n\""+end, csvfile.Options{})
		if len(got) != 1 || got[0][1] != want {
			t.Errorf("lines end with %q: %q, want %q", end, got, want)
		}
	}
}

func TestQuotedFieldsAreToldFromOthers(t *testing.T) {
	f, err := csvfile.Open(strings.NewReader("a,b,c,d\n\n\ufeff\"\",,\"x\r\ny\",\"é\"\r\n\né,\"1\r\n2\n\",\"\","), csvfile.Options{})
	if err != nil {
		t.Fatal(err)
	}
	var got []csvfile.Row
	err = f.Rows(func(r csvfile.Row) error { got = append(got, r); return nil })
	want := []csvfile.Row{
		{Line: 3, Fields: []csvfile.Field{{Quoted: true}, {}, {Text: "x\ny", Quoted: true}, {Text: "é", Quoted: true}}},
		{Line: 6, Fields: []csvfile.Field{{Text: "é"}, {Text: "1\r\n2\n", Quoted: true}, {Quoted: true}, {}}},
	}
	if diff := cmp.Diff(want, got); diff != "" || err != nil {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}
}

func TestAnOpenQuoteDoesNotReadTheRestIntoMemory(t *testing.T) {
	f, err := csvfile.Open(strings.NewReader("a,b\n1,\"x\n"+strings.Repeat("2,y\n", 100)), csvfile.Options{MaxRow: 100})
	if err != nil {
		t.Fatal(err)
	}
	err = f.Rows(func(csvfile.Row) error { return nil })
	if err == nil || !strings.Contains(err.Error(), "line 2: the row is over the limit of 100 bytes") {
		t.Error(err)
	}
}

func TestReadingEndsWithTheCallersError(t *testing.T) {
	f, err := csvfile.Open(strings.NewReader("a\n1\n2\n"), csvfile.Options{})
	if err != nil {
		t.Fatal(err)
	}
	stop, n := errors.New("stop"), 0
	for range 2 { // each call starts at the first row
		if err := f.Rows(func(csvfile.Row) error { n++; return stop }); !errors.Is(err, stop) {
			t.Error(err)
		}
	}
	if n != 2 {
		t.Errorf("%d rows", n)
	}
}

// Rows that package encoding/csv has written are read unchanged, with any
// separator.
func FuzzWrittenRowsAreRead(f *testing.F) {
	f.Add("a", "b\n\"c\"", byte(0))
	f.Add("x\ty", ";,|", byte(1))
	f.Add("", "\"", byte(2))
	f.Fuzz(func(t *testing.T, a, b string, i byte) {
		if !utf8.ValidString(a) || !utf8.ValidString(b) || strings.Contains(a+b, "\x00") {
			return // not text
		}
		separator := ",\t;|"[i%4]
		var text strings.Builder
		w := csv.NewWriter(&text)
		w.Comma = rune(separator)
		_ = w.Write([]string{"first", "second"})
		_ = w.Write([]string{"_" + a, b})
		w.Flush()
		around := false
		got, bad := rows(t, text.String(), csvfile.Options{Separator: separator, Literal: &around})
		if len(bad) > 0 || len(got) != 1 || got[0][0] != "_"+a || got[0][1] != b {
			t.Errorf("%q is read as %q, refused %v", text.String(), got, bad)
		}
	})
}
