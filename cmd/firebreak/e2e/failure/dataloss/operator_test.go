//go:build integration

package dataloss

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

// status returns all alarms, with their effects. The error is nil only if status is clean.
func (f *fleet) status() (all []alarm.Alarm, _ error) {
	r := f.Operator.Try(f.t, "status", "--json")
	if r.Code == 0 {
		return nil, nil
	}
	var answer struct{ Attention []alarm.Alarm }
	_ = json.Unmarshal([]byte(r.Out), &answer) // there is no output if no router answers
	text := fmt.Sprintf("status exits with %d: %s", r.Code, r.Err)
	for _, root := range answer.Attention {
		for _, a := range append([]alarm.Alarm{root}, root.Effects...) {
			all = append(all, a)
			text += fmt.Sprintf("\n  %s: %s: %s", a.Cause, a.Title, a.What)
		}
	}
	return all, errors.New(text)
}

// settle waits until the fleet has all that is expected, and status is clean. Call it before the first loss.
func (f *fleet) settle() {
	f.t.Helper()
	harness.AwaitCommands(f.t, "the fleet is complete", func() error {
		_, err := f.status()
		return cmp.Or(err, f.missing())
	})
}

// seen waits until status shows a host that answers, with at least so many machines. A router misses
// only what it has seen, so a host or table that is lost before the router's next check raises no alarm.
func (f *fleet) seen(h *host, machines int) {
	f.t.Helper()
	type process struct {
		Name     string
		Answers  bool
		Machines int
	}
	matches := func(p process) bool { return p.Name == h.Name && p.Answers && p.Machines >= machines }
	harness.AwaitCommands(f.t, "status shows "+h.Name, func() error {
		r := f.Operator.Try(f.t, "status", "--json")
		var answer struct{ Nodes []process }
		if json.Unmarshal([]byte(r.Out), &answer) != nil || !slices.ContainsFunc(answer.Nodes, matches) {
			return errors.New(r.String())
		}
		return nil
	})
}

// noticed waits until status is not clean. Call it while processes are down: a router's status may be
// two seconds old, and recover must not see one from before the loss.
func (f *fleet) noticed() {
	f.t.Helper()
	harness.AwaitCommands(f.t, "status shows the loss", func() error {
		if _, err := f.status(); err == nil {
			return errors.New("it is clean")
		}
		return nil
	})
}

// await repeats status until done returns nil. It fails the test if status is clean both before and
// after a moment at which data is missing.
func (f *fleet) await(what string, done func(all []alarm.Alarm, unclean error) error) {
	f.t.Helper()
	harness.AwaitCommands(f.t, what, func() error {
		all, err := f.status()
		if err != nil {
			return done(all, err)
		}
		if lack := f.missing(); lack != nil {
			if _, err := f.status(); err == nil && f.missing() != nil {
				f.t.Fatalf("status is clean, but %v", lack)
			}
			return lack
		}
		return done(nil, nil)
	})
}

// step waits until an alarm of a cause names a command that begins with some words, and returns its arguments.
func (f *fleet) step(cause alarm.Cause, command string) (args []string) {
	f.t.Helper()
	f.await(fmt.Sprintf("%s names %s", cause, command), func(all []alarm.Alarm, unclean error) error {
		found := f.commands(slices.DeleteFunc(all, func(a alarm.Alarm) bool { return a.Cause != cause }), command)
		if len(found) == 0 {
			return cmp.Or(unclean, errors.New("status is clean"))
		}
		args = found[0]
		return nil
	})
	return args
}

// recover waits until status is clean and nothing is missing. Meanwhile it runs the commands of alarms
// that begin with one of chosen: many steps have a condition that only the operator can judge.
func (f *fleet) recover(chosen ...string) {
	f.t.Helper()
	f.followUntil("the fleet has recovered", func(unclean error) error { return unclean }, chosen...)
}

// followUntil is recover with another goal. Each command runs once, and must succeed. Status is read
// again after each, because one remedy may end several alarms.
func (f *fleet) followUntil(what string, goal func(unclean error) error, chosen ...string) {
	f.t.Helper()
	done := map[string]bool{}
	for {
		var next []string
		f.await(what+", or status names a command", func(all []alarm.Alarm, unclean error) error {
			for _, command := range chosen {
				for _, args := range f.commands(all, command) {
					if !done[strings.Join(args, " ")] {
						next = args
						return nil
					}
				}
			}
			return goal(unclean)
		})
		if next == nil {
			return
		}
		line := strings.Join(next, " ")
		done[line] = true
		f.t.Logf("firebreak %s: %v", line, f.Operator.Run(f.t, next...))
	}
}

// commands returns the arguments of the alarms' commands that begin with some words.
func (f *fleet) commands(all []alarm.Alarm, command string) (out [][]string) {
	for _, a := range all {
		for _, s := range a.Steps {
			if !strings.HasPrefix(s.Line()+" ", "firebreak "+command+" ") {
				continue
			}
			args := f.filled(s.Command[1:])
			if h := f.hosts[path.Base(s.Host)]; h != nil {
				args = h.local(args)
			}
			out = append(out, args)
		}
	}
	return out
}

// printed returns the arguments of the first command in a text that begins with some words. The command
// ends with its line, or at a quote.
func (f *fleet) printed(text, command string) []string {
	f.t.Helper()
	line := regexp.MustCompile(`firebreak ` + regexp.QuoteMeta(command) + `[^'\n]*`).FindString(text)
	if line == "" {
		f.t.Fatalf("no command %q in:\n%s", command, text)
	}
	return f.filled(strings.Fields(line)[1:])
}

func (f *fleet) filled(words []string) (out []string) {
	for _, w := range words {
		out = append(out, cmp.Or(f.fill[w], w))
	}
	return out
}
