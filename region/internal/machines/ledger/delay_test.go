package ledger_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/throttle"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/region/internal/machines/ledger"
	"github.com/firebreak-dev/firebreak/region/machine"
	"github.com/firebreak-dev/firebreak/region/table"
)

// delaying is a store that calls meanwhile once, in place of the next delay.
type delaying struct {
	store.Store
	meanwhile func()
}

func (d *delaying) Update(ctx context.Context, fn func(store.Tx) error) (store.Commit, error) {
	if meanwhile := d.meanwhile; meanwhile != nil && throttle.ModeOf(ctx) == throttle.BeforeCommit {
		d.meanwhile = nil
		relock := throttle.Unlock(ctx)
		meanwhile()
		relock()
	}
	return d.Store.Update(ctx, fn)
}

// request is a client's call to the ledger.
type request func(context.Context, *ledger.Ledger) error

func release(image string, health claim.Health, ids ...string) (list []machine.Input) {
	for _, id := range ids {
		m := in(id, claim.Started)
		m.Machine.Image = image
		m.Health = health
		list = append(list, m)
	}
	return list
}

func publishing(list []machine.Input) request {
	return func(ctx context.Context, l *ledger.Ledger) error {
		_, err := l.Publish(ctx, list)
		return err
	}
}

func reconciling(list []machine.Input) request {
	return func(ctx context.Context, l *ledger.Ledger) error {
		_, err := l.Reconcile(ctx, list, true)
		return err
	}
}

func checking(status claim.Health) request {
	return func(ctx context.Context, l *ledger.Ledger) error {
		_, err := l.SetHealth(ctx, []table.HealthRow{{ID: "a", Status: status}})
		return err
	}
}

func withdrawing(ctx context.Context, l *ledger.Ledger) error {
	_, _, err := l.Withdraw(ctx, []fleet.MachineID{"a", "new"}, claim.Withdrawn)
	return err
}

func draining(ctx context.Context, l *ledger.Ledger) error {
	_, _, err := l.SetDrained(ctx, []fleet.MachineID{"a"}, true)
	return err
}

func takingOver(ctx context.Context, l *ledger.Ledger) error {
	_, _, err := l.TakeOver(ctx, release("taken", claim.Passing, "a", "b"), 0)
	return err
}

func takingOverInPlace(ctx context.Context, l *ledger.Ledger) error {
	m := in("a", claim.Starting)
	m.Existing = true
	_, _, err := l.TakeOver(ctx, []machine.Input{m}, 0)
	return err
}

// playRequests returns the running machines after two requests, and whether the first was delayed.
// With overtake, the second runs during that delay.
func playRequests(t *testing.T, first, second request, overtake bool) (rows string, delayed bool) {
	w := newWorld(t)
	w.publish(release("old", 0, "a", "b")...)
	slow := &delaying{Store: w.store}
	l, err := ledger.New(ledger.Config{Region: "iad", Worker: "w1", Store: slow, Index: w.hub, Peers: w.peers})
	if err != nil {
		t.Fatal(err)
	}
	run := func(r request) {
		if err := r(t.Context(), l); err != nil {
			t.Error(err)
		}
	}
	slow.meanwhile = func() {
		if delayed = true; overtake {
			run(second)
		}
	}
	if run(first); !overtake {
		run(second)
	}
	for _, id := range []string{"a", "b", "new"} {
		if m, ok := w.row(id); ok && m.State != claim.Ended {
			rows += fmt.Sprintln(id, m.State, m.Image, m.Metadata)
		}
	}
	w.scan(table.Health, func(r store.Row) { rows += fmt.Sprintln(r[1], r[2]) })
	return rows, delayed
}

func TestADelayedCallDoesNotUndoALaterOne(t *testing.T) {
	for firstName, first := range map[string]request{
		"publish":   publishing(release("first", claim.Passing, "a", "b", "new")),
		"reconcile": reconciling(release("first", claim.Passing, "a", "new")),
		"pass":      checking(claim.Passing),
	} {
		for secondName, second := range map[string]request{
			"publish":            publishing(release("second", 0, "a", "b")),
			"publish failing":    publishing(release("second", claim.Failing, "a")),
			"reconcile":          reconciling(release("second", 0, "b")),
			"fail":               checking(claim.Failing),
			"withdraw":           withdrawing,
			"drain":              draining,
			"take over in place": takingOverInPlace,
			"take over":          takingOver,
		} {
			want, _ := playRequests(t, first, second, false)
			if got, delayed := playRequests(t, first, second, true); got != want || !delayed {
				t.Errorf("%s overtakes %s (delayed: %v), and leaves:\n%swant:\n%s", secondName, firstName, delayed, got, want)
			}
		}
	}
}

func TestCallsThatTakeTrafficAwayDoNotWait(t *testing.T) {
	for name, r := range map[string]request{
		"fail": checking(claim.Failing), "withdraw": withdrawing, "drain": draining,
		"publish failing": publishing(release("old", claim.Failing, "a")),
	} {
		if _, delayed := playRequests(t, r, withdrawing, true); delayed {
			t.Errorf("%s has waited", name)
		}
	}
}

// slowly is a store in which each write that may wait does so, until the test closes its channel.
type slowly struct {
	store.Store
	waits chan chan struct{}
}

func (s slowly) Update(ctx context.Context, fn func(store.Tx) error) (store.Commit, error) {
	wait := func() {
		defer throttle.Unlock(ctx)()
		turn := make(chan struct{})
		s.waits <- turn
		<-turn
	}
	switch throttle.ModeOf(ctx) {
	case throttle.BeforeCommit:
		wait()
	case throttle.Urgent:
		defer wait()
	}
	return s.Store.Update(ctx, fn)
}

// start runs a request until it waits. Finish runs the rest.
func (s slowly) start(t *testing.T, l *ledger.Ledger, r request) (finish func()) {
	done := make(chan error)
	go func() { done <- r(t.Context(), l) }()
	turn := <-s.waits
	return func() {
		for {
			close(turn)
			select {
			case turn = <-s.waits:
			case err := <-done:
				if err != nil {
					t.Error(err)
				}
				return
			}
		}
	}
}

func TestADelayedPublishDoesNotUndoALaterCallThatWaitsToo(t *testing.T) {
	for name, second := range map[string]request{"withdraw": withdrawing, "reconcile": reconciling(release("", 0, "b"))} {
		w := newWorld(t)
		slow := slowly{w.store, make(chan chan struct{})}
		l, err := ledger.New(ledger.Config{Region: "iad", Worker: "w1", Store: slow, Index: w.hub, Peers: w.peers})
		if err != nil {
			t.Fatal(err)
		}
		finishFirst := slow.start(t, l, publishing(release("", 0, "new")))
		finishSecond := slow.start(t, l, second)
		finishFirst()
		finishSecond()
		if m, _ := w.row("new"); m.State == claim.Started {
			t.Errorf("the machine runs after the %s", name)
		}
	}
}
