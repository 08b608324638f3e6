// Package fleetbench measures whole fleets, in which every node is a process of its
// own on this machine.
package fleetbench

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/load/openloop"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/file/devfile"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/lab/bench"
	"github.com/firebreak-dev/firebreak/internal/lab/gobuild"
)

// Benches returns the benches of this package.
func Benches() []bench.Bench {
	return []bench.Bench{
		{Name: "path", Run: path,
			About: "Latency of an update from its worker through a region, a router and a catalog to an edge."},
		{Name: "region", Run: region,
			About: "CPU cost of row updates in one region, at 3, 16 and 30 nodes."},
		{Name: "node", Run: nodeCost,
			About: "CPU cost for one node of 10, 100 and 1,000 updates a second from a peer, compared with a bare process."},
		{Name: "join", Run: join,
			About: "A node with an empty disk joins two that have 250,000 rows."},
		{Name: "watch", Run: watch,
			About: "Changes on a node with 10,000 watches and a client that reads nothing."},
		{Name: "subscription", Run: subscriptions,
			About: "One change among 20,000 machines, with a subscription on their table, on fleet_current, and on its join with fleet_health."},
		{Name: "router", Run: router,
			About: "Queries through a router to one region, to 20, and to 20 of which one hangs."},
		{Name: "proxy", Run: proxies,
			About: "From the write of a machine to the first request that a real proxy sends there."},
		{Name: "edge", Run: edgeCost,
			About: "Cost of 1,000 apps with 10,000 machines at an edge, compared with a bare catalog, and its DNS throughput."},
		{Name: "dns", Run: dnsAnswers,
			About: "CPU cost of one DNS answer about an app of 10, 200 and 20,000 machines, also while it changes."},
		{Name: "formation", Run: largestRegion, Large: true,
			About: "128 nodes of one region start at once; half are killed and restarted; all are paused."},
		{Name: "peers", Run: amongFakePeers, Large: true,
			About: "One node among 255 fake peers: its first start, a restart, and a minute at rest."},
		{Name: "realpeers", Run: amongRealPeers, Large: true,
			About: "The same among 29 processes, to compare with the bench peers at -scale 0.115."},
		{Name: "machines", Run: manyMachines, Large: true,
			About: "250,000 machines in one region, and an edge for all apps; the router and each gateway are killed."},
		{Name: "cold", Run: coldEdge, Large: true,
			About: "CPU cost of each tier when a new edge loads 240,000 machines behind a cold router, with a home and without."},
		{Name: "regions", Run: manyWatchedPairs, Large: true,
			About: "64 regions with 1,500 apps each, and an edge for all apps; the router is killed."},
		{Name: "directory", Run: millionPairs, Large: true,
			About: "A million (app, region) pairs at a global node, and at a router that watches none of them."},
		{Name: "watched", Run: millionWatched, Large: true,
			About: "A million (app, region) pairs of one machine each, at a router whose client watches them all."},
		{Name: "unrouted", Run: manyUnrouted, Large: true,
			About: "Cost for an edge with routes of 100,000 unrouted machines in another region, with 200 changes a second."},
		{Name: "merged", Run: mergedQueries, Large: true,
			About: "Merged queries over 240,000 machines in three regions; then changes beside eight runaway queries."},
		{Name: "bulk-reconcile", Run: bulkBench(60_000, startPlatform), Large: true,
			About: "Checks fail, and machines stop and start, while a platform changes 60,000 machines with Reconcile; -scale sets the runs."},
		{Name: "bulk-library", Run: bulkBench(60_000, startLibrary), Large: true,
			About: "The same with a daemon that uses package worker of this source tree, and runs real checks."},
		{Name: "bulk-files", Run: bulkBench(19_800, startFiles), Large: true,
			About: "The same with the program's worker daemon, and 19,800 service files: nearly their limit."},
		{Name: "crowd", Run: thousandProxies, Large: true,
			About: "1,000 proxies at one router get 100 changes a second, each for 100 of them; then it restarts."},
	}
}

// needed is the free memory for the files of a fleet.
const needed = 1 << 30

// processes is a fleet in which every node is a process of its own.
type processes struct {
	*real.Fleet
	binary string // the program firebreak
}

// oneRegion returns a fleet with the region iad, a global node and a router.
func oneRegion(workers int) devfleet.Spec {
	return devfleet.Spec{Regions: []fleet.Region{"iad"}, Workers: workers, Globals: 1, Routers: 1}
}

// numberedRegions returns a fleet with the regions r00, r01 and so on, a global node and a router.
func numberedRegions(regions, workers int) devfleet.Spec {
	spec := devfleet.Spec{Workers: workers, Globals: 1, Routers: 1}
	for i := range regions {
		spec.Regions = append(spec.Regions, fleet.Region(fmt.Sprintf("r%02d", i)))
	}
	return spec
}

// open prepares a fleet, and chooses its directory and program. The caller starts its nodes, and
// r.Release stops them.
func open(ctx context.Context, r *bench.Run, cfg real.Config) (p processes, err error) {
	p.binary = r.Program
	if p.binary == "" {
		if p.binary, err = gobuild.Program(ctx, "cmd/firebreak"); err != nil {
			return p, err
		}
	}
	path, err := r.MemoryDir(needed)
	if err != nil {
		return p, err
	}
	if cfg.Dir, err = devfile.Take(path); err != nil {
		return p, err
	}
	r.Cleanup(cfg.Dir.Close)
	cfg.Processes, cfg.Binary = true, p.binary
	if p.Fleet, err = real.Open(cfg); err != nil {
		return p, err
	}
	r.Cleanup(p.Close)
	return p, nil
}

// start opens a fleet and starts all its nodes.
func start(ctx context.Context, r *bench.Run, cfg real.Config) (processes, error) {
	f, err := open(ctx, r, cfg)
	if err != nil {
		return f, err
	}
	return f, f.StartAll(ctx)
}

// startProcess starts a program, which r.Release ends.
func startProcess(r *bench.Run, cmd *exec.Cmd) error {
	if err := cmd.Start(); err != nil {
		return err
	}
	r.Cleanup(func() error {
		_, _ = cmd.Process.Kill(), cmd.Wait() // Wait only says that it was killed
		return nil
	})
	return nil
}

// offer runs a load. It returns how many operations were begun, and the error of the first that
// failed.
func offer(ctx context.Context, cfg openloop.Config, do openloop.Operation) (sent uint64, err error) {
	report, err := openloop.Run(ctx, cfg, do)
	if err != nil {
		return 0, err
	}
	return report.Sent, report.First
}

// cpuDuring returns the seconds of CPU time that each process uses while do runs, and the seconds
// that do takes.
func cpuDuring(pids []int, do func() error) (used []float64, wall float64, err error) {
	used = make([]float64, len(pids))
	add := func(sign float64) error {
		for i, pid := range pids {
			total, err := bench.CPUTime(pid)
			if err != nil {
				return err
			}
			used[i] += sign * total.Seconds()
		}
		return nil
	}
	if err := add(-1); err != nil {
		return nil, 0, err
	}
	begun := time.Now()
	if err := do(); err != nil {
		return nil, 0, err
	}
	wall = time.Since(begun).Seconds()
	return used, wall, add(+1)
}

// timeout bounds everything that a bench waits for.
const timeout = time.Minute

// await calls ok until it returns nil.
func await(ctx context.Context, what string, ok func() error) error {
	return awaitFor(ctx, timeout, 20*time.Millisecond, what, ok)
}

// awaitFor is await with a time limit, and with the pause between two calls.
func awaitFor(ctx context.Context, limit, every time.Duration, what string, ok func() error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		err := ok()
		if err == nil {
			return nil
		}
		if stop := backoff.Wait(ctx, every); stop != nil {
			return fmt.Errorf("wait for %s: %w", what, errors.Join(stop, err))
		}
	}
}

func pause(ctx context.Context, d time.Duration) error { return backoff.Wait(ctx, d) }
