// Package proof has the experiments of docs/claims.md. Each starts a fleet of real processes,
// breaks it, and returns a table of what it saw. It also returns an error if the claim did not
// hold, or if the experiment showed nothing.
package proof

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/backoff"
	"github.com/firebreak-dev/firebreak/internal/lab"
	"github.com/firebreak-dev/firebreak/internal/lab/audit"
	"github.com/firebreak-dev/firebreak/internal/lab/real"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// Config of an experiment. All fields but Incumbent and Only are required.
type Config struct {
	Binary    string        // the program firebreak
	Incumbent string        // the program of Corrosion, for Speed
	Rounds    int           // how often Lost and Deleted repeat each fault; Speed times 20 writes for each
	Hold      time.Duration // how long each fault of Complete, Canaries and Starved lasts
	Only      string        // Canaries plays the days whose name contains this text
	Say       func(line string)
}

// Table is a head and rows.
type Table [][]string

// The regions of the experiments. Faults hit far.
const (
	near fleet.Region = "iad"
	far  fleet.Region = "ams"
)

// stage is the fleet of one experiment.
type stage struct {
	*real.Fleet
	cfg     Config
	book    audit.Book
	dir     string // for files that are not the fleet's
	changed int    // machines that publish has added or changed
}

// withStage calls fn while a fleet runs that has the tables of package audit.
func withStage(ctx context.Context, cfg Config, spec lab.Spec, fn func(*stage) error) (err error) {
	s := &stage{cfg: cfg}
	if s.dir, err = os.MkdirTemp("", "firebreak-proof-"); err != nil {
		return err
	}
	defer os.RemoveAll(s.dir)
	schema, err := audit.WriteSchema(s.dir)
	if err != nil {
		return err
	}
	if s.Fleet, err = real.Open(real.Config{Spec: spec, Processes: true, Binary: cfg.Binary, Schema: schema}); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	if err := s.StartAll(ctx); err != nil {
		return err
	}
	if _, err := s.book.Settle(ctx, s.Plan().Of(lab.Region)...); err != nil { // waits for the tables
		return err
	}
	return fn(s)
}

// heal makes the network whole, starts all nodes, and waits until they are ready.
func (s *stage) heal(ctx context.Context) error {
	s.Mend()
	if err := s.Start(ctx, s.Plan().Nodes...); err != nil {
		return err
	}
	return s.WaitReady(ctx, s.Plan().Nodes...)
}

// addressPrefix begins the address of every machine.
const addressPrefix = "fd77:"

// publish has a worker's daemon start the machine with this number of each app. A machine that
// exists gets a new address if version differs.
func (s *stage) publish(ctx context.Context, n lab.Node, number, version int, apps ...string) error {
	const mostAtOnce = 1000
	for some := range slices.Chunk(apps, mostAtOnce) {
		req := &regionv1.PublishRequest{}
		for _, app := range some {
			req.Machines = append(req.Machines, &regionv1.Machine{
				Id: fmt.Sprintf("%s-%s-%d", app, n.Name, number), App: app, State: regionv1.MachineState_MACHINE_STATE_STARTED,
				Addresses: []string{fmt.Sprintf("%s%x::%x:%x", addressPrefix, 1+version, 1+slices.Index(s.Plan().Nodes, n), 1+number)},
			})
		}
		answer, err := s.Daemon(n).Publish(ctx, req)
		if err != nil {
			return fmt.Errorf("publish at %v: %w", n, err)
		}
		s.changed += int(answer.GetWritten().GetChanged())
	}
	return nil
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
	c, err = catalog.New(catalog.Config{Routers: s.Plan().Addresses(lab.Router), TLS: s.EdgeTLS(), Fleet: lab.FleetName, Dir: dir})
	if err != nil {
		return nil, nil, err
	}
	for _, app := range apps {
		c.Watch(app)
	}
	return c, background(ctx, func(ctx context.Context) { _ = c.Run(ctx) }), nil // a failure shows in the lookups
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

// await calls ok until it returns nil or the time is over, and returns its last error.
func await(ctx context.Context, limit time.Duration, ok func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		err := ok(ctx)
		if err == nil || backoff.Wait(ctx, 10*time.Millisecond) != nil {
			return err
		}
	}
}
