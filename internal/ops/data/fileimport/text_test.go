package fileimport_test

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"maps"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/firebreak-dev/firebreak/internal/host/file/csvfile"
	"github.com/firebreak-dev/firebreak/internal/ops/data/fileimport"
)

func zip(t *testing.T, text string) string {
	t.Helper()
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, err := io.WriteString(w, text)
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func utf16(t *testing.T, order unicode.Endianness, mark unicode.BOMPolicy, text string) string {
	t.Helper()
	out, err := unicode.UTF16(order, mark).NewEncoder().String(text)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// These files contain the same rows in different encodings. Excel and
// PowerShell write byte order marks, UTF-16, semicolons and tabs; other
// programs compress.
func TestFilesAsProgramsSaveThem(t *testing.T) {
	table := "id,v\n1,größe\n2,\"a\nb\"\n"
	objects := `{"id":"1","v":"größe"}` + "\n" + `{"id":"2","v":"a\nb"}` + "\n"
	for _, c := range []struct {
		how string
		as  func(string) string
	}{
		{"plain", func(s string) string { return s }},
		{"mark", func(s string) string { return "\ufeff" + s }},
		{"Windows", func(s string) string { return "\ufeff" + strings.ReplaceAll(s, "\n", "\r\n") }},
		{"gzip", func(s string) string { return zip(t, s) }},
		{"UTF-16", func(s string) string { return utf16(t, unicode.LittleEndian, unicode.UseBOM, s) }},
		{"UTF-16BE", func(s string) string { return utf16(t, unicode.BigEndian, unicode.UseBOM, s) }},
		{"UTF-16 in gzip", func(s string) string { return zip(t, utf16(t, unicode.BigEndian, unicode.UseBOM, s)) }},
	} {
		for kind, src := range map[string]fileimport.Source{
			"CSV": csv(t, c.as(table)), "with semicolons": csv(t, c.as(strings.ReplaceAll(table, ",", ";"))),
			"with tabs": csv(t, c.as(strings.ReplaceAll(table, ",", "\t"))), "NDJSON": ndjson(t, c.as(objects)),
		} {
			var n node
			if _, refused, err := n.run(t, src, 10); err != nil || refused != nil || !maps.Equal(n.wrote, map[string]string{"1": "größe", "2": "a\nb"}) {
				t.Errorf("%s, %s: %q, refused %v, %v", kind, c.how, n.wrote, refused, err)
			}
		}
	}
}

// Encodings are not guessed, and a damaged file is refused as a whole.
func TestFilesThatAreNotUnderstood(t *testing.T) {
	for text, want := range map[string]string{
		"id,v,ID\n1,2,3\n":         "column ID appears twice",
		"id,v\r1,a\r2,b\r":         `\r alone`,
		"":                         "empty",
		"id,v\n1,caf\xe9\n2,b\n":   "line 2 is not UTF-8",
		"i\x00d\x00\n\x00":         "line 1 is not UTF-8",
		"id,v\n1,\"a\x00\"\n":      "line 2 is not UTF-8",
		"\x1f\x8bno":               "gzip",
		zip(t, "id,v\n1,a\n")[:15]: "EOF",
	} {
		if _, err := fileimport.NewCSV(section(text), table, fileimport.Format{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
	var n node
	src, err := fileimport.NewCSV(section("1|a;b\n"), table, fileimport.Format{Options: csvfile.Options{Columns: []string{"id", "v"}, Separator: '|'}})
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := n.run(t, src, 10); err != nil || n.wrote["1"] != "a;b" {
		t.Errorf("a separator that was given: %q %v", n.wrote, err)
	}
}
