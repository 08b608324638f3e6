package fleetbench

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/lab/bench"
	"github.com/firebreak-dev/firebreak/internal/lab/bench/load"
)

const (
	canaryBlocks  = 10
	canaryUpdates = 25                   // in a block
	canaryPause   = 5 * time.Millisecond // between two of them

	busyWrites = 100 // a second
	busyWrite  = 10  // machines in each write
	busyFor    = 2 * time.Second
)

// canary compares two fleets that differ only in their router: one has canaries, and one has
// none. They take turns.
func canary(ctx context.Context, r *bench.Run) (err error) {
	var sides [2]*audience // with canaries, and without
	var starting errgroup.Group
	for i := range sides {
		a, failed := openAudience(ctx, r, i == 0)
		if failed != nil {
			return failed
		}
		defer func() { err = errors.Join(err, a.close()) }()
		sides[i] = a
	}
	for _, a := range sides {
		starting.Go(func() error { return a.start(ctx) })
	}
	if err := starting.Wait(); err != nil {
		return err
	}
	if err := compareLatency(ctx, r, sides); err != nil {
		return err
	}
	return compareBusy(ctx, r, sides)
}

// compareLatency reports what canaries add to the quietest block. The target is 1 ms or 10 %,
// whichever is more.
func compareLatency(ctx context.Context, r *bench.Run, sides [2]*audience) error {
	figures := []struct {
		name     string
		quantile float64
		least    [2]float64
	}{{name: "p50", quantile: 0.5}, {name: "p99", quantile: 0.99}}
	for i := range figures {
		figures[i].least = [2]float64{math.Inf(1), math.Inf(1)}
	}
	var all [2][]float64
	for range canaryBlocks {
		for side, a := range sides {
			ms, err := a.oneByOne(ctx)
			if err != nil {
				return err
			}
			all[side] = append(all[side], ms...)
			for i, f := range figures {
				figures[i].least[side] = min(f.least[side], bench.Quantile(ms, f.quantile))
			}
		}
	}
	for _, f := range figures {
		with, without := f.least[0], f.least[1]
		r.Count(fmt.Sprintf("to the last of %d edges, added by canaries: %s", audienceEdges, f.name), max(0, with-without), "ms", bench.AtMost(max(1, without/10)))
		r.Note("from the write to the last edge, %s with canaries and without: %.2f and %.2f ms in the quietest %d updates, %.2f and %.2f ms in all %d",
			f.name, with, without, canaryUpdates, bench.Quantile(all[0], f.quantile), bench.Quantile(all[1], f.quantile), len(all[0]))
	}
	return nil
}

// compareBusy changes all apps quickly, and counts how often a canary is late meanwhile.
func compareBusy(ctx context.Context, r *bench.Run, sides [2]*audience) error {
	name := fmt.Sprintf("%d updates/s over %d apps", busyWrite*busyWrites, audienceApps)
	before, err := sides[0].falls(ctx)
	if err != nil {
		return err
	}
	for side, a := range sides {
		ms, err := a.busy(ctx)
		if err != nil {
			return err
		}
		r.Note("%s, %s canaries: %d writes of %d machines reached the last edge after %.1f ms (p50) and %.1f ms (p99)",
			name, [2]string{"with", "without"}[side], len(ms), busyWrite, bench.Quantile(ms, 0.5), bench.Quantile(ms, 0.99))
	}
	after, err := sides[0].falls(ctx)
	r.Count(name+": canaries that were late", after-before, "", bench.AtMost(0))
	return err
}

// oneByOne updates the app that all edges watch, and returns the milliseconds that each update
// took to the last edge.
func (a *audience) oneByOne(ctx context.Context) (ms []float64, err error) {
	for range canaryUpdates {
		begun := time.Now()
		at, err := a.update(ctx, sharedApp, 1)
		if err = errors.Join(err, pause(ctx, canaryPause)); err != nil {
			return nil, err
		}
		ms = append(ms, 1000*at.Sub(begun).Seconds())
	}
	return ms, nil
}

// busy updates all apps in turn at a fixed rate, and returns the milliseconds that each write
// took to the last edge.
func (a *audience) busy(ctx context.Context) (ms []float64, err error) {
	// Edges skip an update that the next one of its machine overtakes, so each app has one at a time.
	var turns [audienceApps / busyWrite]chan struct{}
	for i := range turns {
		turns[i] = make(chan struct{}, 1)
	}
	var mu sync.Mutex // guards ms
	report, err := load.Run(ctx, load.Config{Rate: busyWrites, Duration: busyFor}, func(ctx context.Context, i uint64, due time.Time) error {
		part := int(i) % len(turns)
		turns[part] <- struct{}{}
		defer func() { <-turns[part] }()
		at, err := a.update(ctx, part*busyWrite, busyWrite)
		mu.Lock()
		defer mu.Unlock()
		ms = append(ms, 1000*at.Sub(due).Seconds())
		return err
	})
	if err != nil {
		return nil, err
	}
	return ms, report.First
}
