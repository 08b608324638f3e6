package fleetbench

import (
	"context"
	"fmt"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/lab/bench"
)

const (
	manyWatches = 10_000
	fewWatches  = 1 // its app changes, on both nodes
)

func watch(ctx context.Context, r *bench.Run) error {
	spec := devfleet.Spec{Regions: []fleet.Region{"few", "many"}, Workers: 1, Globals: 1, Routers: 1}
	f, err := start(ctx, r, real.Config{Spec: spec})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var nodes [2]*updater
	var sides [2]bench.Side
	for i, watches := range []int{fewWatches, manyWatches} {
		n := f.Plan().Of(devfleet.Region)[i]
		u := &updater{worker: f.Daemon(n), apps: fewWatches, places: make([]arrivals, 1)}
		stream, err := watchApps(ctx, f.Region(n), watches)
		if err != nil {
			return fmt.Errorf("%d watches: %w", watches, err)
		}
		go follow(&u.places[0], stream.Recv)
		nodes[i], sides[i] = u, oneByOne(func(ctx context.Context) error { _, err := u.update(ctx); return err })
	}
	// Nobody reads this watch.
	if _, err := watchApps(ctx, f.Region(f.Plan().Of(devfleet.Region)[1]), fewWatches); err != nil {
		return err
	}
	if _, err := nodes[1].update(ctx); err != nil { // opens the connection
		return err
	}
	ms, err := nodes[1].latencies(ctx, 100)
	if err != nil {
		return err
	}
	r.Latency("from a write to its event", ms[0], bench.AtMost(2), bench.AtMost(20))
	return r.Compare(ctx, bench.Pair{
		Name: "a change vs. on a node with 1 watch", Subject: sides[1], Baseline: sides[0],
		Processes: f.PIDs(), CPU: new(bench.AtMost(2)),
	})
}
