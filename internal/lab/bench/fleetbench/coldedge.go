package fleetbench

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/lab/bench"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// tierGoals are the goals for the seconds of CPU time that each tier spends on a new edge's load.
type tierGoals struct{ router, node, edge float64 }

type loadGoals struct{ withHome, withoutHome tierGoals }

// loadTargets is the most CPU time that loading 240,000 machines may take. The figures hold for an AMD EPYC.
var loadTargets = &loadGoals{
	withHome:    tierGoals{router: 1.85, node: 3.65, edge: 3.1},
	withoutHome: tierGoals{router: 1.65, node: 1.5, edge: 0.8},
}

// coldEdge is the first part of the bench machines.
func coldEdge(ctx context.Context, r *bench.Run) error {
	size := ceilingSize{regions: 1, nodes: 4, machines: r.Scaled(240_000), apps: r.Scaled(9_000), rest: 15 * time.Second, newEdge: 10, cpu: loadTargets}
	f, err := startCeiling(ctx, r, size)
	if err != nil {
		return err
	}
	return f.loadEdges(ctx)
}

// loadEdges starts an edge without a home, which keeps running. If the size has goals for CPU time, an edge
// with a home comes first. Each has a router of its own that has not watched anything.
func (f *ceilingFleet) loadEdges(ctx context.Context) error {
	if f.size.cpu != nil {
		spare := f.Plan().Of(devfleet.Router)[1]
		if err := f.loadEdge(ctx, spare, "r00"); err != nil {
			return err
		}
		f.edge.Close()
		if err := f.Stop(ctx, spare); err != nil {
			return err
		}
	}
	return f.loadEdge(ctx, f.router(), "")
}

// loadEdge measures the time until a new edge has all machines, and the CPU time until all are quiet again.
func (f *ceilingFleet) loadEdge(ctx context.Context, router devfleet.Node, home string) error {
	pids := []int{f.PID(router)}
	for _, n := range f.Plan().In("r00") {
		pids = append(pids, f.PID(n))
	}
	if err := f.awaitQuiet(ctx, pids); err != nil {
		return err
	}
	var took time.Duration
	used, _, err := cpuDuring(pids, func() error {
		began := time.Now()
		if err := f.startEdge(ctx, router, home); err != nil {
			return err
		}
		took = time.Since(began)
		return f.awaitQuiet(ctx, append(pids, f.edge.EdgePID()))
	})
	if err != nil {
		return err
	}
	edge, err := bench.CPUTime(f.edge.EdgePID())
	if err != nil {
		return err
	}
	name := fmt.Sprintf("%d machines, %d pairs", f.size.regions*f.size.machines, f.size.regions*f.size.apps)
	if home != "" {
		name += ", with a home"
	}
	f.run.Count(name+": time for a new edge to load all", took.Seconds(), "s", bench.AtMost(f.size.newEdge))
	if f.size.cpu != nil {
		goals := f.size.cpu.withoutHome
		if home != "" {
			goals = f.size.cpu.withHome
		}
		f.run.Count(name+": CPU of the router", used[0], "s", bench.AtMost(goals.router))
		f.run.Count(name+": CPU of the busiest node", slices.Max(used[1:]), "s", bench.AtMost(goals.node))
		f.run.Count(name+": CPU of the edge", edge.Seconds(), "s", bench.AtMost(goals.edge))
		f.run.Note("%s: CPU of each node: %.2f s", name, used[1:])
	}
	return nil
}

// awaitQuiet waits until some processes together use less than a tenth of a core, if CPU time is measured.
func (f *ceilingFleet) awaitQuiet(ctx context.Context, pids []int) error {
	if f.size.cpu == nil {
		return nil
	}
	return await(ctx, "the end of the load", func() error {
		used, wall, err := cpuDuring(pids, func() error { return pause(ctx, time.Second/2) })
		for _, seconds := range used {
			wall -= 10 * seconds
		}
		if err == nil && wall < 0 {
			err = errors.New("the processes are still busy")
		}
		return err
	})
}

// startEdge returns when a new edge has every machine of 50 apps from all over the list.
func (f *ceilingFleet) startEdge(ctx context.Context, router devfleet.Node, home string) error {
	edge, err := realproxy.Start(ctx, realproxy.Config{
		Fleet: f.Fleet, Binary: f.binary, Dir: filepath.Join(f.Dir(), "edge"+home), Routers: []string{router.GRPC}, Home: home,
		Change: func(e *config.Edge) { e.XDS = config.XDS{} },
	})
	if err != nil {
		return err
	}
	f.edge = edge
	f.run.Cleanup(func() error { edge.Close(); return nil })
	for app := 0; app < f.size.apps; app += max(1, f.size.apps/50) {
		want := (f.size.machines - app + f.size.apps - 1) / f.size.apps * f.size.regions
		if err := f.awaitAddresses(ctx, 20*time.Millisecond, appName(app), "", want); err != nil {
			return err
		}
	}
	return nil
}
