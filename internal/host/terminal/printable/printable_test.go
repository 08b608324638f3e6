package printable_test

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
)

func TestTextShowsWhatATerminalWouldObey(t *testing.T) {
	for text, want := range map[string]string{
		"web-1": "web-1", "Zürich 東京 👩‍🚀 'x' \\": "Zürich 東京 👩‍🚀 'x' \\",
		"a\x1b[2Jb\r\n\tc\x7f\u009b":      `a\x1b[2Jb\r\n\tc\x7f\u009b`,
		"\u202egpj.exe\u2066\u200b\ufeff": `\u202egpj.exe\u2066\u200b\ufeff`,
	} {
		if got := printable.Text(text); got != want {
			t.Errorf("%q is shown as %q, want %q", text, got, want)
		}
	}
}

func TestClipGivesOneShortLine(t *testing.T) {
	for text, want := range map[string]string{
		"a  b": "a  b", " a\r\n  \n\tb\n": "a b", "a\x1b[2J\u202eb": "a [2J b", "a\xffb": "a?b",
		"1234567ü": "1234567", "1234567 9": "1234567", "\n\n\n\n\n\n\n\n\nlate": "late",
	} {
		if got := printable.Clip(text, 8); got != want {
			t.Errorf("%q is clipped to %q, want %q", text, got, want)
		}
	}
}
