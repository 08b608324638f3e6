package printable_test

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/printable"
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
