package worker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// DefaultSocket is where a packaged region node listens.
const DefaultSocket = "/run/firebreak/region.sock"

// Config configures a Daemon.
type Config struct {
	Socket  string                       // of the node; empty means DefaultSocket
	Node    regionv1.RegionServiceClient // if set, it is used instead of Socket
	Sources []Source                     // at least one, with different names
	Address string                       // this host's IP address, for Local sources; empty means the node's

	// StrictNames has no effect: the daemon always leaves out a machine with an invalid name.
	StrictNames bool

	// Problems returns further problems of the host, which the daemon reports with its own. Call [Daemon.Changed]
	// when they change. It must not block. Nil means none.
	Problems func() []Problem

	// Compare is the time between two full comparisons of the sources with the node's rows. They
	// find lost events, and undo changes made by hand. Zero means 30s; negative means never.
	Compare time.Duration

	Logger  *slog.Logger          // nil discards
	Metrics prometheus.Registerer // nil leaves metrics unregistered
}

func (c Config) validate() error {
	var problems []error
	if len(c.Sources) == 0 {
		problems = append(problems, errors.New("no source is configured"))
	}
	for i, s := range c.Sources {
		if s.List == nil {
			problems = append(problems, fmt.Errorf("source %q has no List function", s.Name))
		}
		if slices.ContainsFunc(c.Sources[:i], func(o Source) bool { return o.Name == s.Name }) {
			problems = append(problems, fmt.Errorf("two sources are named %q", s.Name))
		}
		if s.Shared && (!s.Local || !s.Verify || slices.ContainsFunc(c.Sources[:i], func(o Source) bool { return o.Shared })) {
			problems = append(problems, fmt.Errorf("source %q is Shared, so it needs Local and Verify, and must be the only such source", s.Name))
		}
	}
	if c.Address != "" {
		_, err := fleet.CheckAddress(c.Address)
		problems = append(problems, err)
	}
	return errors.Join(problems...)
}

// verifies reports whether the node must look after some machines while the daemon hangs.
func (c Config) verifies() bool {
	return slices.ContainsFunc(c.Sources, func(s Source) bool { return s.Verify })
}

// shares reports whether the daemon is a replica, and so may have the machines of a whole cluster.
func (c Config) shares() bool {
	return slices.ContainsFunc(c.Sources, func(s Source) bool { return s.Shared })
}

// Daemon is the daemon of one worker. Safe for concurrent use.
type Daemon struct {
	// Set by New, then constant.
	cfg    Config
	feeds  []*feed
	events chan event // to the loop; senders wait while it calls the node
	loop   *loop      // its fields belong to Run

	syncs atomic.Uint64 // calls of Sync so far
}

// New returns a daemon. Run starts it.
func New(cfg Config) (*Daemon, error) {
	if err := cfg.validate(); err != nil {
		return nil, fmt.Errorf("worker config: %w", err)
	}
	cfg.Socket = cmp.Or(cfg.Socket, DefaultSocket)
	cfg.Compare = cmp.Or(cfg.Compare, 30*time.Second)
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	d := &Daemon{cfg: cfg, events: make(chan event)}
	d.loop = newLoop(cfg, d.events, d.Changed)
	for _, s := range cfg.Sources {
		d.feeds = append(d.feeds, &feed{
			source: s, compare: cfg.Compare, bell: make(chan struct{}, 1), syncs: &d.syncs, events: d.events,
		})
	}
	return d, nil
}

// Run runs the daemon until ctx ends, and then leaves the machines as they are. It waits for a
// node that is down. It returns an *OtherDaemonError if the worker already has a daemon. Call it
// once.
func (d *Daemon) Run(ctx context.Context) error {
	n, closeNode, err := dial(d.cfg)
	if err != nil {
		return err
	}
	defer closeNode()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return n.listen(ctx, d.events, d.cfg) })
	g.Go(func() error { return d.loop.run(ctx, n) })
	for _, f := range d.feeds {
		g.Go(func() error { return f.run(ctx) })
	}
	return g.Wait()
}

// Changed makes the daemon list its sources again. It never blocks.
func (d *Daemon) Changed() {
	for _, f := range d.feeds {
		wakeup.Send(f.bell)
	}
}

// Sync lists the sources again, and waits until the node has written the result. It does not wait
// for health checks, or for the machines that Problems names. If ctx ends first, the error says
// what is in the way.
func (d *Daemon) Sync(ctx context.Context) error {
	w := waiter{sync: d.syncs.Add(1), done: make(chan struct{}), err: ctx.Err}
	d.Changed()
	if send(ctx, d.events, func(_ context.Context, l *loop) { l.waiters = append(l.waiters, w) }) {
		select {
		case <-w.done:
			return nil
		case <-ctx.Done():
		}
	}
	causes := []error{ctx.Err(), d.Ready()}
	for _, p := range d.Problems() {
		if p.Kind == SourceFails {
			causes = append(causes, errors.New(p.String()))
		}
	}
	return errors.Join(causes...)
}

// TakeOver publishes a copy of a machine that another worker runs, as a starting machine of the
// first source, and returns the copy's epoch. Above is zero, or the epoch that [Daemon.Move] returned
// in another region. List the machine within a minute, or it ends. The old copy serves until this
// one is started.
func (d *Daemon) TakeOver(ctx context.Context, m Machine, above uint64) (epoch uint64, err error) {
	return d.handOver(ctx, func(l *loop) (uint64, error) { return l.takeOver(ctx, m, above) })
}

// Move lets a worker of another region take over a started machine of this worker. The id is the
// published one, and to is "REGION/WORKER". Pass the epoch to [Daemon.TakeOver] on that worker. This
// copy serves until the new one is started. Then stop it yourself: Source.Stop is called only for a
// take-over within the region, which needs no Move. It is safe to repeat the call. Move refuses a
// machine of a Local source.
func (d *Daemon) Move(ctx context.Context, id, to string) (epoch uint64, err error) {
	return d.handOver(ctx, func(l *loop) (uint64, error) { return l.move(ctx, id, to) })
}

// handOver runs a step of a hand-over in the loop, once the node has the list: it refuses such steps before.
func (d *Daemon) handOver(ctx context.Context, step func(*loop) (uint64, error)) (epoch uint64, err error) {
	done := make(chan struct{})
	run := func(_ context.Context, l *loop) {
		defer close(done)
		if err = l.offline; err == nil {
			err = l.update(ctx)
		}
		for err == nil && l.host.hasBacklog() {
			err = l.update(ctx)
		}
		if err == nil {
			epoch, err = step(l)
		}
	}
	if !send(ctx, d.events, run) {
		return 0, ctx.Err()
	}
	<-done
	return epoch, err
}

// Ready returns nil if the node accepts this daemon and its writes, and else the reason.
func (d *Daemon) Ready() error { return d.loop.status.Load().unready }

// Problems returns what needs a person now.
func (d *Daemon) Problems() []Problem { return slices.Clone(d.loop.status.Load().problems) }

// Awaited returns the names of the sources that have neither answered nor failed since the start.
func (d *Daemon) Awaited() []string { return slices.Clone(d.loop.status.Load().awaited) }
