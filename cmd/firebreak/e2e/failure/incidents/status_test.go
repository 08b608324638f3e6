//go:build integration

package incidents

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cli"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

// pollPause is longer than that of the harness, because status -o json connects to every process.
const pollPause = time.Second

// run runs a command once, as an operator who has set a certificate and a router.
func (f *fleet) run(args ...string) exectest.Result {
	f.t.Helper()
	return f.terminal().Try(f.t, args...)
}

// must runs a command once, and returns its output. The command has to succeed.
func (f *fleet) must(args ...string) string {
	f.t.Helper()
	return f.terminal().Run(f.t, args...).Out
}

// terminal returns the operator's host, set up for the router that the operator asks now.
func (f *fleet) terminal() *harness.Host {
	files := f.operator()
	f.hub.Env = []string{"FIREBREAK_CERT=" + files.Cert, "FIREBREAK_KEY=" + files.Key, "FIREBREAK_CA=" + files.CA, "FIREBREAK_ROUTER=" + f.router.grpc()}
	return f.hub
}

// runInside runs a command in this process, which costs a fraction of a start of the binary. The
// arguments have to name the process to ask.
func (f *fleet) runInside(args ...string) exectest.Result {
	ctx, cancel := context.WithTimeout(f.t.Context(), harness.Patience)
	defer cancel()
	files := f.operator()
	args = append(args, "--cert", files.Cert, "--key", files.Key, "--ca", files.CA)
	var out, errs strings.Builder
	code := cli.Main(ctx, cli.Config{Args: args, Out: &out, Err: &errs})
	return exectest.Result{Code: code, Out: out.String(), Err: errs.String()}
}

// eventually waits until a function returns nil. The function must change nothing.
func (f *fleet) eventually(what string, holds func() error) {
	f.t.Helper()
	exectest.Poll{Within: harness.Patience, Every: pollPause}.Until(f.t, what, holds)
}

// status is the output of firebreak status.
type status struct {
	Attention []alarm.Alarm
	Nodes     []node
}

type node struct {
	Region, Name string
	Answers      bool
	Ready        bool
	Members      []member
}

type member struct {
	Node, State string
	Connected   bool
}

// status runs firebreak status. Its exit code has to be 0 exactly if it names no alarm.
func (f *fleet) status(flags ...string) (s status) {
	f.t.Helper()
	if f.scraper != nil {
		_, _ = f.fetch(*f.scraper, "/metrics") // fails while the router is down
	}
	if len(flags) == 0 {
		flags = []string{"--router", f.router.grpc()}
	}
	r := f.runInside(append([]string{"status", "-o", "json"}, flags...)...)
	if err := json.Unmarshal([]byte(r.Out), &s); err != nil {
		f.t.Fatalf("status %q: %v: %v", flags, err, r)
	}
	if (r.Code == 0) != (len(s.Attention) == 0) || !slices.Contains([]int{0, exit.Partial, exit.Unanswered, exit.Denied}, r.Code) {
		f.t.Fatalf("status %q exits with %d: %s%v", flags, r.Code, r.Err, s)
	}
	return s
}

// await waits until the status at a router passes a check, and returns it.
func (f *fleet) await(what string, router *process, holds func(status) error) status {
	f.t.Helper()
	return f.awaitWith(what, []string{"--router", router.grpc()}, holds)
}

func (f *fleet) awaitWith(what string, flags []string, holds func(status) error) (s status) {
	f.t.Helper()
	start, last := time.Now(), ""
	f.eventually(what, func() error {
		s = f.status(flags...)
		if roots := s.roots(); roots != last {
			f.t.Logf("%5.1f s    … %s", time.Since(start).Seconds(), roots)
			last = roots
		}
		if err := holds(s); err != nil {
			return fmt.Errorf("%w; status says:%v", err, s)
		}
		return nil
	})
	return s
}

func (s status) String() string {
	var b strings.Builder
	for _, t := range s.Attention {
		fmt.Fprintf(&b, "\n  %s at %s: %s", t.Cause, t.Where, t.Text)
		for _, e := range t.Effects {
			fmt.Fprintf(&b, "\n      %s at %s (stale: %t): %s", e.Cause, e.Where, e.Stale, e.Text)
		}
	}
	return b.String()
}

// roots returns the root alarms in one short line.
func (s status) roots() (line string) {
	for _, t := range s.Attention {
		line += fmt.Sprint(t.Cause, t.Where, " ")
	}
	return line
}

// all returns the root alarms and their effects.
func (s status) all() (out []alarm.Alarm) {
	for _, t := range s.Attention {
		out = append(append(out, t), t.Effects...)
	}
	return out
}

func (s status) answers(name string) bool {
	for _, n := range s.Nodes {
		if alarm.NodePath(n.Region, n.Name) == name {
			return n.Answers
		}
	}
	return false
}

func (s status) isQuiet() error {
	if len(s.Attention) > 0 {
		return errors.New("want no alarm")
	}
	return nil
}

func (s status) hasAnswersOf(all []*process) error {
	for _, p := range all {
		if !s.answers(p.String()) {
			return fmt.Errorf("want an answer of %v", p)
		}
	}
	return nil
}

// only returns a check for one line, with one of some causes at a place. Commas separate several places.
func only(place string, causes ...alarm.Cause) func(status) error {
	return func(s status) error {
		if len(s.Attention) != 1 || !slices.Contains(causes, s.Attention[0].Cause) || strings.Join(s.Attention[0].Where, ",") != place {
			return fmt.Errorf("want only %s at %s", causes, place)
		}
		return nil
	}
}

// has returns a check for a cause at a place, as a root or as an effect.
func has(place string, cause alarm.Cause) func(status) error {
	return func(s status) error {
		if !slices.ContainsFunc(s.all(), func(t alarm.Alarm) bool { return t.Cause == cause && slices.Contains(t.Where, place) }) {
			return fmt.Errorf("want %s at %s", cause, place)
		}
		return nil
	}
}

// names reports whether a root or an effect at a place has one of some kinds.
func (s status) names(place string, kinds []alarm.Kind) bool {
	return slices.ContainsFunc(s.all(), func(t alarm.Alarm) bool { return slices.Contains(kinds, t.Kind) && slices.Contains(t.Where, place) })
}

// hasMember returns nil if the process that was asked sees a peer in a state.
func (s status) hasMember(peer *process, state string) error {
	for _, m := range s.Nodes[0].Members {
		if m.Node == peer.id.Name && m.State == state {
			return nil
		}
	}
	return fmt.Errorf("want %v %s among %v", peer, state, s.Nodes[0].Members)
}

// hasLost returns nil if the process that was asked no longer takes a peer for alive.
func (s status) hasLost(peer *process) error {
	if len(s.Nodes) == 0 || !s.Nodes[0].Answers {
		return errors.New("want an answer")
	}
	for _, m := range s.Nodes[0].Members {
		if m.Node == peer.id.Name && (m.Connected || m.State == alarm.Alive || m.State == "suspected") {
			return fmt.Errorf("it sees %+v", m)
		}
	}
	return nil
}
