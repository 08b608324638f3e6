package canary_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/router/watch/canary"
)

var row = canary.Row{Topic: canary.Topic{Region: "iad", App: "web"}, Worker: "w1", ID: "m1"}

// bench is a core with three proxies, a, b and c, that watch one app. They answer pings at once
// unless they are mute, and changes only when the test says so. Package internal/lab/sim/canarysim
// tests whole histories.
type bench struct {
	*canary.Core
	now     time.Duration
	mute    bool
	ids     map[string]canary.Watcher
	batches map[string]uint64 // that are not answered
	log     []string          // who got changes, and the orders for the region
}

func newBench() *bench {
	b := &bench{Core: canary.New(), ids: map[string]canary.Watcher{}, batches: map[string]uint64{}}
	for _, name := range []string{"a", "b", "c"} {
		b.ids[name] = b.Join(canary.Hello{Name: name, Checks: true})
		b.Note(canary.Note{Kind: canary.Watched, Change: canary.Change{Row: row}, Watcher: b.ids[name]})
	}
	b.settle()
	return b
}

// settle sends the batches and logs the orders.
func (b *bench) settle() {
	for b.Advance(b.now); len(b.TakeToWake()) > 0; b.Advance(b.now) {
		for _, name := range []string{"a", "b", "c"} {
			switch batch := b.Take(b.ids[name]); {
			case len(batch.Changes) > 0:
				b.batches[name], b.log = batch.End, append(b.log, name)
			case !b.mute:
				b.Answer(b.ids[name], batch.End, "")
			case batch.End != 0:
				b.batches[name] = batch.End
			}
		}
	}
	kinds := map[canary.OrderKind]string{
		canary.Pass: "pass", canary.TakeBack: "take-back", canary.Deny: "deny", canary.Wait: "wait", canary.Resume: "resume",
	}
	for _, o := range b.Orders("iad") {
		b.log = append(b.log, kinds[o.Kind])
	}
}

// do carries out one step of a script: a duration to wait, or a verb and perhaps a proxy.
func (b *bench) do(step string) {
	verb, name, _ := strings.Cut(step, ":")
	switch verb {
	case "change":
		b.Note(canary.Note{Kind: canary.Changed, Change: canary.Change{Row: row, Version: 1, Machine: "a machine"}})
	case "answer":
		b.Answer(b.ids[name], b.batches[name], "")
	case "fail":
		b.Answer(b.ids[name], b.batches[name], "it is broken")
	case "leave":
		b.Leave(b.ids[name])
	case "release":
		b.Release("iad", "w1", "")
	case "deny":
		b.Deny("iad", "w1", "")
	case "off":
		b.SetOff(true)
	case "mute":
		b.mute = true
	case "freeze": // the router does not run
		b.now += 30 * time.Second
	}
	pause, _ := time.ParseDuration(verb)
	b.settle()
	for end := b.now + pause; b.now < end; b.settle() {
		b.now += 10 * time.Millisecond
	}
}

func TestChangesGoToProxiesByTheRules(t *testing.T) {
	for _, c := range []struct{ name, script, want string }{
		{"one proxy goes first", "change 200ms", "a"},
		{"its answer passes the change", "change answer:a 1m", "a pass"},
		{"the second follows after 250 ms", "change 260ms", "a b"},
		{"or when the first is gone", "change leave:a 20ms", "a b"},
		{"a late answer counts", "change 5s answer:a", "a b wait pass resume"},
		{"a failed check takes the change back", "change fail:a 20ms", "a b take-back"},
		{"after two failed checks, one tries again soon", "change fail:a 20ms fail:b 520ms", "a b take-back take-back a"},
		{"but not at once", "change fail:a 20ms fail:b 450ms", "a b take-back take-back"},
		{"failed checks do not hurry the third", "change fail:a 20ms fail:b 20ms leave:a leave:b 9s", "a b take-back take-back wait"},
		{"two that hang keep it from the third", "change 1m", "a b wait"},
		{"after two that are gone the third waits", "change leave:a 20ms leave:b 9s", "a b wait"},
		{"for ten seconds", "change leave:a 20ms leave:b 11s", "a b wait c"},
		{"an operator releases it", "change 5s release", "a b wait pass resume"},
		{"a denial outlasts a late answer", "change 5s deny answer:a", "a b wait deny resume"},
		{"switched off, everything passes", "change 5s off", "a b wait pass resume"},
		{"a change waits while all are late", "mute 12s change 5s answer:c", "wait c"},
		{"until all are silent for ten seconds", "mute 12s change 9s", "wait pass resume"},
		{"it does not wait for two", "mute 12s leave:c change", "pass"},
		{"a pause of the router is not their silence", "mute 10500ms freeze change answer:c", "c"},
		{"nor is it during a trial", "mute change 2s freeze answer:c", "a wait c"},
		{"pauses do not make a change wait for ever", "mute 10500ms freeze change freeze freeze", "wait pass resume"},
		{"a trial without a second ends after ten seconds", "mute change 12s", "a wait pass resume"},
	} {
		b := newBench()
		for _, step := range strings.Fields(c.script) {
			b.do(step)
		}
		if got := strings.Join(b.log, " "); got != c.want {
			t.Errorf("%s: %q gives %q, want %q", c.name, c.script, got, c.want)
		}
	}
}

func TestAWaitBecomesAnAlarmAfterFifteenSeconds(t *testing.T) {
	b := newBench()
	b.do("change")
	for _, step := range []string{"14s", "3s"} {
		b.do(step)
		holds := b.Holds()
		if len(holds) != 1 || fmt.Sprint(holds[0].Proxies) != "[a b]" || holds[0].Trouble != (b.now > canary.TroubleAfter) {
			t.Errorf("after %v: %+v", b.now, holds)
		}
	}
}
