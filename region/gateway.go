package region

import (
	"context"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/region/standby"
)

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

// standBy waits until this node should be a gateway, and then serves as one until ctx ends.
func (n *Node) standBy(ctx context.Context) error {
	s := &standby.Standby{
		Self: n.cfg.Node, Workers: n.hub.Workers, Peers: n.mesh.Peers,
		Fit: n.readiness.IsFit, CatchUp: n.readiness.WaitFitOrAlone,
	}
	if err := s.Wait(ctx); err != nil {
		return err
	}
	n.log.Info("this standby is now a gateway: it serves routers and reports to the global nodes", "address", n.grpcAddress())
	n.gateway.Store(true)
	n.mesh.SetGateway(n.grpcAddress())
	n.readiness.SetGateway()
	if err := n.assembleReporter(); err != nil {
		return err
	}
	group, ctx := errgroup.WithContext(ctx)
	if r := n.reporter.Load(); r != nil {
		group.Go(func() error { return r.Run(ctx) })
	}
	group.Go(func() error {
		if err := n.db.Begun(ctx); err != nil {
			return nil
		}
		return n.workerRow.write(ctx)
	})
	return group.Wait()
}
