package real

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/fault"
	"github.com/firebreak-dev/firebreak/internal/dev/load/fakeworker"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/fault/link"
	"github.com/firebreak-dev/firebreak/internal/dev/fault/poison"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/propagation"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

// World is a fleet with machines: hosts answer for them, and a daemon on each worker tells its
// node of them. It is a devfleet.World.
type World struct {
	*Fleet
	Hosts    *fakeworker.Hosts
	Daemons  map[devfleet.Place]*fakeworker.Daemon
	Platform *fakeworker.Platform

	truth *devfleet.Truth
}

var _ devfleet.World = (*World)(nil)

// WorldConfig of a World. Only Fleet is required.
type WorldConfig struct {
	Fleet   *Fleet                                        // whose nodes are ready; closed by the caller
	Tracker *propagation.Tracker                          // of what the daemons write; nil for none
	Shown   func(context.Context, devfleet.Machine) error // returns once every edge shows a machine; nil if there are no edges
	Seed    uint64
}

// NewWorld opens the hosts. Run starts them and the daemons. If it is not called, close Hosts.
func NewWorld(ctx context.Context, cfg WorldConfig) (*World, error) {
	if cfg.Tracker == nil {
		cfg.Tracker = propagation.New(nil)
	}
	if cfg.Shown == nil {
		cfg.Shown = func(context.Context, devfleet.Machine) error { return nil }
	}
	w := &World{Fleet: cfg.Fleet, truth: devfleet.NewTruth(), Daemons: map[devfleet.Place]*fakeworker.Daemon{}}
	places := w.plan.Places()
	var err error
	if w.Hosts, err = fakeworker.OpenHosts(ctx); err != nil {
		return nil, err
	}
	for _, p := range places {
		w.Daemons[p], err = fakeworker.NewDaemon(fakeworker.DaemonConfig{
			Place: p, Client: w.Daemon(devfleet.Node{Role: devfleet.Region, Region: p.Region, Name: p.Worker}),
			Hosts: w.Hosts, Truth: w.truth, Tracker: cfg.Tracker, Progress: w.cfg.Progress,
		})
		if err != nil {
			return nil, errors.Join(err, w.Hosts.Close())
		}
	}
	w.Platform = fakeworker.NewPlatform(fakeworker.PlatformConfig{
		Places: places, Daemons: w.Daemons, Truth: w.truth, Shown: cfg.Shown, Seed: cfg.Seed,
		Fixed: []fleet.App{fault.StormApp, fault.BesideApp, fault.DeployApp, poison.App, poison.HangApp, poison.CrashApp},
	})
	return w, nil
}

// Run runs the hosts and daemons until ctx ends.
func (w *World) Run(ctx context.Context) error {
	var g errgroup.Group
	for _, d := range w.Daemons {
		g.Go(func() error { return d.Run(ctx) })
	}
	g.Go(func() error { return w.Hosts.Run(ctx) })
	g.Go(func() error { return w.Platform.Run(ctx) })
	return g.Wait()
}

// Truth returns what the daemons run.
func (w *World) Truth() *devfleet.Truth { return w.truth }

// Offer makes changes happen on the worker that has the machines: at first, the one of
// that number in Plan.Places.
func (w *World) Offer(ctx context.Context, worker int, changes ...devfleet.Change) error {
	return w.Platform.Offer(ctx, worker, changes...)
}

// Idle waits until every daemon has told its node everything.
func (w *World) Idle(ctx context.Context) error {
	var errs []error
	for _, d := range w.Daemons {
		errs = append(errs, d.Idle(ctx))
	}
	return errors.Join(errs...)
}

// Look returns what a region node shows. It adds machines that a person has published there to
// the truth.
func (w *World) Look(ctx context.Context, n devfleet.Node) (devfleet.View, error) {
	var visitors []devfleet.Machine
	v, err := w.look(ctx, n, func(m devfleet.Machine, metadata string) {
		if (m.Worker == n.Name || w.plan.IsGuest(m.Place)) && propagation.Number(metadata) == 0 {
			visitors = append(visitors, m)
		}
	})
	w.truth.Adopt(visitors)
	return v, err
}

// Add makes the network between the nodes worse.
func (f *Fleet) Add(r link.Rule) { f.cfg.Links.Add(r) }

// DialsFrom returns the IP address from which a node opens TCP connections.
func (f *Fleet) DialsFrom(n devfleet.Node) string {
	return f.cfg.Links.Home(link.Node(n.String())).String()
}

// HealNetwork makes the network whole.
func (f *Fleet) HealNetwork() { f.cfg.Links.Heal() }

// wallClock is the devfleet.Clock of real time.
type wallClock struct{}

// Now returns the time.
func (wallClock) Now() time.Time { return time.Now() }

// Wait lets some time pass.
func (wallClock) Wait(ctx context.Context, d time.Duration) error { return backoff.Wait(ctx, d) }

// Repeat calls do again and again.
func (wallClock) Repeat(every time.Duration, do func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var calls sync.WaitGroup
	calls.Go(func() {
		t := time.NewTicker(every)
		defer t.Stop()
		for {
			select {
			case <-t.C:
			case <-ctx.Done():
				return
			}
			if do(ctx) != nil {
				return
			}
		}
	})
	return func() { cancel(); calls.Wait() }
}
