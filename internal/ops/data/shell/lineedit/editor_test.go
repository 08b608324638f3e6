package lineedit

import (
	"bufio"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf8"
)

var keyNames = strings.NewReplacer("↑", "\x1b[A", "↓", "\x1b[B", "→", "\x1b[C", "←", "\x1b[D", "⌫", "\x7f", "^[", "\x1b",
	"^A", "\x01", "^D", "\x04", "^E", "\x05", "^G", "\x07", "^K", "\x0b", "^L", "\x0c",
	"^R", "\x12", "^S", "\x13", "^T", "\x14", "^U", "\x15", "^W", "\x17", "^Y", "\x19")

// editorWith returns an editor on a screen of 10 × 3, whose input arrives byte by byte.
func editorWith(keys string, out io.Writer) *Editor {
	var h History
	h.Add("select 1\n.tables\nselect 2\n")
	return &Editor{
		In: bufio.NewReader(iotest.OneByteReader(strings.NewReader(keyNames.Replace(keys)))), Out: out,
		Size: func() (int, int) { return 10, 3 }, History: &h, MaxLine: 50,
		Complete: func(s string) []string { return []string{s + "1", s + "2", s + "3"} },
	}
}

var edits = []struct{ keys, want string }{
	{"bd←c^Aa^Ee", "abcde"},
	{"←⌫^Ta→→b", "ab"},
	{"b^[[1~a^[OFc", "abc"},
	{"abc^A^D^[[3~", "c"},
	{"a b c^[b^[[1;5DX^[fY", "a XbY c"},
	{"a b c^W^W^A^Y", "b ca "},
	{"a b c^A^[d^K^Y^Y", "a b ca b c"},
	{"abc←^U^L", "c"},
	{"ab^T", "ba"},
	{"日本e\u0301←⌫", "日e\u0301"},
	{"a^[[15~^[é", "aé"},
	{"↑↑↑↑↓", ".tables"},
	{"se↑←↑", "select 1"},
	{"se↑↓↓", "se"},
	{"^Rlect^R", "select 1"},
	{"^Rlect^R^R^S^E0", "select 20"},
	{"^Rabx⌫", ".tables"},
	{"^Rabx", ""},
	{"s^Re^G", "s"},
	{"a)←\t\t!", "a2!)"},
	{"a\t^[[Z", "a3"},
	{"a\t^[", "a"},
	{"^[[200~a\tb^[[201~\t", "a\tb1"},
	{strings.Repeat("x", 60), strings.Repeat("x", 51)},
}

func TestKeysEditTheLine(t *testing.T) {
	for _, c := range edits {
		if got, err := editorWith(c.keys+"\r", io.Discard).ReadLine("> "); got != c.want || err != nil {
			t.Errorf("%q gives %q (%v), want %q", c.keys, got, err, c.want)
		}
	}
}

func TestALineThatIsCutOffIsNotReturned(t *testing.T) {
	for _, keys := range []string{"DELETE FROM t;", "^Rs", "a\t", "a^[["} {
		if got, err := editorWith(keys, io.Discard).ReadLine("> "); got != "" || err != io.EOF {
			t.Errorf("%q gives %q, %v", keys, got, err)
		}
	}
}

func TestTheCursorIsDrawnAtItsCharacter(t *testing.T) {
	const row = "0123456789"
	for _, c := range []struct {
		keys, shown string
		up, column  int
	}{
		{"日本e\u0301", "> 日本e\u0301 ", 0, 7},
		{"23456789", "> 23456789 ", 0, 0},
		{"2345678日", "> 2345678日 ", 0, 2},
		{"2345678日←←", "> 2345678日 ", 1, 8},
		{"abcdefgh" + row + row + "x", row + row + "x ", 0, 1},
		{"abcdefgh" + row + row + "x^A", "> abcdefgh" + row + row, 2, 2},
	} {
		var out strings.Builder
		_, _ = editorWith(c.keys, &out).ReadLine("> ")
		drawn, _, _ := strings.Cut(out.String(), plainPastes)
		if want := clearRest + c.shown + move(c.up, c.column); !strings.HasSuffix(drawn, want) {
			t.Errorf("%q draws %q, want %q at the end", c.keys, drawn, want)
		}
	}
}

func TestTheHistoryKeepsTheLatestThousandLines(t *testing.T) {
	var h History
	for i := range 1005 {
		h.Add(fmt.Sprintf("%d\r\n\n%[1]d", i))
	}
	if got := h.String(); !strings.HasPrefix(got, "5\n6\n") || !strings.HasSuffix(got, "\n1003\n1004\n") {
		t.Errorf("history: %q", got)
	}
}

func FuzzAnyKeysGiveValidText(f *testing.F) {
	for _, c := range edits {
		f.Add(keyNames.Replace(c.keys)+"\xff\r", uint8(0))
	}
	f.Fuzz(func(t *testing.T, keys string, size uint8) {
		e := editorWith(keys, io.Discard)
		e.Size = func() (int, int) { return 1 + int(size%16), 1 + int(size/16) }
		if got, _ := e.ReadLine("> "); !utf8.ValidString(got) || strings.ContainsAny(got, "\x00\x1b\r\n") {
			t.Errorf("%q gives %q", keys, got)
		}
	})
}
