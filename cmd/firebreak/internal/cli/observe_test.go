package cli_test

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

// comesTo repeats a command that only reads, until want accepts its outcome.
func comesTo(t *testing.T, want func(outcome) bool, args ...string) outcome {
	t.Helper()
	return repeat(t, func() outcome { return run(t, "", args...) }, want, args)
}

// repeat calls run until want accepts its outcome. args are the arguments of the command, which must
// only read. The pauses grow, because each run costs several TLS handshakes.
func repeat(t *testing.T, run func() outcome, want func(outcome) bool, args []string) outcome {
	t.Helper()
	if !harness.IsObservation(args...) {
		t.Fatalf("%q may change the fleet, so it must not be repeated: wait for what it needs, and run it once", args)
	}
	end := time.After(2 * time.Minute)
	for pause := 25 * time.Millisecond; ; pause = min(2*pause, longestPause) {
		got := run()
		if want(got) {
			return got
		}
		select {
		case <-end:
			t.Fatalf("%q goes on with %v", args, got)
		case <-time.After(pause):
		}
	}
}

const longestPause = 500 * time.Millisecond

// longTimeout is a flag for a command that runs once. The default is too short for a busy host.
const longTimeout = "--timeout=50s"

// once runs a command one time, and fails the test unless want accepts its outcome.
func once(t *testing.T, want func(outcome) bool, args ...string) {
	t.Helper()
	if got := run(t, "", append(slices.Clone(args), longTimeout)...); !want(got) {
		t.Fatalf("%q: %v", args, got)
	}
}

// addRegion waits until the global node that flags name serves, and then runs region add.
func addRegion(t *testing.T, arguments string, flags ...string) {
	t.Helper()
	comesTo(t, ok, words("region list", flags...)...)
	once(t, ok, words("region add "+arguments, flags...)...)
}

func ok(o outcome) bool { return o.code == exit.Complete }

// listedProcess is a process in the JSON of status.
type listedProcess struct {
	Name    string
	Answers bool
	Members []struct{ Node, State string }
}

// processIn returns a process from the JSON of status. It is zero if status does not list the name.
func processIn(o outcome, name string) listedProcess {
	var status struct{ Nodes []listedProcess }
	_ = json.Unmarshal([]byte(o.out), &status) // a command that fails prints no JSON
	for _, p := range status.Nodes {
		if p.Name == name {
			return p
		}
	}
	return listedProcess{}
}

// reaches accepts the JSON of status if a process answers.
func reaches(name string) func(outcome) bool {
	return func(o outcome) bool { return processIn(o, name).Answers }
}

// hasLost accepts the JSON of status if a node knows a peer, and no longer takes it for alive. The
// node can then evict the peer.
func hasLost(node, peer string) func(outcome) bool {
	return func(o outcome) bool {
		for _, m := range processIn(o, node).Members {
			if m.Node == peer {
				return m.State != alarm.Alive && m.State != alarm.Suspected
			}
		}
		return false
	}
}
