//go:build integration

package cli_test

import (
	"cmp"
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
)

// find returns the alarm of a cause, also if it follows from another one. In a fleet-wide list
// it looks at the scene's region only. answered is false if out has no list of alarms.
func (s *scene) find(cause alarm.Cause, fleetWide bool, out string) (found *alarm.Alarm, answered bool) {
	var told struct{ Attention []alarm.Alarm }
	if json.Unmarshal([]byte(out), &told) != nil {
		return nil, false
	}
	all := told.Attention
	for _, t := range told.Attention {
		all = append(all, t.Effects...)
	}
	for _, t := range all {
		region, _, _ := strings.Cut(cmp.Or(t.Args["region"], t.Args["worker"], t.Args["home"], strings.TrimPrefix(t.Where[0], "region ")), "/")
		if t.Cause == cause && (region == s.region || !fleetWide) {
			return &t, true
		}
	}
	return nil, true
}

// seen is an alarm, and the command that has printed it.
type seen struct {
	alarm.Alarm
	scene *scene
	by    []string
}

// shows waits until a command prints an alarm. Without a command it runs status.
func (s *scene) shows(cause alarm.Cause, command ...string) seen {
	s.t.Helper()
	if len(command) == 0 {
		command = []string{"status"}
	}
	return s.showsWith(cause, "", command...)
}

// showsWith also waits for a text in the alarm.
func (s *scene) showsWith(cause alarm.Cause, text string, command ...string) seen {
	s.t.Helper()
	s.t.Log("waiting for", cause, text)
	out := seen{scene: s, by: append(slices.Clone(command), "-o", "json")}
	s.polls(out.by, func(o outcome) bool {
		t, _ := s.find(cause, command[0] == "status", o.out)
		if t != nil {
			out.Alarm = *t
		}
		return t != nil && strings.Contains(t.What, text)
	})
	return out
}

// ends waits until the alarm is over.
func (t seen) ends() {
	t.scene.t.Helper()
	t.scene.t.Log("waiting for the end of", t.Cause)
	t.scene.polls(t.by, func(o outcome) bool {
		found, answered := t.scene.find(t.Cause, t.by[0] == "status", o.out)
		return answered && found == nil
	})
}

// polls repeats a command that only reads, until want accepts its outcome.
func (s *scene) polls(args []string, want func(outcome) bool) {
	s.t.Helper()
	repeat(s.t, func() outcome { return s.looks(args) }, want, args)
}

var argument = regexp.MustCompile(`\\\{[a-z_]+\\\}`)

// step returns the arguments of the step that has an index in the alarm's row, as printed, and the
// person on the host that the step names.
func (t seen) step(index int) (person, []string) {
	s := t.scene
	s.t.Helper()
	rows := alarm.Table()
	template := rows[slices.IndexFunc(rows, func(r alarm.Row) bool { return r.Cause == t.Cause })].Steps[index].Text
	pattern := regexp.MustCompile("^" + argument.ReplaceAllString(regexp.QuoteMeta(template), ".+") + "$")
	i := slices.IndexFunc(t.Steps, func(s alarm.Step) bool { return pattern.MatchString(s.Text) })
	if i < 0 {
		s.t.Fatalf("%s lacks the step %q: %+v", t.Cause, template, t.Steps)
	}
	step, me := t.Steps[i], s.me
	if !strings.Contains(t.What, step.Line()) {
		s.t.Errorf("%q is not in the text %q", step.Line(), t.What)
	}
	if step.Host != "" {
		h := s.hosts[step.Host]
		if h == nil {
			s.t.Fatalf("%s: no host %q", t.Cause, step.Host)
		}
		me = me.on(&h.worker)
	}
	s.ran.Store(stepID{t.Cause, index}, true)
	return me, step.Command[1:]
}

// run runs the command of a step once. It must succeed and print a text.
func (t seen) run(index int, text string, more ...string) seen {
	t.scene.t.Helper()
	me, args := t.step(index)
	me.acts(prints(text), slices.Concat(args, more)...)
	return t
}

// isGuarded runs the command of a step once. A guard must refuse it with the name of a flag.
func (t seen) isGuarded(index int, flag string) seen {
	t.scene.t.Helper()
	me, args := t.step(index)
	me.acts(refusedFor(flag), args...)
	return t
}

// tryPrints repeats the command of a step that only shows something, until it prints a text. Its
// answer may be partial, because other cases stop nodes.
func (t seen) tryPrints(index int, text string) seen {
	t.scene.t.Helper()
	me, args := t.step(index)
	me.sees(func(o outcome) bool { return (ok(o) || o.code == exit.Partial) && strings.Contains(o.out, text) }, args...)
	return t
}
