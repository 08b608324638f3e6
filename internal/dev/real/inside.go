package real

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firebreak-dev/firebreak/global"
	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/fault/link"
	"github.com/firebreak-dev/firebreak/internal/dev/fault/poison"
	"github.com/firebreak-dev/firebreak/internal/engine/mesh/gossip"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres"
	"github.com/firebreak-dev/firebreak/region"
	"github.com/firebreak-dev/firebreak/router"
)

// role is what a role's package makes.
type role interface{ Run(context.Context) error }

// launchInside runs a node in this process, with a registry and a log of its own.
func (f *Fleet) launchInside(ctx context.Context, r *run) error {
	log, err := f.paths.openLog(r.node)
	if err != nil {
		return err
	}
	port := f.cfg.Links.Open(link.Node(r.node.String()))
	r.pid, r.kill = os.Getpid(), port.Kill
	r.metrics = prometheus.NewRegistry()
	node, err := f.openRole(ctx, r.node, port, r.metrics, slog.New(slog.NewTextHandler(log, nil)))
	if err != nil {
		return errors.Join(err, port.Close(), log.Close())
	}
	if probes, ok := node.(interface{ StopProbes() }); ok {
		r.quiet = probes.StopProbes
	}
	go func() {
		defer close(r.ended)
		defer log.Close()
		defer port.Close() // what is still open goes with the node
		r.err = node.Run(ctx)
		if r.err == nil && ctx.Err() == nil {
			r.err = errUnasked
		}
	}()
	return nil
}

var errUnasked = errors.New("the node stopped unexpectedly")

func (f *Fleet) openRole(
	ctx context.Context, n devfleet.Node, port *link.Port, reg *prometheus.Registry, log *slog.Logger,
) (role, error) {
	id, err := identity.Open(identity.Config{Files: f.paths.identity(n.ID()), Logger: log, Metrics: reg, Explain: alarm.OfCertificate})
	if err != nil {
		return nil, err
	}
	data := f.paths.node(n)
	control := filepath.Join(data, controlFile)
	switch n.Role {
	case devfleet.Global:
		return global.New(ctx, global.Config{
			Fleet: devfleet.FleetName, Node: n.Name, Data: data, Identity: id, Control: control, Network: port,
			Gossip: n.Gossip, Seeds: f.plan.Seeds(n), GRPC: n.GRPC, Admin: n.Admin,
			Durability: sqlite.Fsync, BrakeObserve: !f.cfg.Enforce, BrakeAge: f.cfg.BrakeAge,
			Logger: log, Registry: reg, Version: f.cfg.Version,
		})
	case devfleet.Router:
		return router.New(ctx, router.Config{
			Fleet: devfleet.FleetName, Node: n.Name, Data: data, Identity: id, Control: control, Network: port,
			GRPC: n.GRPC, Admin: n.Admin, HTTP: n.HTTP, Postgres: postgres.Port{Listen: n.Postgres},
			Globals: f.plan.Addresses(devfleet.Global), Routers: f.plan.Addresses(devfleet.Router), NoCanary: f.cfg.NoCanary,
			Logger: log, Registry: reg, Version: f.cfg.Version,
		})
	}
	g := f.generation(n)
	return region.New(ctx, region.Config{
		Fleet: devfleet.FleetName, Region: n.Region, Node: n.Name, Locality: string(n.Where()),
		Generation: gossip.Generation{Number: g.Number, Bits: g.Bits},
		Data:       data, Identity: id, Control: control, Network: port,
		Gossip: n.Gossip, Seeds: f.plan.Seeds(n), GRPC: n.GRPC, Socket: f.Socket(n), Admin: n.Admin, HTTP: n.HTTP,
		Postgres: postgres.Port{Listen: n.Postgres}, Gateway: n.Gateway, Globals: f.plan.Addresses(devfleet.Global),
		Durability: sqlite.Fsync, Schema: f.cfg.Schema, Trip: poison.Trip(f.paths.bug(), poison.Panic),
		CheckpointDir: f.copies(n), CheckpointChild: append([]string{f.cfg.Binary}, f.cfg.CopyChild...),
		Restore: f.cfg.Restore, Logger: log, Registry: reg, Version: f.cfg.Version,
	})
}

// Registry returns the metrics of a node in this process.
func (f *Fleet) Registry(n devfleet.Node) *prometheus.Registry {
	return f.members[n.String()].run.Load().metrics
}

// copies is where a node's checkpoints go; empty for none.
func (f *Fleet) copies(n devfleet.Node) string {
	if f.cfg.Copies == "" || !n.Gateway {
		return ""
	}
	return filepath.Join(f.cfg.Copies, string(n.Region))
}
