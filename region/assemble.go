package region

import (
	"fmt"
	"path/filepath"
	"time"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint"
	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/address"
	"github.com/firebreak-dev/firebreak/internal/engine/replica"
	"github.com/firebreak-dev/firebreak/internal/engine/replica/runner"
	"github.com/firebreak-dev/firebreak/internal/fleet/presence"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/admin"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	adminv1 "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/api"
	"github.com/firebreak-dev/firebreak/region/ledger"
	"github.com/firebreak-dev/firebreak/region/read"
	"github.com/firebreak-dev/firebreak/region/report/reporter"
	"github.com/firebreak-dev/firebreak/region/table"
	"github.com/firebreak-dev/firebreak/region/watch"
)

// assemble creates the parts between the store and the listeners.
func (n *Node) assemble() (err error) {
	cfg := n.cfg
	n.metrics = newMetrics(cfg.Registry)
	n.probes = newProbes(n)
	if err := n.openFacts(); err != nil {
		return err
	}
	n.hub, err = watch.New(watch.Config{
		Region: cfg.Region, Store: n.db, OnEntry: n.onEntry,
		Logger: n.log, Metrics: cfg.Registry, Progress: n.watchdog.Loop("hub", loopTimeout).Mark,
	})
	if err != nil {
		return err
	}
	n.handovers = newHandovers(n)
	if n.unconfirmed, err = openUnconfirmed(n); err != nil {
		return err
	}
	n.massEnds, n.outages = openMassEnds(n), newOutages(n)
	n.fitness, n.members = newFitnessMonitor(n), newMembers(n)
	w := n.db.Incarnation()
	packing, err := replica.NewPacking(table.Dictionaries()...)
	if err != nil {
		return err
	}
	n.runner, err = runner.New(runner.Config{
		Node: w.Node, Store: n.db, Mesh: n.mesh, Packing: packing, Start: len(cfg.Seeds) > 0,
		Fit: n.fitness.fitSinceStart, OnTaken: n.unconfirmed.noteForeignChange, Freeze: n.control.FreezeEgress,
		Seed: n.jitterSeed(), Logger: n.log, Metrics: cfg.Registry, Progress: n.watchdog.Loop("replica", loopTimeout).Mark,
	})
	if err != nil {
		return err
	}
	n.reader = &read.Reader{Region: cfg.Region, Store: n.db, Index: n.hub}
	n.ledger, err = ledger.New(ledger.Config{
		Region: cfg.Region, Worker: cfg.Node, Store: probingStore{n.db, n.probes.failed}, Index: n.hub, Peers: &n.engine, OnConfirmed: n.unconfirmed.confirm, BeginFullList: n.unconfirmed.beginFullList,
		CopyState: n.handovers.copyState, OnStopRequired: n.handovers.instructionsChanged.Fire,
	})
	if err != nil {
		return err
	}
	if n.remover, err = ledger.NewRemover(n.ledger, filepath.Join(cfg.Data, "destroyed.json")); err != nil {
		return err
	}
	if cfg.Gateway && len(cfg.Globals) > 0 {
		if err := n.assembleReporter(); err != nil {
			return err
		}
	}
	if cfg.Registry != nil {
		if err := cfg.Registry.Register(gauges{n}); err != nil {
			return fmt.Errorf("metrics: %w", err)
		}
	}
	n.assembleServers()
	if cfg.CheckpointDir != "" {
		to, err := address.Parse(cfg.CheckpointDir)
		if err != nil {
			return fmt.Errorf("checkpoints: %w", err)
		}
		n.checkpoints, err = checkpoint.New(checkpoint.Config{
			To: to, Database: n.dbPath(), State: checkpoint.StateDir(n.dbPath()), Store: n.db,
			Command: cfg.CheckpointChild, Drill: cfg.CheckpointDrill, Logger: n.log, Metrics: cfg.Registry,
		})
		return err
	}
	return nil
}

func (n *Node) assembleReporter() (err error) {
	cfg := n.cfg
	n.reporter, err = reporter.New(reporter.Config{
		Fleet: cfg.Fleet, Region: cfg.Region, Node: cfg.Node, Locality: cfg.Locality,
		Generation: presence.Generation{Number: cfg.Generation.Number, Bits: cfg.Generation.Bits},
		Boot:       func() uint64 { return n.db.Incarnation().Boot }, Evicted: (*reporterView)(n).evicted,
		SchemaHash: schemaHash(n.db.Tables()), Globals: cfg.Globals,
		Dial: func(addr string) (*grpc.ClientConn, error) {
			return rpc.DialVia(cfg.Network, addr, cfg.Identity, identity.HasRole(cfg.Fleet, identity.Global))
		},
		View: (*reporterView)(n), Alone: n.fitness.isAlone, Freeze: n.control.FreezeEgress, Seed: n.jitterSeed(),
		Progress: n.watchdog.Loop("reporter", loopTimeout).Mark, Logger: n.log, Metrics: cfg.Registry,
	})
	if err != nil {
		return fmt.Errorf("reporter: %w", err)
	}
	return nil
}

func (n *Node) assembleServers() {
	n.servers.api = &api.Server{
		Worker: n.cfg.Node, Ledger: n.ledger, Reader: n.reader, Hub: n.hub, SQL: n.db, Write: n.db, Live: n.liveQueries, Schemas: apiSchema{n.db, n}, Node: n, Reseeds: n.reseeds, ListEvents: n.massEnds,
		Watches: &watch.Server{Hub: n.hub, Reader: n.reader, Coverage: n.Coverage, StatusChanged: &n.fitness.coverageChanged, MustReconcile: n.unconfirmed.mustReconcile},
	}
	n.servers.api.Watches.WaitAfter = n.servers.api.WaitAfter
	info := admin.NewService(admin.Info{
		Version: n.cfg.Version, Role: "region", Fleet: n.cfg.Fleet, Cluster: n.cfg.cluster(), Node: string(n.cfg.Node), Started: time.Now(),
		Registry: n.cfg.Registry, Files: n.cfg.SupportFiles,
	}, n.control).WithStores(func() []admin.Lane { return []admin.Lane{{Records: n.db}} }).
		WithClock(n.db.Incarnation).WithWorkers(evictor{&n.engine, n.grpcAddress()}.evictWorker)
	n.servers.grpc = rpc.NewServer(rpc.ServerConfig{
		Identity: n.cfg.Identity, Callers: &n.facts.Callers, Succeeded: n.actions.Record, Logger: n.log, Metrics: n.cfg.Registry,
		HTTP: admin.Public(admin.Config{Ready: n.ready, Alarms: n.facts.Alarms, Registry: n.cfg.Registry}),
	})
	regionv1.RegisterRegionServiceServer(n.servers.grpc, n.servers.api)
	adminv1.RegisterAdminServiceServer(n.servers.grpc, info)
	if n.servers.socketListener != nil {
		n.servers.socket = rpc.NewServer(rpc.ServerConfig{Local: true, Fleet: n.cfg.Fleet, Succeeded: n.actions.Record, Logger: n.log, Metrics: n.cfg.Registry})
		regionv1.RegisterRegionServiceServer(n.servers.socket, n.servers.api)
		adminv1.RegisterAdminServiceServer(n.servers.socket, info)
	}
}
