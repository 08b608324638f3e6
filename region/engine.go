package region

import (
	"context"
	"fmt"
	"hash/fnv"
	"path/filepath"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh/gossip"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replication"
	"github.com/firebreak-dev/firebreak/internal/engine/replication/runner"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/engine/subscription"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqladvice"
	"github.com/firebreak-dev/firebreak/region/internal/database/schemafile"
	"github.com/firebreak-dev/firebreak/region/table"
	"github.com/firebreak-dev/firebreak/region/watch"
)

// loopTimeout is how long a loop may make no progress before the watchdog reports it.
// Loops mark progress every few seconds; a slow disk may delay them.
const loopTimeout = 30 * time.Second

func (n *Node) openStore(ctx context.Context) (err error) {
	n.ownSeed = gossip.SeedsAreSelf(ctx, n.cfg.Seeds, n.cfg.Gossip, n.cfg.GossipAdvertise)
	budget, err := n.budget()
	if err != nil {
		return err
	}
	n.db, err = sqlite.Open(ctx, sqlite.Config{
		Path: n.cfg.dbPath(), Fleet: n.cfg.Fleet, Cluster: n.cfg.cluster(), Node: record.Node(n.cfg.Node),
		Definitions: true, Tables: table.All(), Views: table.Views(), Review: sqladvice.Review,
		Durability: n.cfg.Durability, SetAside: true, MaxWithheld: n.cfg.MaxWithheld, Program: n.cfg.Version,
		Budget:   budget,
		Progress: n.watchdog.Loop("store", loopTimeout).Mark, Trip: n.cfg.Trip,
		Now: n.cfg.Now, Peers: true, // see openRecovery
		Logger: n.log, Metrics: n.cfg.Registry,
	})
	return err
}

// openSchema loads the schema files, or arranges that they are loaded once the node runs.
func (n *Node) openSchema(ctx context.Context) (err error) {
	n.schemaFiles, err = schemafile.Open(ctx, schemafile.Config{
		Dir: n.cfg.Schema, Self: n.cfg.Node, Seedless: n.beganAlone, DB: n.db,
		// By default, checkpoints go to a directory beside the data.
		Saved: n.cfg.CheckpointDir != "" && filepath.Clean(n.cfg.CheckpointDir) != filepath.Join(n.cfg.Data, "..", "checkpoints"),
		OtherVersions: func() []record.Node {
			if n.mesh == nil { // at the start of a node without seeds
				return nil
			}
			return n.mesh.OtherVersions()
		},
		WaitJoined: func(ctx context.Context) error {
			select {
			case <-n.recovery.MayWrite():
			case <-ctx.Done():
			}
			return n.readiness.WaitJoined(ctx)
		},
		OnFirstLoad: n.coverageChanged.Fire, Logger: n.log,
	})
	return err
}

func (n *Node) openMesh() (err error) {
	w := n.db.Incarnation()
	cfg := gossip.Config{
		Identity: n.cfg.Identity, Fleet: n.cfg.Fleet, Cluster: n.cfg.cluster(), Generation: n.generation,
		Node: w.Node, Boot: w.Boot, Bits: w.Bits, Locality: n.cfg.Locality,
		Bind: n.cfg.Gossip, Advertise: n.cfg.GossipAdvertise, ProbeInterval: n.cfg.ProbeInterval,
		Seeds: n.cfg.Seeds, LearnedSeeds: n.cfg.LearnedSeeds, PeersFile: filepath.Join(n.cfg.Data, "peers"),
		Gateway: n.gatewayAddress(), Version: n.cfg.Version, Denied: n.control.DenyNode,
		Evicted: func(node record.Node, boot uint64) bool {
			at := n.db.At(node)
			return at.Evicted() && boot <= at.Incarnation.Boot
		},
		Logger: n.log, Metrics: n.cfg.Registry,
	}
	if cfg.Conn, err = n.cfg.Network.ListenPacket(n.cfg.Gossip); err != nil {
		return fmt.Errorf("mesh: %w", err)
	}
	if n.mesh, err = gossip.Listen(cfg); err != nil {
		_ = cfg.Conn.Close() // closes it a second time, unless the mesh refused its configuration
	}
	return err
}

// openLive opens the engine for live queries.
func (n *Node) openLive() (err error) {
	n.liveQueries, err = subscription.New(subscription.Config{
		DB: n.db, Views: table.ViewDescriptions(), Path: filepath.Join(n.cfg.Data, "watches"),
		Progress: n.watchdog.Loop("live", loopTimeout).Mark, Logger: n.log, Metrics: n.cfg.Registry,
	})
	return err
}

// openHub creates the index of machines, which also serves watches.
func (n *Node) openHub() (err error) {
	n.hub, err = watch.New(watch.Config{
		Region: n.cfg.Region, Worker: n.cfg.Node, Boot: n.cfg.Boot, OneHost: n.cfg.gossipsOnLoopback(), Store: n.db,
		OnEntry: func(e store.Entry) {
			n.status.CountChange()
			n.probes.OnEntry(e)
			n.reconciliation.OnEntry(e)
		},
		Logger: n.log, Metrics: n.cfg.Registry, Progress: n.watchdog.Loop("hub", loopTimeout).Mark,
	})
	return err
}

// ownSeedWait is how long a node with an empty disk waits for peers if its only seed is itself. It
// may have lost its disk, and peers that have its rows dial their seeds at least every 5 seconds.
const ownSeedWait = 7 * time.Second

// shortLivedWait replaces ownSeedWait on a short-lived host, whatever its seeds are. Its name is new, so no
// peer has rows of it, and a later meeting merges both sides.
const shortLivedWait = 2 * time.Second

// openRunner creates the replication.
func (n *Node) openRunner() error {
	packing, err := replication.NewPacking(table.Dictionaries()...)
	if err != nil {
		return err
	}
	var giveUp time.Duration
	if fleet.IsShortLived(n.cfg.Node) {
		giveUp = shortLivedWait
	} else if n.ownSeed || len(n.cfg.Seeds) == 0 {
		giveUp = ownSeedWait
	}
	n.runner, err = runner.New(runner.Config{
		GiveUp: giveUp, MayStart: n.recovery.MayWrite(),
		Node: n.db.Incarnation().Node, Store: n.db, Mesh: n.mesh, Packing: packing, Start: !n.beganAlone,
		Ready:   func() bool { return n.readiness.FitSinceStart() },
		OnTaken: n.reconciliation.NoteForeignChange, Freeze: n.control.FreezeEgress, Slowdown: n.mesh.Slowdown, Seed: n.jitterSeed(),
		Logger: n.log, Metrics: n.cfg.Registry, Progress: n.watchdog.Loop("replica", loopTimeout).Mark,
	})
	return err
}

// jitterSeed returns a random seed that differs between nodes, so that nodes that start
// together do not act at the same moments.
func (n *Node) jitterSeed() int64 {
	h := fnv.New64a()
	fmt.Fprint(h, n.db.Incarnation())
	return int64(h.Sum64())
}
