package textfile_test

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"

	"github.com/firebreak-dev/firebreak/internal/host/file/textfile"
)

func TestOneTextHoweverItWasSaved(t *testing.T) {
	const want = "a = \"é\"\nb = 1\n"
	crlf := strings.ReplaceAll(want, "\n", "\r\n")
	in := map[string]string{
		"plain": want, "CRLF": crlf, "CR": strings.ReplaceAll(want, "\n", "\r"), "mark": "\ufeff" + crlf,
		"joined": "\ufeffa = \"é\"\n\ufeffb = 1\n",
	}
	for name, order := range map[string]unicode.Endianness{"little endian": unicode.LittleEndian, "big endian": unicode.BigEndian} {
		s, err := unicode.UTF16(order, unicode.UseBOM).NewEncoder().String(crlf)
		if err != nil {
			t.Fatal(err)
		}
		in["UTF-16 "+name] = s
	}
	for name, data := range in {
		if got, err := textfile.Text([]byte(data)); err != nil || got != want {
			t.Errorf("%s: %q, %v; want %q", name, got, err, want)
		}
		got, err := io.ReadAll(textfile.Lines(iotest.OneByteReader(strings.NewReader(data))))
		if err != nil || strings.ReplaceAll(string(got), "\n\ufeff", "\n") != want {
			t.Errorf("%s, byte by byte: %q, %v; want %q", name, got, err, want)
		}
	}
}

func TestInvalidTextIsRefusedWithItsLine(t *testing.T) {
	for name, c := range map[string]struct {
		data string
		line int
	}{
		"Windows-1252":                {"a = 1\r\nb = \"caf\xe9\"\n", 2},
		"Windows-1252 after a mark":   {"\ufeffa\rb\r\xe9", 3},
		"half a character":            {"a\n\xe2\x82", 2},
		"UTF-16 without a mark":       {"a\x00\n\x00", 1},
		"UTF-16 appended to UTF-8":    {"a\nb\x00\n\x00", 2},
		"UTF-16 with half a pair":     {"\xff\xfea\x00\n\x00\x9f\xdca\x00", 2},
		"UTF-16 that ends in a pair":  {"\xfe\xff\xd8\x3c", 1},
		"UTF-16 with an odd size":     {"\xff\xfea\x00\n\x00b", 2},
		"UTF-32":                      {"\xff\xfe\x00\x00a\x00\x00\x00", 1},
		"a workbook":                  {"PK\x03\x04\x14\x00\x00\x00xl/workbook.xml", 1},
		"gzip":                        {"\x1f\x8b\x08\x00", 1},
		"far below the first buffers": {strings.Repeat("é\n", 50_000) + "\xe9", 50_001},
	} {
		_, err := textfile.Text([]byte(c.data))
		want := fmt.Sprintf("line %d is not UTF-8 text, or has a NUL byte: save the file as plain text in UTF-8, or convert it: iconv", c.line)
		if err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%s: %v, want %q", name, err, want)
		}
	}
}

// Valid UTF-8 without NUL comes out as it went in, and nothing else comes out.
func FuzzReader(f *testing.F) {
	for _, s := range []string{"a\r\n\ufffd", "\ufeffa", "\xff\xfea\x00", "\xfe\xff\xd8\x3c", "a\x00", "\xe9"} {
		f.Add(s)
	}
	isText := func(s string) bool { return utf8.ValidString(s) && !strings.Contains(s, "\x00") }
	f.Fuzz(func(t *testing.T, data string) {
		got, err := io.ReadAll(textfile.Reader(strings.NewReader(data)))
		if !isText(string(got)) {
			t.Errorf("%q gives %q", data, got)
		}
		if isText(data) && (err != nil || string(got) != strings.TrimPrefix(data, "\ufeff")) {
			t.Errorf("%q gives %q, %v", data, got, err)
		}
	})
}

func TestWideCharactersSurviveUTF16(t *testing.T) {
	want := strings.Repeat("a\U0001F525€", 5000)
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
