package region

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/host/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/beat"
	"github.com/firebreak-dev/firebreak/region/table"
)

// Run serves until ctx ends, and then shuts down: readiness fails, streams end, the
// mesh announces a restart, and the store closes last. If Run returns an error, the
// process should exit.
func (n *Node) Run(ctx context.Context) (err error) {
	defer func() {
		onPurpose := err == nil || errors.Is(err, ErrRestart)
		err = errors.Join(err, n.close())
		if onPurpose {
			n.facts.StoppedCleanly()
		}
	}()
	all, failed := errgroup.WithContext(ctx)
	// The engine stops after the services, so that writes that they acknowledged are
	// still sent.
	engineCtx, stopEngine := context.WithCancel(context.WithoutCancel(ctx))
	defer stopEngine()
	n.mesh.Leave(mesh.Restarting)
	for name, loop := range map[string]func(context.Context) error{
		"mesh":     func(ctx context.Context) error { return n.mesh.Run(ctx, (*meshHandler)(n)) },
		"replica":  n.runner.Run,
		"hub":      n.hub.Run,
		"live":     n.liveQueries.Run,
		"watchdog": n.watchdog.Run,
		"identity": n.cfg.Identity.Run,
		"control":  n.control.Run,
	} {
		all.Go(func() error { return runNamed(name, engineCtx, loop) })
	}
	all.Go(func() error {
		defer stopEngine()
		return n.serve(failed)
	})
	return all.Wait()
}

// serve runs the services that use the engine, until ctx ends.
func (n *Node) serve(ctx context.Context) error {
	services, ctx := errgroup.WithContext(ctx)
	start := func(name string, loop func(context.Context) error) {
		services.Go(func() error { return runNamed(name, ctx, loop) })
	}
	n.servers.run(start)
	if n.reporter != nil {
		start("reporter", n.reporter.Run)
	}
	start("store", n.db.Watch)
	start("schema", n.schemaFiles.run)
	if n.checkpoints != nil {
		start("checkpoints", n.checkpoints.Run)
	}
	start("reseed", n.reseeds.run)
	start("fitness", n.fitness.run)
	start("members", n.members.run)
	start("facts", n.facts.Run)
	start("probes", n.probes.run)
	start("unconfirmed machines", n.unconfirmed.run)
	start("apps without traffic", n.outages.run)
	start("hand-overs", n.handovers.run)
	start("clock", n.clock.Run)
	start("removal of ended machines", n.removeEndedMachines)
	start("worker row", n.maintainWorkerRow)
	services.Go(func() error {
		<-ctx.Done()
		n.stopping.Store(true)
		return nil
	})
	return services.Wait()
}

// runNamed runs a loop and adds its name to the error. It returns nil if the loop ended
// because ctx did.
func runNamed(name string, ctx context.Context, loop func(context.Context) error) error {
	err := loop(ctx)
	if err == nil || ctx.Err() != nil && errors.Is(err, ctx.Err()) {
		return nil
	}
	return fmt.Errorf("%s: %w", name, err)
}

// onEntry is called by the hub for each changeset after it was applied.
func (n *Node) onEntry(e store.Entry) {
	n.changes.Add(1)
	n.probes.onEntry(e)
	for _, c := range e.Changes {
		if c.Table == table.Evicted {
			select {
			case n.evictions <- struct{}{}:
			default:
			}
		}
	}
}

// maintainWorkerRow writes locality and gateway address from the configuration into the
// row of this worker. Then it waits for evictions: if this worker is evicted, its
// daemon must reconcile.
func (n *Node) maintainWorkerRow(ctx context.Context) error {
	select {
	case <-n.hub.Ready():
	case <-ctx.Done():
		return nil
	}
	if n.db.Begun(ctx) != nil {
		return nil
	}
	gateway := ""
	if n.cfg.Gateway {
		gateway = n.grpcAddress()
	}
	err := n.retryWrite(ctx, "write the worker's row", func() error {
		_, err := n.ledger.SetWorker(ctx, func(w *table.Worker) { w.Locality, w.Gateway = n.cfg.Locality, gateway })
		return err
	})
	if err != nil {
		return err
	}
	for {
		boot, err := n.ownEvictedBoot(ctx)
		if err == nil {
			n.unconfirmed.noteEviction(boot)
		} else if ctx.Err() == nil {
			n.log.Warn("could not look whether this worker was evicted", "err", err)
		}
		select {
		case <-n.evictions:
		case <-ctx.Done():
			return nil
		}
	}
}

// These constants pace the removal of ended machines.
const (
	removalInterval     = time.Second
	removalSlowInterval = 10 * time.Second // longest pause, while a node of the region is unreachable
	removalTimeout      = 5 * time.Second  // limit for one round, including the questions to peers
)

// removeEndedMachines deletes the rows of ended machines once every live node has
// received the end.
func (n *Node) removeEndedMachines(ctx context.Context) error {
	pause := removalInterval
	for wait := pause; backoff.Wait(ctx, wait) == nil; {
		round, cancel := context.WithTimeout(ctx, removalTimeout)
		removed, waiting, err := n.remover.RemoveEnded(round)
		cancel()
		if err != nil {
			n.log.Debug("ended machines wait", "waiting", waiting, "err", err)
		}
		n.metrics.removedRows.Add(float64(removed))
		n.metrics.waitingRows.Set(float64(waiting))
		if pause = min(2*pause, removalSlowInterval); waiting == 0 || removed > 0 {
			pause = removalInterval
		}
		if wait = pause; removed+waiting == 0 {
			wait = beat.Until(pause)
		}
	}
	if err := n.remover.SaveDestroyTimes(); err != nil {
		n.log.Warn("destroyed machines will be remembered for longer", "err", err)
	}
	return nil
}
