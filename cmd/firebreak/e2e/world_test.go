package e2e

import (
	"context"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
)

// world is a fleet in this process: one global node, one router, and
// regions of workers of which the first two are gateways.
type world struct {
	*real.Fleet
	t *testing.T
}

// newWorld starts a fleet, which ends with the test.
func newWorld(t *testing.T, workers int, regions ...fleet.Region) *world {
	t.Helper()
	return newWorldOf(t, devfleet.Spec{Regions: regions, Workers: workers, Globals: 1, Routers: 1})
}

// newWorldOf is newWorld for a fleet of another shape.
func newWorldOf(t *testing.T, spec devfleet.Spec) *world {
	t.Helper()
	// A child that copies nothing: package checkpoint's tests have real ones.
	return openWorld(t, real.Config{Spec: spec, Copies: t.TempDir(), Binary: "cat"})
}

func openWorld(t *testing.T, cfg real.Config) *world {
	t.Helper()
	f, err := real.Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := f.Close(); err != nil {
			t.Error(err)
		}
	})
	if err := f.StartAll(t.Context()); err != nil {
		t.Fatal(err)
	}
	return &world{f, t}
}

// until repeats try until it succeeds; within a minute, or the test fails and
// names what was waited for.
func (w *world) until(what string, try func(context.Context) error) {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), time.Minute)
	defer cancel()
	exectest.Poll{Within: time.Minute, Every: 20 * time.Millisecond}.Until(w.t, what, func() error { return try(ctx) })
}
