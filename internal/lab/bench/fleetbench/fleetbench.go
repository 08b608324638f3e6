// Package fleetbench measures whole fleets, in which every node is a process of its
// own on this machine.
package fleetbench

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/devfile"
	"github.com/firebreak-dev/firebreak/internal/lab/bench"
	"github.com/firebreak-dev/firebreak/internal/lab/real"
)

// Benches returns the benches of this package.
func Benches() []bench.Bench {
	return []bench.Bench{
		{Name: "path", Run: path, About: "The way of an update from its worker over a region, a router and a catalog to an edge."},
		{Name: "region", Run: region, About: "What updates of rows cost the nodes of one region, at 3, 16 and 30 nodes."},
		{Name: "node", Run: nodeCost, About: "What 10, 100 and 1,000 updates a second of a peer cost one node, beside a process that only stores them."},
		{Name: "incumbent", Run: incumbent, About: "The same beside Corrosion, if -incumbent names its program."},
		{Name: "join", Run: join, About: "A node with an empty disk joins two that have 250,000 rows."},
		{Name: "watch", Run: watch, About: "Changes on a node with 10,000 watches and a client that reads nothing."},
		{Name: "router", Run: router, About: "Questions through a router to one region, to 20, and to 20 of which one hangs."},
		{Name: "lookup", Run: lookup, About: "Lookups in a catalog of 20,000 apps and 400,000 machines, beside a map of Go."},
		{Name: "proxy", Run: proxies, About: "From the write of a machine to the first request that a real proxy sends there."},
		{Name: "edge", Run: edgeCost, About: "What 1,000 apps with 10,000 machines cost an edge, beside a bare catalog; its DNS answers."},
		{Name: "canary", Run: canary, About: "The way of an update to the last of 30 edges, with canaries and without."},
		{Name: "global", Run: global, About: "What the global tier stores as machines, apps and regions grow in number."},
		{Name: "blast", Run: blast, About: "One of three regions writes 100 times as much; its nodes are killed; one of its rows hangs every edge that gets it."},
	}
}

// needed is the free memory for the files of a fleet.
const needed = 1 << 30

// processes is a fleet in which every node is a process of its own.
type processes struct {
	*real.Fleet
	dir    *devfile.Dir
	binary string // the program firebreak
}

// Close stops all nodes.
func (p processes) Close() error { return errors.Join(p.Fleet.Close(), p.dir.Close()) }

// open prepares a fleet, and chooses its directory and program. The caller starts and closes it.
func open(ctx context.Context, r *bench.Run, cfg real.Config) (p processes, err error) {
	if p.binary, err = real.Build(ctx, "cmd/firebreak"); err != nil {
		return p, err
	}
	path, err := r.MemoryDir(needed)
	if err != nil {
		return p, err
	}
	if p.dir, err = devfile.Take(path); err != nil {
		return p, err
	}
	cfg.Dir, cfg.Processes, cfg.Binary = p.dir, true, p.binary
	if p.Fleet, err = real.Open(cfg); err != nil {
		return p, errors.Join(err, p.dir.Close())
	}
	return p, nil
}

// start opens a fleet and starts all its nodes.
func start(ctx context.Context, r *bench.Run, cfg real.Config) (processes, error) {
	f, err := open(ctx, r, cfg)
	if err != nil {
		return f, err
	}
	if err := f.StartAll(ctx); err != nil {
		return f, errors.Join(err, f.Close())
	}
	return f, nil
}

// timeout bounds everything that a bench waits for.
const timeout = time.Minute

// await calls ok until it returns nil.
func await(ctx context.Context, what string, ok func() error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		err := ok()
		if err == nil {
			return nil
		}
		if stop := backoff.Wait(ctx, 20*time.Millisecond); stop != nil {
			return fmt.Errorf("wait for %s: %w", what, errors.Join(stop, err))
		}
	}
}

func pause(ctx context.Context, d time.Duration) error { return backoff.Wait(ctx, d) }
