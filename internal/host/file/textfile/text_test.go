package textfile_test

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/firebreak-dev/firebreak/internal/host/file/textfile"
)

func TestOneTextHoweverItWasSaved(t *testing.T) {
	const want = "a = \"é\"\nb = 1\n"
	crlf := strings.ReplaceAll(want, "\n", "\r\n")
	in := map[string]string{
		"plain": want, "CRLF": crlf, "CR": strings.ReplaceAll(want, "\n", "\r"), "mark": "\ufeff" + crlf,
	}
	for name, order := range map[string]unicode.Endianness{"little endian": unicode.LittleEndian, "big endian": unicode.BigEndian} {
		for mark, bom := range map[string]unicode.BOMPolicy{"with mark": unicode.UseBOM, "without mark": unicode.IgnoreBOM} {
			s, err := unicode.UTF16(order, bom).NewEncoder().String(crlf)
			if err != nil {
				t.Fatal(err)
			}
			in["UTF-16 "+name+" "+mark] = s
		}
	}
	for name, data := range in {
		if got, err := textfile.Text([]byte(data)); err != nil || got != want {
			t.Errorf("%s: %q, %v; want %q", name, got, err, want)
		}
	}
}

func TestOtherEncodingsAreNamedWithTheirLine(t *testing.T) {
	_, err := textfile.Text([]byte("a = 1\nb = \"caf\xe9\"\n"))
	if err == nil || !strings.Contains(err.Error(), "line 2") || !strings.Contains(err.Error(), "iconv") {
		t.Errorf("got %v, want line 2 and the command that converts it", err)
	}
}

// The file has the name of a text file but is a spreadsheet, a PDF, an archive
// or a login page.
func TestFilesThatAreNoTextAreNamedWithTheWayToText(t *testing.T) {
	zip := func(member string) string { return "PK\x03\x04\x14\x00\x00\x00\x08\x00" + member }
	for head, want := range map[string][2]string{
		zip("xl/workbook.xml"): {"Excel workbook", "CSV"},
		zip("mimetypeapplication/vnd.oasis.opendocument.spreadsheet"): {"OpenDocument spreadsheet", "CSV"},
		zip("word/document.xml"):                                  {"Word document", "plain text"},
		zip("stock.csv"):                                          {"ZIP archive", "unzip"},
		"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1":                        {"old Excel", "CSV"},
		"stock.csv" + strings.Repeat("\x00", 248) + "ustar\x0000": {"a tar archive", "unpack it first"},
		"%PDF-1.7\n":                                              {"PDF", "text"},
		"SQLite format 3\x00\x10":                                 {"SQLite database", "firebreak import sqlite"},
		"\xfd7zXZ\x00":                                            {"xz", "xz -d"},
		"(\xb5/\xfd":                                              {"zstd", "zstd -d"},
		"\ufeff\r\n<!DOCTYPE html><title>Log in</title>":          {"web page", "download the file"},
		"\xff\xfe\x00\x00a\x00\x00\x00":                           {"UTF-32", "iconv"},
		"{\\rtf1\\ansi CREATE TABLE t (id TEXT)}":                 {"rich text", "plain text"},
		"\xff\xfea\x00\n\x00\x9f\xdca\x00":                        {"damaged UTF-16 in line 2", "save the file again"},
		"\xff\xfea\x00\n\x00b":                                    {"damaged UTF-16 in line 2", "truncated"},
		"\xfe\xff\xd8\x3c":                                        {"damaged UTF-16 in line 1", "surrogate"},
	} {
		var compressed bytes.Buffer
		w := gzip.NewWriter(&compressed)
		_, err := io.WriteString(w, head)
		if err := errors.Join(err, w.Close()); err != nil {
			t.Fatal(err)
		}
		for _, data := range [][]byte{[]byte(head), compressed.Bytes()} {
			_, err := textfile.Text(data)
			if err == nil || !strings.Contains(err.Error(), want[0]) || !strings.Contains(err.Error(), want[1]) {
				t.Errorf("%.20q: %v, want %q", data, err, want)
			}
		}
	}
}

func TestWideCharactersSurviveUTF16(t *testing.T) {
	want := strings.Repeat("a\U0001F525\ufffd€", 5000)
	s, err := unicode.UTF16(unicode.BigEndian, unicode.UseBOM).NewEncoder().String(want)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := textfile.Text([]byte(s)); err != nil || got != want {
		t.Errorf("%d bytes, %v; want %d", len(got), err, len(want))
	}
}

// A script may arrive through a pipe, one line at a time.
func TestReaderDoesNotWaitForMoreThanThereIs(t *testing.T) {
	r, w := io.Pipe()
	defer r.Close()
	go func() { _, _ = io.WriteString(w, "SELECT 1;\n") }() // the pipe stays open
	buf := make([]byte, 100)
	if n, err := textfile.Reader(r).Read(buf); string(buf[:n]) != "SELECT 1;\n" || err != nil {
		t.Errorf("%q, %v", buf[:n], err)
	}
}

func TestWhatIsLeftOfAFileOrPipeCanBeReadAgain(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f")
	if err := os.WriteFile(path, []byte("title\nid\n1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := io.ReadFull(f, make([]byte, len("title\n"))); err != nil { // another program has already read this part
		t.Fatal(err)
	}
	for name, r := range map[string]io.Reader{"file": f, "pipe": io.MultiReader(strings.NewReader("id\n1\n"))} {
		text, done, err := textfile.Seekable(r)
		if err != nil {
			t.Fatal(err)
		}
		for range 2 {
			_, err := text.Seek(0, io.SeekStart)
			got, err2 := io.ReadAll(text)
			if string(got) != "id\n1\n" || err != nil || err2 != nil {
				t.Errorf("%s: %q, %v, %v", name, got, err, err2)
			}
		}
		if err := done(); err != nil {
			t.Error(err)
		}
	}
}
