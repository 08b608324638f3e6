package region

import (
	"context"
	"errors"
	"fmt"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/region/evict"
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
			n.reportStop(context.WithoutCancel(ctx))
		}
	}()
	all, failed := errgroup.WithContext(ctx)
	// The engine stops after the services, so that writes that they acknowledged are
	// still sent.
	engineCtx, stopEngine := context.WithCancel(context.WithoutCancel(ctx))
	defer stopEngine()
	n.mesh.Leave(mesh.Restarting)
	for name, loop := range map[string]func(context.Context) error{
		"mesh":     func(ctx context.Context) error { return n.mesh.Run(ctx, n.handler) },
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
	if r := n.reporter.Load(); r != nil {
		start("reporter", r.Run)
	}
	if n.workerRow.standby {
		start("standby", n.afterLoad(n.standBy))
	}
	start("store", n.db.Watch)
	start("schema", n.schemaFiles.Run)
	if n.checkpoints != nil {
		start("checkpoints", n.checkpoints.Run)
	}
	start("reseed", n.reseeder.Run)
	start("recovery", n.afterLoad(n.recovery.Run))
	start("readiness", n.afterLoad(n.readiness.Run))
	start("members", n.members.Run)
	start("nodes that cannot write", n.unwritable.Run)
	start("expiry", n.expiry.Run)
	start("facts", n.facts.Run)
	start("probes", n.probes.Run)
	start("machines to reconcile", n.reconciliation.Run)
	start("apps without traffic", n.afterLoad(n.outages.Run))
	start("history of apps", n.afterLoad(n.recorder.Run))
	start("hand-overs", n.afterLoad(n.handovers.Run))
	start("daemon", n.afterLoad(n.daemons.Run))
	start("stand-in for the daemon", n.afterLoad(n.standIn.Run))
	start("state as a replica", n.afterLoad(n.replicaState.Run))
	start("removal of old evictions", func(ctx context.Context) error {
		return evict.KeepPruning(ctx, n.db, n.log, func() bool { return n.gateway.Load() && n.readiness.IsFit() })
	})
	start("state after a restore", n.afterLoad(n.keepRestoreState))
	start("clock", n.clock.Run)
	start("removal of ended machines", n.sweeper.Run)
	start("worker row", n.afterLoad(n.maintainWorkerRow))
	start("end of the goodbye", n.afterLoad(n.endGoodbye))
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

// afterLoad returns a loop that waits until the hub has read the database, and then runs
// the given one.
func (n *Node) afterLoad(loop func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		select {
		case <-n.hub.Ready():
			return loop(ctx)
		case <-ctx.Done():
			return nil
		}
	}
}

// endEarlierBoots takes the traffic from the machines that ended with an earlier boot. If that fails,
// the next write repeats it.
func (n *Node) endEarlierBoots(ctx context.Context) {
	n.ledger.NoteReturnedRows()
	if _, err := n.ledger.EndEarlierBoots(ctx); err != nil && ctx.Err() == nil {
		n.log.Error("cannot take the traffic from the machines of this host's last boot", "err", err)
	}
}

// maintainWorkerRow writes the row of this worker once the node may write. Then it waits
// for evictions.
func (n *Node) maintainWorkerRow(ctx context.Context) error {
	if n.db.Begun(ctx) != nil {
		return nil
	}
	n.endEarlierBoots(ctx)
	if err := n.workerRow.write(ctx); err != nil {
		return err
	}
	return n.reconciliation.WatchEvictions(ctx)
}

// endGoodbye erases the goodbye of an earlier start, once this node has caught up with its region.
func (n *Node) endGoodbye(ctx context.Context) error {
	if n.readiness.WaitJoined(ctx) != nil {
		return nil
	}
	n.workerRow.joinedIn.Store(n.db.Incarnation().Boot)
	return n.workerRow.write(ctx)
}
