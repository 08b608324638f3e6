//go:build integration

package sources

import (
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/region/worker"
)

// follower uses a source in the test's process. It lists only when Watch says so, so what it sees
// also shows that Watch has reported it.
type follower struct {
	w       *world
	changed chan struct{}

	mu       sync.Mutex
	machines []worker.Machine
	err      error    // of the last List or Watch
	history  []string // the summaries of all lists since the last call of seen, without repeats
}

func (w *world) follow(source worker.Source, err error) *follower {
	w.must(err)
	f := &follower{w: w, changed: make(chan struct{}, 1)}
	ctx := w.t.Context()
	var running sync.WaitGroup
	w.t.Cleanup(running.Wait)
	running.Go(func() {
		for backoff.Wait(ctx, 50*time.Millisecond) == nil {
			if err := source.Watch(ctx, f.wake); err != nil {
				f.record(nil, err)
			}
		}
	})
	running.Go(func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-f.changed:
				f.record(source.List(ctx))
			}
		}
	})
	return f
}

func (f *follower) wake() {
	select {
	case f.changed <- struct{}{}:
	default:
	}
}

func (f *follower) record(machines []worker.Machine, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.err = err; err != nil {
		return
	}
	f.machines = machines
	if n, text := len(f.history), summary(machines); n == 0 || f.history[n-1] != text {
		f.history = append(f.history, text)
	}
}

// summary has the app, state and health of each machine.
func summary(machines []worker.Machine) string {
	var parts []string
	for _, m := range machines {
		parts = append(parts, fmt.Sprint(m.App, " ", [...]string{"running", "starting", "started", "stopping", "terminating"}[m.State],
			" ", [...]string{"unchecked", "passing", "warning", "failing", "pending"}[m.Health]))
	}
	return strings.Join(parts, ", ")
}

// await waits for a list with this summary, and returns it.
func (f *follower) await(want string) []worker.Machine {
	f.w.t.Helper()
	return f.awaitList(want, func(machines []worker.Machine) bool { return summary(machines) == want })
}

func (f *follower) awaitList(what string, holds func([]worker.Machine) bool) (machines []worker.Machine) {
	f.w.t.Helper()
	harness.Await(f.w.t, what, func() error {
		f.mu.Lock()
		defer f.mu.Unlock()
		if machines = f.machines; f.err == nil && !holds(machines) {
			return fmt.Errorf("the source lists %+v", machines)
		}
		return f.err
	})
	return machines
}

// awaitError waits for an error that contains text.
func (f *follower) awaitError(text string) {
	f.w.t.Helper()
	harness.Await(f.w.t, "an error with "+text, func() error {
		f.mu.Lock()
		defer f.mu.Unlock()
		if f.err == nil || !strings.Contains(f.err.Error(), text) {
			return fmt.Errorf("the error is %v", f.err)
		}
		return nil
	})
}

// seen returns the summaries of the lists since its last call.
func (f *follower) seen() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	history := f.history
	f.history = nil
	return history
}
