package docker

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/region/worker"
)

// follower lists a source only when its Watch says so, which proves that each change is noticed.
type follower struct {
	t       *testing.T
	source  worker.Source
	changed chan struct{}
	ended   chan error
	last    []worker.Machine
}

func follow(t *testing.T, source worker.Source) *follower {
	f := &follower{t: t, source: source, changed: make(chan struct{}, 1), ended: make(chan error, 1)}
	f.watch()
	return f
}

func (f *follower) watch() {
	var watch sync.WaitGroup
	f.t.Cleanup(watch.Wait)
	watch.Go(func() {
		f.ended <- f.source.Watch(f.t.Context(), func() {
			select {
			case f.changed <- struct{}{}:
			default:
			}
		})
	})
}

// until waits until the machines are as wanted, each described by show.
func (f *follower) until(show func(worker.Machine) string, want ...string) {
	f.t.Helper()
	ctx, cancel := context.WithTimeout(f.t.Context(), time.Minute)
	defer cancel()
	for !slices.Equal(want, showAll(f.last, show)) {
		select {
		case <-f.changed:
		case err := <-f.ended:
			f.t.Fatalf("Watch: %v", err)
		case <-ctx.Done():
			f.t.Fatalf("machines (-want +got):\n%s", cmp.Diff(want, showAll(f.last, show)))
		}
		var err error
		if f.last, err = f.source.List(ctx); err != nil {
			f.t.Fatalf("List: %v", err)
		}
	}
}

func showAll(machines []worker.Machine, show func(worker.Machine) string) (lines []string) {
	for _, m := range machines {
		lines = append(lines, show(m))
	}
	return lines
}

// sockets shows a machine as "ID APP [ADDRESSES] [SERVICES]", or as "ID: ERROR".
func sockets(m worker.Machine) string {
	if m.Err != nil {
		return m.ID + ": " + m.Err.Error()
	}
	return fmt.Sprint(m.ID, " ", m.App, " ", m.Addresses, " ", m.Services)
}

// condition shows a machine as "ID STATE HEALTH".
func condition(m worker.Machine) string {
	state := []string{"running", "starting", "started", "stopping", "terminating"}[m.State]
	health := []string{"unchecked", "passing", "warning", "failing", "pending"}[m.Health]
	return m.ID + " " + state + " " + health
}
