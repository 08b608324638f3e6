package fleetbench

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/lab/bench"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// ceilingSize is a fleet in which every region runs all apps, with its goals.
type ceilingSize struct {
	regions, nodes, machines, apps int // the last three of each region
	rest                           time.Duration
	seconds                        float64    // goal for the next change after a restart
	newEdge                        float64    // goal in seconds until time for a new edge to load all apps
	cpu                            *loadGoals // nil leaves the CPU time of that load out
}

func manyMachines(ctx context.Context, r *bench.Run) error {
	return ceiling(ctx, r, ceilingSize{
		regions: 1, nodes: 4, machines: r.Scaled(250_000), apps: r.Scaled(9_000), rest: 30 * time.Second, seconds: 2, newEdge: 10,
		cpu: loadTargets,
	})
}

func manyWatchedPairs(ctx context.Context, r *bench.Run) error {
	apps := r.Scaled(1_500)
	return ceiling(ctx, r, ceilingSize{regions: 64, nodes: 1, machines: apps, apps: apps, rest: 30 * time.Second, seconds: 5, newEdge: 5})
}

// ceilingFleet is a fleet with one edge that serves all apps by DNS.
type ceilingFleet struct {
	processes
	run     *bench.Run
	size    ceilingSize
	edge    *realproxy.Host
	changes int64 // how many nextChange has made
}

// ceiling fills a fleet, starts an edge, lets all rest, and then kills the router and each gateway.
func ceiling(ctx context.Context, r *bench.Run, size ceilingSize) error {
	f, err := startCeiling(ctx, r, size)
	if err != nil {
		return err
	}
	for _, step := range []func(context.Context) error{f.loadEdges, f.rest, f.restartRouter, f.killGateways} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// startCeiling starts a fleet and fills it.
func startCeiling(ctx context.Context, r *bench.Run, size ceilingSize) (f *ceilingFleet, err error) {
	spec := numberedRegions(size.regions, size.nodes)
	if size.cpu != nil {
		spec.Routers = 2 // see loadEdges
	}
	f = &ceilingFleet{run: r, size: size}
	if f.processes, err = start(ctx, r, real.Config{Spec: spec, Bare: true}); err != nil {
		return nil, err
	}
	return f, f.fill(ctx)
}

// fill publishes all machines, and waits until every node has those of its region.
func (f *ceilingFleet) fill(ctx context.Context) error {
	g, publishing := errgroup.WithContext(ctx)
	g.SetLimit(4)
	nodes := f.Plan().Of(devfleet.Region)
	for i, n := range nodes {
		g.Go(func() error {
			var machines []*regionv1.Machine
			for m := i % f.size.nodes; m < f.size.machines; m += f.size.nodes {
				machines = append(machines, served(appName(m%f.size.apps), int64(i/f.size.nodes*f.size.machines+m)))
			}
			for batch := range slices.Chunk(machines, 500) {
				if err := publish(publishing, f.Daemon(n), batch...); err != nil {
					return fmt.Errorf("publish at %v: %w", n, err)
				}
			}
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	for _, n := range nodes {
		err := await(ctx, "the machines at "+n.String(), func() error {
			s, err := f.Region(n).Status(ctx, &regionv1.StatusRequest{})
			if err == nil && s.GetMachines() != uint64(f.size.machines) {
				err = fmt.Errorf("it has %d of %d", s.GetMachines(), f.size.machines)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	err := await(ctx, "the reports of all regions", func() error {
		s, err := f.Router(f.router()).Status(ctx, &routerv1.StatusRequest{})
		if want := f.size.regions * f.size.apps; err == nil && s.GetEdges() != uint64(want) {
			err = fmt.Errorf("the router has %d of %d pairs", s.GetEdges(), want)
		}
		return err
	})
	return errors.Join(err, pause(ctx, f.size.rest/3))
}

// served returns machine number n, with a port.
func served(app string, n int64) *regionv1.Machine {
	m := machineOf(app, fmt.Sprintf("%014x", n), n)
	m.Services = []*regionv1.Service{{Name: "http", Port: 8080}}
	return m
}

func (f *ceilingFleet) router() devfleet.Node { return f.Plan().Of(devfleet.Router)[0] }

// resolve asks the edge for the addresses of an app.
func (f *ceilingFleet) resolve(ctx context.Context, app string) (addresses []string, err error) {
	question := new(dns.Msg).SetQuestion(app+".firebreak.internal.", dns.TypeA)
	answer, _, err := (&dns.Client{Net: "tcp"}).ExchangeContext(ctx, question, f.edge.DNS)
	if err != nil {
		return nil, err
	}
	for _, record := range answer.Answer {
		if a, ok := record.(*dns.A); ok {
			addresses = append(addresses, a.A.String())
		}
	}
	return addresses, nil
}

// awaitAddresses waits until the edge has so many addresses of an app that begin with a prefix.
func (f *ceilingFleet) awaitAddresses(ctx context.Context, every time.Duration, app, prefix string, want int) error {
	return awaitFor(ctx, timeout, every, "the machines of "+app, func() error {
		got, err := f.resolve(ctx, app)
		got = slices.DeleteFunc(got, func(address string) bool { return !strings.HasPrefix(address, prefix) })
		if err == nil && len(got) != want {
			err = fmt.Errorf("the edge has %d of %d", len(got), want)
		}
		return err
	})
}

// rest measures each role while nothing changes. Of the nodes of the first region, the largest counts.
func (f *ceilingFleet) rest(ctx context.Context) error {
	pids := []int{f.PID(f.Plan().Of(devfleet.Global)[0]), f.PID(f.router()), f.edge.EdgePID()}
	for _, n := range f.Plan().In("r00") {
		pids = append(pids, f.PID(n))
	}
	if err := pause(ctx, f.size.rest/3); err != nil {
		return err
	}
	before, err := usagesOf(pids...)
	if err = errors.Join(err, pause(ctx, f.size.rest*2/3)); err != nil {
		return err
	}
	after, err := usagesOf(pids...)
	if err != nil {
		return err
	}
	node := 3
	for i := node; i < len(after); i++ {
		if after[i].memoryMB > after[node].memoryMB {
			node = i
		}
	}
	for _, role := range []struct {
		name  string
		index int
		most  float64
	}{{"global node", 0, 150}, {"router", 1, 200}, {"edge", 2, 100}, {"region node", node, 150}} {
		f.run.Count("memory of the "+role.name, after[role.index].memoryMB, "MB", bench.AtMost(role.most))
		f.run.Note("%s at rest: %s", role.name, after[role.index].rates(before[role.index]))
	}
	return nil
}

// nextChange gives a machine a new address at a node, and returns the seconds until the edge has it.
func (f *ceilingFleet) nextChange(ctx context.Context, at devfleet.Node) (float64, error) {
	f.changes++
	began, m := time.Now(), served("probe", 250<<16+f.changes)
	m.Id = "probe-" + string(at.Name)
	if err := publish(ctx, f.Daemon(at), m); err != nil {
		return 0, err
	}
	err := awaitFor(ctx, timeout, 5*time.Millisecond, "the change at the edge", func() error {
		got, err := f.resolve(ctx, m.App)
		if err == nil && !slices.Contains(got, m.Addresses[0]) {
			err = fmt.Errorf("the edge has %v", got)
		}
		return err
	})
	return time.Since(began).Seconds(), err
}

func (f *ceilingFleet) restartRouter(ctx context.Context) error {
	writer := f.Plan().In("r00")[f.size.nodes-1]
	if _, err := f.nextChange(ctx, writer); err != nil {
		return err
	}
	if err := errors.Join(f.Kill(ctx, f.router()), f.Start(ctx, f.router())); err != nil {
		return err
	}
	took, err := f.nextChange(ctx, writer)
	f.run.Count("next change after the router is killed and restarted", took, "s", bench.AtMost(f.size.seconds))
	return err
}

// killGateways kills each gateway of the first region in turn, so one of them is the one that the router
// follows. The last node must be no gateway.
func (f *ceilingFleet) killGateways(ctx context.Context) error {
	nodes, slowest := f.Plan().In("r00"), 0.0
	writer := nodes[len(nodes)-1]
	if writer.Gateway {
		return nil
	}
	for _, n := range nodes[:2] {
		if err := errors.Join(pause(ctx, f.size.rest/3), f.Kill(ctx, n)); err != nil {
			return err
		}
		took, err := f.nextChange(ctx, writer)
		if err = errors.Join(err, f.Start(ctx, n), f.WaitReady(ctx, n)); err != nil {
			return fmt.Errorf("after %v was killed: %w", n, err)
		}
		slowest = max(slowest, took)
	}
	f.run.Count("next change after its gateway is killed", slowest, "s", bench.AtMost(f.size.seconds))
	return nil
}
