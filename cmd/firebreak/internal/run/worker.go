package run

import (
	"context"
	"errors"
	"os"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/goruntime/cpus"
	"github.com/firebreak-dev/firebreak/internal/host/goruntime/memory"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/exposure"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/workersource"
	"github.com/firebreak-dev/firebreak/internal/serve/adminport"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/region/worker"
)

// runWorker runs the worker daemon until ctx ends.
func runWorker(ctx context.Context, f *config.Worker, o options) error {
	s := process{Common: *f.Shared(), registry: newRegistry(o.version), log: logger(f.Log, o.logs)}
	hangups, stop := hangups()
	defer stop()
	sources, err := workersource.Open(f)
	if err != nil {
		return exit.With(exit.Config, err)
	}
	guard, err := exposure.New(f)
	if err != nil {
		return exit.With(exit.Config, err)
	}
	daemon, err := worker.New(worker.Config{
		Socket: f.Socket, Sources: sources, Address: f.Address, Problems: guard.Problems, Logger: s.log, Metrics: s.registry,
	})
	if err != nil {
		return exit.With(exit.Config, err)
	}
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return daemon.Run(ctx) })
	g.Go(func() error { guard.Run(ctx, daemon.Changed); return nil })
	g.Go(func() error { return s.serveWorkerAdmin(ctx, daemon) })
	if f.Probes != "" {
		o.probes.Show(s.workerAdmin(daemon))
		g.Go(func() error { markStarted(ctx, &o.probes.Probes, daemon.Sync); return nil })
	}
	g.Go(func() error { return heartbeat(ctx, s.log) })
	g.Go(func() error { cpus.Fit(ctx); return nil })
	g.Go(func() error { memory.Release(ctx); return nil })
	s.log.Info("started", "sources", f.Sources(), "version", o.version, "socket", f.Socket)
	onHangup(ctx, hangups, func() { s.checkConfig(daemon, f, o.reload) })
	err = g.Wait()
	if _, other := errors.AsType[*worker.OtherDaemonError](err); other {
		return exit.With(exit.Config, err)
	} else if err == nil {
		s.log.Info("stopped")
	}
	return err
}

// serveWorkerAdmin serves the admin port. The daemon continues without it: if a second process of this
// role holds the port, the node's refusal explains more than "address in use".
func (s process) serveWorkerAdmin(ctx context.Context, daemon *worker.Daemon) error {
	if s.Admin == "" {
		return nil
	}
	srv, err := adminport.New(s.workerAdmin(daemon))
	if err != nil {
		s.log.Error("cannot open the admin port; the worker daemon runs without it", "err", err)
		return nil
	}
	return srv.Run(ctx)
}

func (s process) workerAdmin(daemon *worker.Daemon) adminport.Config {
	return adminport.Config{
		Listen: s.Admin, Registry: s.registry, Logger: s.log,
		Ready: func() error {
			if names := daemon.Awaited(); len(names) > 0 {
				return errors.New("no answer yet from " + strings.Join(names, ", "))
			}
			return daemon.Ready()
		},
		Alarms: func() (lines []string) {
			for _, p := range daemon.Problems() {
				lines = append(lines, p.String())
			}
			return lines
		},
	}
}

// publishWithin limits how long a node or source that is down delays /startedz.
const publishWithin = 30 * time.Second

// markStarted makes /startedz pass once publish has succeeded or timed out. So a rolling restart does not
// stop the next replica while this one is still out of date.
func markStarted(ctx context.Context, probes *adminport.Probes, publish func(context.Context) error) {
	ctx, cancel := context.WithTimeout(ctx, publishWithin)
	defer cancel()
	_ = publish(ctx) // the daemon logs what is in the way
	probes.MarkStarted()
}

// onHangup calls f at each SIGHUP, until ctx ends.
func onHangup(ctx context.Context, hangups <-chan os.Signal, f func()) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-hangups:
			f()
		}
	}
}
