//go:build alone

package session

import (
	"context"
	"regexp"
	"strings"
	"testing"
)

// It runs alone, because an edge tries another region if a machine takes 2 s to answer.
func TestTheBannersBadDeployFailsNoRequestAtAnotherHomeAndRollsBack(t *testing.T) {
	s := two(t, "")
	s.Spec.Workers = 1
	s.Rate = 0
	s.ExitAfter = 0
	var terminal strings.Builder
	s.say = newProgress(&terminal)
	printed := func() string {
		s.say.mu.Lock()
		defer s.say.mu.Unlock()
		return terminal.String()
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	done := begin(ctx, t, s, func() bool { return strings.Contains(printed(), "press Ctrl-C") })

	// follow runs the command that a text names, and looks for patterns in both terminals.
	// N stands for a number above zero.
	follow := func(text string, patterns ...string) string {
		t.Helper()
		_, command, _ := strings.Cut(text, "dev ctl ")
		command, _, _ = strings.Cut(command, "\n")
		before := len(printed())
		out := mustCtl(t, s, strings.Fields(command)...)
		for _, pattern := range patterns {
			want := regexp.MustCompile(strings.NewReplacer("|", `\|`, " ", " +", "N", `[1-9]\d*`).Replace(pattern))
			if !want.MatchString(out) || !want.MatchString(printed()[before:]) {
				t.Errorf("%s: a terminal lacks %q:\n%s", command, pattern, out)
			}
		}
		return out
	}
	working := []string{"| iad | 0 of N | iad |", "| ams | 0 of N | ams |", "| none | 0 of N | ams, iad |"}
	out := follow(printed(), "| iad | N of N | iad |", working[1], "| none | N of N | ams, iad |")
	follow(out, working...)
	follow("dev ctl bad-deploy region ams", working[0], "| ams | N of N | ams |")
	follow("dev ctl delay globals 1ms")
	out = follow("dev ctl bad-deploy region iad", "requests are not counted")
	follow(out, append(working, "rolled 2 machines")...)
	stop()
	if err := <-done; err != nil {
		t.Errorf("%v\n%s", err, printed())
	}
}
