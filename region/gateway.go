package region

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/standby"
)

// handOverTime is how long a gateway still reports after it has told its peers that it steps down.
// The other gateways choose their reporter every second.
const handOverTime = 3 * time.Second

// gatewayAddress returns the address that routers dial; empty if this node is no gateway.
func (n *Node) gatewayAddress() string {
	if !n.gateway.Load() {
		return ""
	}
	return n.grpcAddress()
}

// isStandby reports whether this node may become a gateway while it runs.
func (n *Node) isStandby() bool {
	if !n.cfg.Standby || n.cfg.Gateway {
		return false
	}
	err := checkDialable(n.grpcAddress())
	if err != nil {
		n.log.Warn("this standby cannot become a gateway", "err", err)
	}
	return err == nil
}

func (n *Node) newRoster() *standby.Roster {
	return &standby.Roster{Self: n.cfg.Node, Workers: n.hub.Workers, Peers: n.mesh.Peers, Readiness: n.readiness}
}

// standBy makes this node a gateway whenever its region needs it as one, until ctx ends.
func (n *Node) standBy(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	s := &standby.Standby{
		Roster: n.roster, Newcomer: n.newcomer.Is, Outdated: n.reseeder.Missed,
		Changed: n.coverageChanged.Wait, CatchUp: n.readiness.WaitFitOrAlone,
		TakeOver: func(ctx context.Context) error { return n.takeOver(ctx, group) },
		StepDown: n.stepDown,
	}
	group.Go(func() error { return s.Run(ctx) })
	return group.Wait()
}

// takeOver makes this node a gateway. The first call starts the reporter in group.
func (n *Node) takeOver(ctx context.Context, group *errgroup.Group) error {
	n.log.Info("this standby is now a gateway: it serves routers and reports to the global nodes", "address", n.grpcAddress())
	n.gateway.Store(true)
	n.mesh.SetGateway(n.grpcAddress())
	n.readiness.SetGateway(true)
	if n.reporter.Load() == nil {
		if err := n.assembleReporter(); err != nil {
			return err
		}
		if r := n.reporter.Load(); r != nil {
			group.Go(func() error { return r.Run(ctx) })
		}
	}
	if n.db.Begun(ctx) != nil {
		return nil
	}
	return n.workerRow.write(ctx)
}

// stepDown makes this node a standby. It closes no stream: every node answers routers and edges.
func (n *Node) stepDown(ctx context.Context) error {
	n.log.Info("this gateway steps down, because its region has three others")
	n.mesh.SetGateway("")
	if backoff.Wait(ctx, handOverTime) != nil {
		return nil
	}
	n.gateway.Store(false)
	n.readiness.SetGateway(false)
	n.workerRow.steppedDown.Store(true)
	return n.workerRow.write(ctx)
}
