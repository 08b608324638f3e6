package cli_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
)

func TestNoCommandOfAnAlarmSkipsAGuard(t *testing.T) {
	harmless := []string{"--help", "--generation", "--join", "--region", "--role", "--dir", "--ttl", "--service", "--node", "--socket", "-f", "--missing", "--copy-of", "--home"}
	harmless = append(harmless, "--global", "--undo={generation}", "--undo={listed}", "--no-revoke", "--proxy", "--home-only={value}", "--machine")
	for _, r := range alarm.Table() {
		for _, s := range r.Steps {
			for _, word := range s.Command {
				statesGuard := word == "--allow-shrink" && s.Destroys && strings.Contains(s.Text, "its machines are permanently gone")
				if strings.HasPrefix(word, "-") && word != "--" && !slices.Contains(harmless, word) && !statesGuard {
					t.Errorf("%s: %s has the flag %s: list it here if it skips no guard", r.Cause, s.Line(), word)
				}
			}
			if strings.Contains(s.Text, "firebreak ") {
				t.Errorf("%s: a command is part of the text %q", r.Cause, s.Text)
			}
		}
	}
}
