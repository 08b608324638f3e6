package session

import (
	"context"
	"errors"
	"fmt"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/fault"
	"github.com/firebreak-dev/firebreak/internal/dev/fault/poison"
	"github.com/firebreak-dev/firebreak/internal/dev/load/workload"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/propagation"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// syncWithin bounds the wait for the first load and for the watches.
const syncWithin = 2 * time.Minute

// prepare makes everything that connects to the fleet, which is ready. It starts nothing.
func (s *session) prepare(ctx context.Context) (err error) {
	plan := s.fleet.Plan()
	routers := plan.Addresses(devfleet.Router)
	s.catalog, err = catalog.New(catalog.Config{
		Routers: routers, TLS: s.fleet.EdgeTLS(), Client: "dev", NoCanary: true,
	})
	if err != nil {
		return fmt.Errorf("catalog: %w", err)
	}
	s.meter = &fault.Meter{
		Plan: plan, Ends: s.fleet.Ends, Metrics: s.fleet.Metrics,
		Told:   func(p devfleet.Place) int64 { return s.world.Daemons[p].Told() },
		Errors: func(r fleet.Region) int64 { return int64(s.tally.Report().Regions[r].Errors) },
	}
	s.watches, s.tracker = propagation.Watch(propagation.WatchConfig{
		Nodes: s.fleet, Catalog: s.catalog, Apps: s.apps(), Row: s.meter.Row,
	})
	s.world, err = real.NewWorld(ctx, real.WorldConfig{
		Fleet: s.fleet, Tracker: s.tracker, Shown: s.shown, Seed: s.Seed,
	})
	if err != nil {
		return err
	}
	if err := s.openEdges(ctx, plan, routers); err != nil {
		return err
	}
	s.faults = fault.NewFaults(fault.FaultsConfig{
		World: s.world, Edges: s.edges, Routers: s.fleet, Rate: s.Rate, Sample: s.meter.Sample, KeepDeployed: s.Routes,
	})
	s.fleet.OnReseed(s.faults.Reseed)
	return nil
}

// work runs traffic through the fleet, which is ready, and checks it.
func (s *session) work(ctx context.Context) error {
	defer s.close()
	if err := s.prepare(ctx); err != nil {
		return err
	}
	if err := s.load(ctx); err != nil {
		return err
	}
	background, stop := context.WithCancel(context.WithoutCancel(ctx))
	var g errgroup.Group
	for _, run := range []func(context.Context) error{
		s.world.Run, s.catalog.Run, s.pulse.Run, s.runEdges, s.watches.Run, s.ctl.Run,
	} {
		g.Go(func() error { return run(background) })
	}
	err := s.live(ctx)
	stop()
	s.faults.Close()
	return errors.Join(err, g.Wait())
}

// apps lists the apps that are known beforehand.
func (s *session) apps() []fleet.App {
	out := []fleet.App{fault.StormApp, fault.BesideApp, fault.DeployApp, poison.App, poison.HangApp, poison.CrashApp}
	if s.Rate > 0 {
		out = append(out, workload.Apps()...)
	}
	seen := map[fleet.App]bool{}
	for _, e := range s.events {
		if !seen[e.App] {
			seen[e.App] = true
			out = append(out, e.App)
		}
	}
	return out
}

// load starts the first machines: those from before a trace, or those that the nodes have from a
// former run, and those of the app with a route.
func (s *session) load(ctx context.Context) error {
	if s.Replay != nil {
		return s.player().Initial(ctx, s.world)
	}
	if s.Resume {
		for _, d := range s.world.Daemons {
			if err := d.Adopt(ctx); err != nil {
				return err
			}
		}
	}
	if s.Routes {
		return fault.DeployWorking(ctx, s.world)
	}
	return nil
}

// live is the run from the first load to the report.
func (s *session) live(ctx context.Context) error {
	if err := s.settle(ctx); err != nil {
		if ctx.Err() != nil {
			return nil
		}
		return err
	}
	if s.Proxy != "" {
		if err := s.startProxy(ctx); err != nil {
			return err
		}
		defer s.proxyHost.Close()
	}
	if !s.throwAway {
		s.sayReady()
	}
	if err := s.feed(ctx); err != nil {
		return err
	}
	if ctx.Err() != nil && s.Report == "" {
		return nil // after Ctrl-C there is a check only for a report
	}
	// From here on the next press Ctrl-C to stop.
	ctx, cancel := signal.NotifyContext(context.WithoutCancel(ctx), syscall.SIGINT, syscall.SIGTERM)
	defer cancel()
	return s.judge(ctx)
}

// settle waits until all nodes know the first machines, and all watches are complete.
func (s *session) settle(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, syncWithin)
	defer cancel()
	if n := len(s.world.Truth().Snapshot()); n > 0 {
		s.say.sayf("loading %d machines", n)
	}
	if err := s.world.Idle(ctx); err != nil {
		return err
	}
	if err := s.watches.Synced(ctx); err != nil {
		return err
	}
	if err := devfleet.Listed(ctx, s.world); err != nil {
		return err
	}
	if err := s.awaitRoute(ctx); err != nil {
		return err
	}
	s.tracker.Resume()
	return nil
}
