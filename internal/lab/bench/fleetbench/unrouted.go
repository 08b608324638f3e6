package fleetbench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/load/openloop"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/lab/bench"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

const (
	unroutedRate  = 200 // changes a second
	machinesOfApp = 10
)

// poolsTemplate prints every machine that a proxy would load.
const poolsTemplate = "{{range pools}}{{range .Endpoints}}{{.Address}}\n{{end}}{{end}}"

type unroutedSize struct {
	routed   int // machines with a route, in each region
	unrouted int // further machines abroad
	duration time.Duration
}

func manyUnrouted(ctx context.Context, r *bench.Run) error {
	return unrouted(ctx, r, unroutedSize{routed: 500, unrouted: r.Scaled(100_000), duration: 2 * time.Minute})
}

// routedFleet has the regions iad and fra, and an edge in iad that serves routes.
type routedFleet struct {
	processes
	edge *realproxy.Host
}

// unrouted compares the edges of two fleets that run side by side. Only one fleet has unrouted apps.
func unrouted(ctx context.Context, r *bench.Run, size unroutedSize) error {
	quiet, err := startRoutedFleet(ctx, r, size.routed)
	if err != nil {
		return err
	}
	busy, err := startRoutedFleet(ctx, r, size.routed)
	if err != nil {
		return err
	}
	if err := busy.publishAll(ctx, "fra", size.unrouted, unroutedMachine); err != nil {
		return err
	}
	if err := errors.Join(quiet.startEdge(ctx, r, size.routed, 0), busy.startEdge(ctx, r, size.routed, size.unrouted)); err != nil {
		return err
	}
	before, err := os.Stat(busy.file())
	if err != nil {
		return err
	}
	// The edges start one after the other. Without a warm-up, only the second one's start would count.
	warmUp, err := busy.churn(ctx, size.unrouted, 0, size.duration/4)
	if err != nil {
		return err
	}
	var sent uint64
	cpu, wall, err := cpuDuring([]int{quiet.edge.EdgePID(), busy.edge.EdgePID()}, func() (err error) {
		sent, err = busy.churn(ctx, size.unrouted, warmUp, size.duration)
		return err
	})
	if err != nil {
		return err
	}
	if after, err := os.Stat(busy.file()); err != nil || !after.ModTime().Equal(before.ModTime()) {
		return errors.Join(errors.New("unrouted apps made the edge write its file"), err)
	}
	_, without := real.Usage(quiet.edge.EdgePID())
	_, with := real.Usage(busy.edge.EdgePID())
	r.Note("without unrouted apps: %.1f MB, %.0f ms of CPU in %.0f s", float64(without)/1e6, 1000*cpu[0], wall)
	r.Note("beside %d machines and %d changes: %.1f MB, %.0f ms of CPU, no reload", size.unrouted, sent, float64(with)/1e6, 1000*cpu[1])
	r.Count("an edge beside unrouted apps: memory", float64(with)/float64(without), "×", bench.AtMost(1.1))
	r.Count("an edge beside unrouted apps: CPU time", cpu[1]/cpu[0], "×", bench.AtMost(1.1))
	return nil
}

// churn changes the ports of unrouted machines. It continues after done earlier changes, and returns how many it sent.
func (f *routedFleet) churn(ctx context.Context, machines int, done uint64, duration time.Duration) (uint64, error) {
	daemon := f.Daemon(f.Plan().In("fra")[0])
	return offer(ctx, openloop.Config{Rate: unroutedRate, Duration: duration}, func(ctx context.Context, i uint64, _ time.Time) error {
		m := unroutedMachine(int(done+i) * (machinesOfApp + 1) % machines)
		m.Services[0].Port = 10_000 + uint32(done+i)
		return publish(ctx, daemon, m)
	})
}

func unroutedMachine(n int) *regionv1.Machine {
	return served(appName(n/machinesOfApp), int64(1<<20+n))
}

func startRoutedFleet(ctx context.Context, r *bench.Run, machines int) (f *routedFleet, err error) {
	f = &routedFleet{}
	spec := devfleet.Spec{Regions: []fleet.Region{"iad", "fra"}, Workers: 1, Globals: 1, Routers: 1}
	if f.processes, err = start(ctx, r, real.Config{Spec: spec}); err != nil {
		return nil, err
	}
	for i, region := range spec.Regions {
		err = errors.Join(err, f.publishAll(ctx, region, machines, func(n int) *regionv1.Machine {
			m := served(fmt.Sprint(region, "-", n/machinesOfApp), int64(1+i*machines+n))
			m.Metadata = `{"firebreak":{"routes":["` + m.App + `.example.com"]}}`
			return m
		}))
	}
	return f, err
}

func (f processes) publishAll(ctx context.Context, region fleet.Region, count int, machine func(n int) *regionv1.Machine) error {
	for n := 0; n < count; {
		var batch []*regionv1.Machine
		for ; n < count && len(batch) < 500; n++ {
			batch = append(batch, machine(n))
		}
		if err := publish(ctx, f.Daemon(f.Plan().In(region)[0]), batch...); err != nil {
			return err
		}
	}
	return nil
}

func (f *routedFleet) file() string { return filepath.Join(f.Dir(), "pools.txt") }

// startEdge waits until the router knows all apps. It returns once the edge's file has exactly the routed machines.
func (f *routedFleet) startEdge(ctx context.Context, r *bench.Run, routed, unrouted int) error {
	err := await(ctx, "the reports of both regions", func() error {
		s, err := f.Router(f.Plan().Of(devfleet.Router)[0]).Status(ctx, &routerv1.StatusRequest{})
		if want := (2*routed + unrouted) / machinesOfApp; err == nil && s.GetEdges() < uint64(want) {
			err = fmt.Errorf("the router has %d of %d apps", s.GetEdges(), want)
		}
		return err
	})
	from := f.file() + ".tmpl"
	if err = errors.Join(err, os.WriteFile(from, []byte(poolsTemplate), 0o600)); err != nil {
		return err
	}
	cfg := realproxy.Config{Fleet: f.Fleet, Binary: f.binary, Dir: filepath.Join(f.Dir(), "host"), Home: "iad"}
	cfg.Change = func(e *config.Edge) {
		e.Apps = nil
		e.XDS = config.XDS{}
		e.Proxy = config.Proxy{Kind: "nginx", HTTP: "127.0.0.1:8080", Private: "127.0.0.1:8081"} // no proxy runs
		e.ProbeMachines = new(false)                                                             // the addresses are invented
		e.Templates = []config.Template{{From: from, To: f.file(), Reload: "true"}}
	}
	if f.edge, err = realproxy.Start(ctx, cfg); err != nil {
		return err
	}
	r.Cleanup(func() error {
		f.edge.Close()
		return nil
	})
	return await(ctx, "the edge's file", func() error {
		text, err := os.ReadFile(f.file())
		addresses := slices.Sorted(strings.Lines(string(text))) // a machine may be in several pools
		if got := len(slices.Compact(addresses)); err == nil && got != 2*routed {
			err = fmt.Errorf("it has %d machines, want %d", got, 2*routed)
		}
		return err
	})
}
