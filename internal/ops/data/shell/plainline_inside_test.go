package shell

import (
	"errors"
	"strings"
	"testing"
)

func TestALineThatTheTerminalMayHaveCutDoesNotRun(t *testing.T) {
	for length, want := range map[int]error{terminalLimit - 1: nil, terminalLimit: ErrDropped} {
		var out strings.Builder
		lines := terminalLines{out: &out, plain: NewScript(strings.NewReader(strings.Repeat("x", length) + "\n"))}
		if _, err := lines.Line(false); !errors.Is(err, want) {
			t.Errorf("%d bytes: got %v, want %v: %s", length, err, want, &out)
		}
	}
}
