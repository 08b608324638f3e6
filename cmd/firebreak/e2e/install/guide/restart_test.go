//go:build integration

package guide

import (
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// brokenFleet plays three hosts, of which h2 has the fault that $FAULT names.
const brokenFleet = `
sleep() { :; }
ssh() {
  case "$FAULT $*" in "key root@h2 firebreak config check"*) return 2 ;; esac
  [ "$2" = systemctl ] || return 0
  last=${1#root@}
  echo "restarted $last"
  [ "$FAULT $last" != "start h2" ]
}
firebreak() { [ "$FAULT $last" != "alarm h2" ] || return 4; }
`

func TestRestartStopsAtTheFirstHostThatDoesNotComeBack(t *testing.T) {
	needPrograms(t, "bash")
	function := regexp.MustCompile(`(?ms)^restart\(\) \{.*?^\}\n`).FindString(script(t, []page{{name: "upgrade.md"}}))
	for fault, want := range map[string][]string{"none": {"h1", "h2", "h3"}, "key": {"h1"}, "start": {"h1", "h2"}, "alarm": {"h1", "h2"}} {
		// Without -e, as in a reader's shell.
		out, err := exec.CommandContext(t.Context(), "bash", "-c", "FAULT="+fault+brokenFleet+function+"restart region h1 h2 h3").CombinedOutput()
		got := regexp.MustCompile(`restarted h\d`).FindAllString(string(out), -1)
		for i := range got {
			got[i] = strings.TrimPrefix(got[i], "restarted ")
		}
		if failed := fault != "none"; !slices.Equal(got, want) || (err != nil) != failed || strings.Contains(string(out), "stopped at h2") != failed {
			t.Errorf("fault %s: restarted %v, want %v; %v, output:\n%s", fault, got, want, err, out)
		}
	}
}
