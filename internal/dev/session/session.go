// Package session is a run of `firebreak dev`: a whole fleet on one machine, with real
// sockets and real certificates. It feeds the fleet with the churn of a fleet, sends requests
// through edges, injects faults, and checks at the end that every tier shows exactly what is true.
//
// [Run] is one such run. [Compare] runs the same fault against regions and against one flat
// cluster. [Rehearse] upgrades a fleet.
//
// An error in the caller's input carries the exit code exit.Usage and names the flag.
package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/fault"
	"github.com/firebreak-dev/firebreak/internal/dev/load/trace"
	"github.com/firebreak-dev/firebreak/internal/dev/load/visitor"
	"github.com/firebreak-dev/firebreak/internal/dev/load/workload"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/dev/session/ctlsocket"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/propagation"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/file/devfile"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// session is one run.
type session struct {
	Config
	say *progress

	// Only Compare, Rehearse and tests set these.
	throwAway  bool                                  // the caller removes the directory, so no hints are printed
	binary     string                                // program of the processes; empty for this one
	drive      func(context.Context, *session) error // runs beside the traffic, and ends it; nil for none
	beforeHeal func(context.Context, *session) error // runs after the traffic, while faults are active; nil for none

	// Only tests set these.
	warm        bool                                  // start with machines; the script waits for a request
	beforeCheck func(*devfleet.Truth)                 // called before the check; nil for no call
	checkWithin time.Duration                         // how long checks may fail; zero for the default
	foundWithin time.Duration                         // how soon edges must know a new machine; zero for the default
	brakeAge    time.Duration                         // see ageOfBrake; zero for the default
	edgeCatalog func(visitor.Catalog) visitor.Catalog // changes what an edge sees of its catalog; nil for no change

	// Made by run, before any node starts.
	events []trace.Event // of the trace
	steps  fault.Script
	fleet  *real.Fleet
	ctl    *ctlsocket.Server

	// Made by prepare, once all nodes are ready and before the first command of dev ctl runs.
	world   *real.World
	tracker *propagation.Tracker
	watches *propagation.Watches
	catalog *catalog.Client
	edges   visitor.Programs
	tally   *visitor.Tally
	pulse   visitor.Pulse
	meter   *fault.Meter
	faults  *fault.Faults

	proxyHost *realproxy.Host // made by live; nil without Config.Proxy
	reached   trace.Time      // where the replay is at its end
	result    Report          // made by judge
}

// Run runs a fleet until Config.ExitAfter, the end of the replay, or the end of ctx. It
// returns an error if the final check fails. After ctx has ended, it checks only for a report.
func Run(ctx context.Context, cfg Config) error {
	s := &session{Config: cfg, say: newProgress(cfg.Progress)}
	return s.run(ctx)
}

func (s *session) run(ctx context.Context) (err error) {
	if err := s.readTrace(); err != nil {
		return exit.With(exit.Usage, err)
	}
	if s.Proxy != "" {
		if _, err := s.Proxy.Program(); err != nil {
			return exit.With(exit.Usage, fmt.Errorf("--edge: %w", err))
		}
	}
	dir, err := devfile.Take(s.Data)
	if err != nil {
		return exit.With(exit.Usage, err)
	}
	defer dir.Close()
	if err := s.open(dir); err != nil {
		return err
	}
	defer func() {
		err = errors.Join(err, s.fleet.Close())
		if !s.throwAway {
			s.say.say("stopped; data and logs remain in " + dir.Path)
		}
	}()
	// The socket opens before dev.json says that all nodes are ready. Commands wait until they are.
	if s.ctl, err = ctlsocket.Listen(s.Data, s.obey); err != nil {
		return err
	}
	defer s.ctl.Close()
	s.say.sayf("starting %d nodes in %s", len(s.fleet.Plan().All()), dir.Path)
	err = s.fleet.StartAll(ctx)
	if err == nil {
		err = s.work(ctx)
	}
	if ctx.Err() != nil && errors.Is(err, context.Canceled) {
		err = nil // Ctrl-C while it was starting
	}
	return err
}

// open reads the files that the configuration names, and opens the fleet. It starts no node.
func (s *session) open(dir *devfile.Dir) error {
	former, err := s.formerPlan(dir)
	if err != nil {
		return exit.With(exit.Usage, err)
	}
	if s.binary == "" {
		if s.binary, err = os.Executable(); err != nil {
			return fmt.Errorf("find this binary: %w", err)
		}
	}
	links, err := s.readFaults(former)
	if err != nil {
		return exit.With(exit.Usage, err)
	}
	progress := s.say.say
	if s.drive != nil {
		progress = nil // each daemon would report each restart of its node
	}
	s.fleet, err = real.Open(real.Config{
		Dir: dir, Spec: s.Spec, Former: former, Guest: s.Guest, Links: links,
		Processes: s.Processes, Binary: s.binary, Bare: s.drive != nil, Version: s.Version,
		Enforce: s.Enforce, BrakeAge: s.ageOfBrake(), NoCanary: s.NoCanary, Schema: s.Schema,
		Copies: s.Checkpoints, CopyChild: s.CheckpointChild, Restore: s.Restore, Progress: progress,
	})
	return err
}

// ageOfBrake returns how long an app must have run in a region for its withdrawal to count for
// the brake: a minute instead of a day, so that people can try the brake. It is longer if the
// jobs of the simulated traffic last longer.
func (s *session) ageOfBrake() time.Duration {
	if s.Rate > 0 {
		return cmp.Or(s.brakeAge, max(time.Minute, workload.LongestJob(s.Rate)))
	}
	return cmp.Or(s.brakeAge, time.Minute)
}

func (s *session) readTrace() error {
	if s.Replay == nil {
		return nil
	}
	machines, err := trace.Open(s.Replay.File, s.Replay.Columns)
	if err != nil {
		return err
	}
	s.events = trace.Events(machines, s.Replay.Until)
	s.say.sayf("trace %s: %d machines, %d events", s.Replay.File, len(machines), len(s.events))
	return nil
}

func (s *session) formerPlan(dir *devfile.Dir) (*devfleet.Plan, error) {
	if !s.Resume {
		return nil, nil
	}
	var p devfleet.Plan
	found, err := dir.Load(&p)
	if err != nil {
		return nil, err
	}
	if !found {
		s.say.sayf("no earlier run to resume in %s: starting a new fleet", dir.Path)
		return nil, nil
	}
	return s.former(p)
}

// former returns the plan of an earlier run, unless a flag that was given contradicts it.
func (c Config) former(p devfleet.Plan) (*devfleet.Plan, error) {
	if err := p.Spec.Check(); err != nil {
		return nil, fmt.Errorf("--resume: invalid fleet layout in the data directory: %w", err)
	}
	var errs []error
	same := func(flag string, got, former any) {
		if c.Given[flag] && fmt.Sprint(got) != fmt.Sprint(former) {
			errs = append(errs, fmt.Errorf("--resume: --%s %v, but the earlier run used %v", flag, got, former))
		}
	}
	same("regions", c.Spec.Regions, p.Spec.Regions)
	same("workers", c.Spec.Workers, p.Spec.Workers)
	same("globals", c.Spec.Globals, p.Spec.Globals)
	same("routers", c.Spec.Routers, p.Spec.Routers)
	return &p, errors.Join(errs...)
}
