// Package proof has the experiments of docs/claims.md. Each starts a world of real processes,
// breaks it, and compares its answers with the world's truth. It returns a table of what it saw,
// and an error if the claim did not hold or if the experiment showed nothing.
package proof

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/fault"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/audit"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// Config of an experiment. All fields but Incumbent, Only and Busy are required.
type Config struct {
	Binary    string        // the program firebreak
	Incumbent string        // the program of Corrosion, for Speed
	Rounds    int           // how often Lost and Deleted repeat each fault; Speed times 20 writes for each
	Hold      time.Duration // how long each fault of Complete, Canaries, Starved and Storm lasts
	Only      string        // Canaries and Storm play the scenarios whose name contains this text
	Busy      bool          // Storm checks only what holds on an overloaded machine
	Say       func(line string)

	edit func(devfleet.Node, config.File) // an experiment may set it: see real.Config.Edit
}

// Table is a head and rows.
type Table [][]string

// The regions of the experiments. Faults hit far.
const (
	near fleet.Region = "iad"
	far  fleet.Region = "ams"
)

// The fleets that several experiments use. In twoRegions, each region has two gateways and one
// other node.
var (
	twoRegions = devfleet.Spec{Regions: []fleet.Region{near, far}, Workers: 3, Globals: 2, Routers: 1}
	twoWorkers = devfleet.Spec{Regions: []fleet.Region{near, far}, Workers: 1, Globals: 1, Routers: 1}
)

// stage is the world of one experiment.
type stage struct {
	*real.World
	cfg    Config
	audit  *audit.Auditor
	faults *fault.Faults
	dir    string // for files that are not the fleet's
}

// withStage calls fn while a fleet runs that has the tables of package audit. Its daemons do not
// run, so nodes get no writes but those of fn.
func withStage(ctx context.Context, cfg Config, spec devfleet.Spec, fn func(*stage) error) (err error) {
	dir, err := os.MkdirTemp("", "firebreak-proof-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	schema, err := audit.WriteSchema(dir)
	if err != nil {
		return err
	}
	f, err := real.Start(ctx, real.Config{Spec: spec, Processes: true, Binary: cfg.Binary, Schema: schema, Edit: cfg.edit})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	w, err := real.NewWorld(ctx, real.WorldConfig{Fleet: f})
	if err != nil {
		return err
	}
	defer w.Hosts.Close()
	s := &stage{World: w, cfg: cfg, audit: audit.New(w.Truth()), faults: fault.NewFaults(fault.FaultsConfig{World: w}), dir: dir}
	if _, err := s.audit.Settle(ctx, s.Plan().Of(devfleet.Region)...); err != nil { // waits for the tables
		return err
	}
	return fn(s)
}

// withMachines is withStage with daemons that run.
func withMachines(ctx context.Context, cfg Config, spec devfleet.Spec, fn func(*stage) error) error {
	return withStage(ctx, cfg, spec, func(s *stage) error {
		var failed error
		stop := background(ctx, func(ctx context.Context) { failed = s.Run(ctx) })
		err := fn(s)
		stop()
		return errors.Join(err, failed)
	})
}

// heal makes the network whole, starts all nodes, and waits until they are ready.
func (s *stage) heal(ctx context.Context) error {
	return s.faults.Do(ctx, fault.Command{Kind: fault.Heal}, func(string) {})
}

// cutOff cuts the network between these nodes and all others.
func (s *stage) cutOff(nodes ...devfleet.Node) {
	s.Add(fault.Command{Kind: fault.Partition}.Rule(nodes))
}

// tell changes machines on a node's worker, and waits until the node has acknowledged that. It
// fails if the node refuses a change, although the daemon repeats it.
func (s *stage) tell(ctx context.Context, n devfleet.Node, changes ...devfleet.Change) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return s.Daemons[n.Place()].Apply(ctx, changes...)
}

// publish starts the machine with this number of each app, on a node's worker.
func (s *stage) publish(ctx context.Context, n devfleet.Node, number int, apps ...string) error {
	var starts []devfleet.Change
	for _, app := range apps {
		id := fleet.MachineID(fmt.Sprintf("%s-%s-%d", app, n.Name, number))
		starts = append(starts, devfleet.Change{ID: id, App: fleet.App(app)})
	}
	return s.tell(ctx, n, starts...)
}

// lookup returns a catalog's view of an app, and how far that is behind the app's nodes.
func (s *stage) lookup(from *catalog.Client, app string) (catalog.View, devfleet.Lag) {
	asked := time.Now()
	view, _ := from.Lookup(app)
	return view, s.Hosts.Judge(fleet.App(app), view.Endpoints, asked)
}

// appNames returns the names of so many apps.
func appNames(count int) (names []string) {
	for i := range count {
		names = append(names, fmt.Sprintf("app-%04d", i))
	}
	return names
}

// edge runs a catalog, as a proxy embeds it, until stop is called. Dir is for its last-good
// file; empty keeps none.
func (s *stage) edge(ctx context.Context, dir string, apps ...string) (c *catalog.Client, stop func(), err error) {
	routers := s.Plan().Addresses(devfleet.Router)
	c, err = catalog.New(catalog.Config{Routers: routers, TLS: s.EdgeTLS(), Fleet: devfleet.FleetName, Dir: dir})
	if err != nil {
		return nil, nil, err
	}
	for _, app := range apps {
		c.Watch(app)
	}
	return c, background(ctx, func(ctx context.Context) { s.runCatalog(ctx, c) }), nil
}

// runCatalog runs a catalog until ctx ends. If that fails, it prints the reason, and the lookups
// then fail the experiment.
func (s *stage) runCatalog(ctx context.Context, c *catalog.Client) {
	if err := c.Run(ctx); err != nil {
		s.cfg.Say(fmt.Sprintf("a catalog has stopped: %v", err))
	}
}

// background runs fn until stop is called. Stop waits for its end, and may be called again.
func background(ctx context.Context, fn func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		fn(ctx)
	}()
	return func() { cancel(); <-ended }
}

// patience bounds the wait for something that should happen.
const patience = time.Minute

// await calls ok until it returns nil or the time is over, and returns its last error. If the
// deadline interrupts a call, the result also has the error of the call before.
func await(ctx context.Context, limit time.Duration, ok func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var previous error
	for {
		err := ok(ctx)
		if err == nil {
			return nil
		}
		if backoff.Wait(ctx, 10*time.Millisecond) == nil {
			previous = err
			continue
		}
		if previous == nil || previous.Error() == err.Error() {
			return err
		}
		return fmt.Errorf("%w; the attempt before: %w", err, previous)
	}
}
