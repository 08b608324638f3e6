package region

import (
	"context"
	"path/filepath"
	"time"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/expiry"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/readiness"
)

// openExpiry creates the part that expires short-lived hosts. Only gateways evict them, so that few nodes
// try the same eviction.
func (n *Node) openExpiry() {
	n.expiry = expiry.Open(expiry.Config{
		Self: record.Node(n.cfg.Node), File: filepath.Join(n.cfg.Data, "expiry.json"), Limits: n.cfg.Expiry,
		Mesh: n.mesh, Received: n.db.Received, OnLast: n.goOnAlone, Logger: n.log,
		RunsAllApps: func() bool {
			r := n.reporter.Load()
			return r != nil && r.RunsAllApps()
		},
		MayEvict: func() bool { return n.gateway.Load() && n.readiness.IsFit() },
		Evict: func(ctx context.Context, host record.Node) error {
			_, _, err := n.evictor.Evict(ctx, string(host), "expiry", true)
			return err
		},
	})
}

// openNewcomer finds out whether this node is a newcomer. One that is its own seed is not: the region has
// had no host at another address.
func (n *Node) openNewcomer() (err error) {
	cfg := n.cfg
	n.firstStart = fleet.IsShortLived(cfg.Node) && len(cfg.Seeds) > 0 && len(n.db.Received().Nodes) == 0
	n.newcomer, err = readiness.OpenNewcomer(filepath.Join(cfg.Data, "newcomer"), n.firstStart && !n.ownSeed, n.log)
	return err
}

// goOnAlone lets this node write and become ready without the region's earlier hosts.
func (n *Node) goOnAlone() {
	n.runner.GiveUp()
	n.newcomer.End()
}

// unsettledReason returns why a node that has caught up with its peers is not ready yet, or "".
func (n *Node) unsettledReason(ctx context.Context, known int) string {
	if n.recovery.Recovers() {
		return "this node has lost its database, and waits for its data. If no other node has it, an operator must run: " +
			fleet.Command("region", "restore", string(n.cfg.Region), "--node", n.grpcAddress())
	}
	if n.firstStart && n.ownSeed && time.Since(n.started) < ownSeedWait {
		return "this node has just started on an empty disk, and waits for peers that have the region's data"
	}
	return n.reseeder.UnsettledReason(ctx, known)
}

// reportStop tells the routers that a short-lived node has stopped.
func (n *Node) reportStop(ctx context.Context) {
	cfg := n.cfg
	if !fleet.IsShortLived(cfg.Node) {
		return
	}
	expiry.ReportStop(ctx, cfg.LearnedRouters.Or(nil).Current(), n.dialRouter)
}

func (n *Node) dialRouter(address string) (*grpc.ClientConn, error) {
	return rpc.DialVia(n.cfg.Network, address, n.cfg.Identity, identity.HasRole(n.cfg.Fleet, identity.Router))
}
