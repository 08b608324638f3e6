// Package global implements a global node. The global nodes maintain a directory of the
// regions that run each app. Gateways report for their own region only, global nodes
// replicate the reports among themselves, and routers and operators read them.
//
// The data of each region is isolated in a shard, which has its own database file,
// replication, queue, lock and write budget. A faulty or busy region therefore affects
// no other region. The list of regions is a shard too. Its name is empty, its file is
// global.db, and operators write it; see adopter for the exceptions. When the list first names
// a region, its shard is opened. Frames for a shard that is not open are dropped; once it is open, it
// synchronizes with the peers. One more shard has the rows of package issuer.
//
// Confirmations are kept in memory only. They arrive again within seconds after a
// restart.
//
// This package has the shards, the I/O and the gRPC services. Two parts are packages of their own:
//
//	directory  judges the reports of one region: which wins, which is refused, which the brake holds
//	issuer     lets hosts join with a token, renews their certificates, and distributes revocations
//
// This package is not a supported API: any release may change it.
package global

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/global/directory"
	"github.com/firebreak-dev/firebreak/global/issuer"
	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint"
	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/address"
	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/mesh/gossip"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replication"
	"github.com/firebreak-dev/firebreak/internal/engine/replication/runner"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/actionlog"
	"github.com/firebreak-dev/firebreak/internal/serve/adminport"
	"github.com/firebreak-dev/firebreak/internal/serve/facts"
	"github.com/firebreak-dev/firebreak/internal/serve/finding"
	"github.com/firebreak-dev/firebreak/internal/serve/join/joinendpoint"
	"github.com/firebreak-dev/firebreak/internal/serve/killswitch"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	"github.com/firebreak-dev/firebreak/internal/serve/watchdog"
	adminv1 "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

// loopTimeout is how long the loop of a shard may make no progress before the watchdog
// reports it. Writes may wait for a slow disk.
const loopTimeout = 30 * time.Second

// shardCache limits each cache of a shard's store, in bytes. Reads are answered from the
// directories in memory, and a node has up to 64 shards.
const shardCache = 64 << 10

// Node is one global node. It builds, wires, runs and closes its parts, none of which has a
// pointer to it. Safe for concurrent use.
type Node struct {
	// Set by New, then constant.
	cfg          Config
	start        time.Time
	metrics      *metrics
	control      *killswitch.Control
	watchdog     *watchdog.Watchdog
	list         *shardStore // the list of regions
	shards       *shards
	peers        *peers
	serving      *servingGate
	issuer       *issuer.Issuer
	facts        *facts.Monitor
	actions      *actionlog.Journal
	mesh         *gossip.Mesh
	packing      *replication.Packing // shared by all shards
	grpcListener net.Listener
	admin        *adminport.Server      // nil if no address is configured
	checkpoints  *checkpoint.Supervisor // checkpoints of the list of regions; nil if none are configured

	followers followers

	mu     sync.Mutex // guards stores
	stores []*sqlite.DB
}

// Addresses tells where a node listens and where its databases are.
type Addresses struct {
	Gossip, GRPC, Admin string
	DB                  string // directory with one database file per shard
	Boot, Bits          uint64 // identify this start of the node, in the list of regions
}

// New opens the list of regions and the listeners. If it fails, it closes what it
// opened.
func New(ctx context.Context, cfg Config) (*Node, error) {
	if err := cfg.validate(); err != nil {
		return nil, fmt.Errorf("global config: %w", err)
	}
	n := &Node{cfg: cfg.withDefaults(), start: time.Now(), peers: &peers{known: map[record.Node]peerState{}}}
	if err := n.open(ctx); err != nil {
		n.close()
		return nil, err
	}
	return n, nil
}

func (n *Node) open(ctx context.Context) (err error) {
	cfg := n.cfg
	if err := os.MkdirAll(cfg.Data, 0o700); err != nil {
		return fmt.Errorf("data directory: %w", err)
	}
	n.metrics = newMetrics(cfg.Registry)
	n.watchdog = watchdog.New(watchdog.Config{Logger: cfg.Logger})
	if n.control, err = killswitch.Open(cfg.Control, cfg.Logger); err != nil {
		return err
	}
	if n.packing, err = replication.NewPacking(dictionaries()...); err != nil {
		return err
	}
	db, err := n.openStore(ctx, "", ListTables())
	if err != nil {
		return fmt.Errorf("open the list of regions: %w", err)
	}
	w := db.Incarnation()
	if n.grpcListener, err = cfg.Network.Listen(cfg.GRPC); err != nil {
		return fmt.Errorf("listen for gRPC: %w", err)
	}
	conn, err := cfg.Network.ListenPacket(cfg.Gossip)
	if err != nil {
		return fmt.Errorf("mesh: %w", err)
	}
	n.mesh, err = gossip.Listen(gossip.Config{
		Identity: cfg.Identity, Fleet: cfg.Fleet, Cluster: "global", Node: record.Node(cfg.Node),
		Boot: w.Boot, Bits: w.Bits, Locality: cfg.Locality, Bind: cfg.Gossip, Advertise: cfg.GossipAdvertise,
		ProbeInterval: cfg.ProbeInterval, Conn: conn, Seeds: cfg.Seeds, LearnedSeeds: cfg.LearnedSeeds,
		PeersFile: filepath.Join(cfg.Data, "peers"),
		Gateway:   cmp.Or(cfg.GRPCAdvertise, n.grpcListener.Addr().String()),
		Version:   cfg.Version, Denied: n.control.DenyNode, Logger: cfg.Logger, Metrics: cfg.Registry,
	})
	if err != nil {
		_ = conn.Close() // closes it a second time, unless the mesh refused its configuration
		return err
	}
	if n.list, err = n.openReplication("", db, listMesh{shardMesh{n.mesh, ""}, n.mesh}); err != nil {
		return err
	}
	if err := n.openCheckpoints(db); err != nil {
		return err
	}
	n.shards = newShards(n.list, func(r fleet.Region) (*shard, error) { return n.openShard(ctx, r) })
	n.actions = actionlog.Open(actionlog.Config{Dir: cfg.Data, Node: string(cfg.Node), Logger: cfg.Logger})
	n.facts, err = facts.New(facts.Config{
		Identity: cfg.Identity, Data: cfg.Data, Address: cmp.Or(cfg.GRPCAdvertise, cfg.GRPC), Gossip: n.mesh.Addr,
		Duplicates: finding.Duplicates(n.mesh),
		Databases:  n.databases, Actions: n.actions.Latest, Logger: cfg.Logger, Metrics: cfg.Registry,
	})
	if err != nil {
		return err
	}
	n.serving = &servingGate{
		seeded: len(cfg.Seeds) > 0, shards: n.shards, members: n.mesh.Peers, disk: n.facts.Disk,
		gauge: n.metrics.serving, log: cfg.Logger,
	}
	if err := n.openIssuer(ctx); err != nil {
		return err
	}
	if err := cfg.Registry.Register(n.alarmsGauge()); err != nil {
		return fmt.Errorf("metrics: %w", err)
	}
	if cfg.Admin == "" {
		return nil
	}
	n.admin, err = adminport.New(n.AdminConfig())
	return err
}

// openCheckpoints sets up checkpoints of the list of regions. Other shards need none, because
// regions report their content again.
func (n *Node) openCheckpoints(db *sqlite.DB) error {
	if n.cfg.CheckpointDir == "" {
		return nil
	}
	to, err := address.Parse(n.cfg.CheckpointDir)
	if err != nil {
		return fmt.Errorf("checkpoints: %w", err)
	}
	path := n.dbPath("")
	n.checkpoints, err = checkpoint.New(checkpoint.Config{
		To: to, Database: path, State: checkpoint.StateDir(path), Store: db, MaxBytes: int64(n.cfg.CheckpointMaxMB) * 1e6,
		Command: n.cfg.CheckpointChild, Drill: n.cfg.CheckpointDrill, Logger: n.cfg.Logger, Metrics: n.cfg.Registry,
	})
	return err
}

func (n *Node) dbPath(shardName string) string {
	if shardName == issuerShard {
		return filepath.Join(n.cfg.Data, issuerShard, "issuer.db")
	}
	return filepath.Join(n.cfg.Data, cmp.Or(shardName, "global")+".db")
}

// openStore opens the database of a shard.
func (n *Node) openStore(ctx context.Context, shardName string, tables []schema.Table) (*sqlite.DB, error) {
	loop := n.watchdog.Loop("store "+shardName, loopTimeout)
	db, err := sqlite.Open(ctx, sqlite.Config{
		Path: n.dbPath(shardName), Fleet: n.cfg.Fleet, Cluster: "global", Shard: shardName,
		Node: record.Node(n.cfg.Node), Tables: tables, Durability: n.cfg.Durability, Budget: n.cfg.Budget,
		Cache: shardCache, SetAside: true, Program: n.cfg.Version, Progress: loop.Mark,
		Logger: n.cfg.Logger, Metrics: n.cfg.Registry,
	})
	if err != nil {
		loop.Rest() // the loop does not exist, so the watchdog must not expect progress
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.stores = append(n.stores, db)
	return db, nil
}

func (n *Node) openReplication(shardName string, db store.Store, via runner.Sender) (*shardStore, error) {
	loop := n.watchdog.Loop("replica "+shardName, loopTimeout)
	r, err := runner.New(runner.Config{
		Node: record.Node(n.cfg.Node), Shard: shardName, Store: db, Mesh: via, Packing: n.packing,
		Ready:  func() bool { return n.serving.isReady() }, // n.serving is built after the list's replication
		Freeze: n.control.FreezeEgress, Seed: n.start.UnixNano(),
		Logger: n.cfg.Logger, Metrics: n.cfg.Registry, Progress: loop.Mark,
	})
	if err != nil {
		return nil, fmt.Errorf("replicate database %q: %w", shardName, err)
	}
	return newShardStore(shardName, db, r, n.peers, loop, n.cfg.Logger), nil
}

// openShard opens the shard of a region. If that fails, it returns a failed shard together
// with the error, so that other regions are served.
func (n *Node) openShard(ctx context.Context, region fleet.Region) (*shard, error) {
	core := directory.New(directory.Config{Fleet: n.cfg.Fleet, Region: region, Observe: n.cfg.BrakeObserve, Age: n.cfg.BrakeAge})
	n.metrics.regions.Inc()
	led, err := n.openShardStore(ctx, string(region), shardTables(region))
	if err != nil {
		n.cfg.Logger.Error("cannot open the database of a region", "region", string(region), "err", err)
		return failedShard(region, core, err), err
	}
	return newShard(region, led, core, n.now, n.watchdog.Loop("lane "+string(region), loopTimeout)), nil
}

func (n *Node) openShardStore(ctx context.Context, name string, tables []schema.Table) (*shardStore, error) {
	db, err := n.openStore(context.WithoutCancel(ctx), name, tables)
	if err != nil {
		return nil, err
	}
	return n.openReplication(name, db, shardMesh{n.mesh, name})
}

// now returns the current time for the directories.
func (n *Node) now() instant.Instant {
	return instant.Of(time.Now(), time.Since(n.start))
}

// Addresses returns the addresses of the node's listeners.
func (n *Node) Addresses() Addresses {
	w := n.list.store.Incarnation()
	a := Addresses{Gossip: n.mesh.Addr(), GRPC: cmp.Or(n.cfg.GRPCAdvertise, n.grpcListener.Addr().String()), DB: n.cfg.Data, Boot: w.Boot, Bits: w.Bits}
	if n.admin != nil {
		a.Admin = n.admin.Addr()
	}
	return a
}

// Run serves until ctx ends, and then closes everything. Call it once.
func (n *Node) Run(ctx context.Context) error {
	defer n.closeStores()
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return n.mesh.Run(ctx, &shardRouter{n.shards, n.peers, &n.facts.Peers, n.metrics}) })
	group.Go(func() error { return n.list.run(ctx) })
	group.Go(func() error { return n.shards.issuer.run(ctx) })
	group.Go(func() error { return n.issuer.Run(ctx) })
	group.Go(func() error { return n.runShards(ctx) })
	group.Go(func() error { return n.serving.run(ctx) })
	group.Go(func() error { return n.facts.Run(ctx) })
	group.Go(func() error { return n.cfg.Identity.Run(ctx) })
	group.Go(func() error { return n.control.Run(ctx) })
	group.Go(func() error { return n.watchdog.Run(ctx) })
	group.Go(func() error { return rpc.Serve(ctx, n.server(), n.grpcListener) })
	if n.admin != nil {
		group.Go(func() error { return n.admin.Run(ctx) })
	}
	if n.checkpoints != nil {
		group.Go(func() error { return n.checkpoints.Run(ctx) })
	}
	if err := group.Wait(); err != nil && !errors.Is(err, context.Canceled) {
		return fmt.Errorf("global node %s: %w", n.cfg.Node, err)
	}
	n.facts.StoppedCleanly()
	return nil
}

// runShards runs each shard as soon as it is open. If a shard fails, only its region is
// affected, unless its database is damaged: then runShards returns the error, because
// the process must restart before it may read the disk again.
func (n *Node) runShards(ctx context.Context) error {
	opened, cancel := n.shards.opened.subscribe()
	defer cancel()
	group, ctx := errgroup.WithContext(ctx)
	running := map[*shard]bool{}
	for {
		for _, l := range n.shards.sorted() {
			if running[l] || l.failure() != nil {
				continue
			}
			running[l] = true
			group.Go(func() error {
				l.run(ctx)
				if err := l.failure(); sqlite.MustEnd(err) {
					return err
				}
				return nil
			})
		}
		if waitFor(ctx, opened) != nil {
			return group.Wait()
		}
	}
}

func (n *Node) server() *rpc.Server {
	srv := rpc.NewServer(rpc.ServerConfig{
		Identity: n.cfg.Identity, Fleet: n.cfg.Fleet, Callers: &n.facts.Callers, Succeeded: n.actions.Record,
		JoinEndpoint: joinendpoint.NewServer(n.issuer.Join, n.cfg.Registry), Logger: n.cfg.Logger, Metrics: n.cfg.Registry,
		HTTP: adminport.Public(n.AdminConfig()),
	})
	globalv1.RegisterReportServiceServer(srv, &reportService{
		shards: n.shards, now: n.now, frozen: n.control.FreezeEgress, metrics: n.metrics,
		adopter: &adopter{shards: n.shards, issuer: n.issuer, checkServing: n.serving.check, log: n.cfg.Logger},
	})
	globalv1.RegisterDirectoryServiceServer(srv, &directoryService{
		fleet: n.cfg.Fleet, self: string(n.cfg.Node), shards: n.shards, followers: &n.followers,
		checkServing: n.serving.check, frozen: n.control.FreezeEgress, now: n.now, status: n.status, metrics: n.metrics,
	})
	globalv1.RegisterOperatorServiceServer(srv, n.operator())
	issuerv1.RegisterIssuerServiceServer(srv, n.issuer)
	evictions := evictor{
		self: record.Node(n.cfg.Node), shards: n.shards, members: n.mesh.Peers,
		responds: func(ctx context.Context, p mesh.Peer) bool {
			expect := identity.Named(string(p.Node), identity.HasRole(n.cfg.Fleet, identity.Global))
			return rpc.Answers(ctx, n.cfg.Network, p.Gateway, n.cfg.Identity, expect)
		},
	}
	adminv1.RegisterAdminServiceServer(srv, adminport.NewService(adminport.Info{
		Version: n.cfg.Version, Role: "global", Fleet: n.cfg.Fleet, Cluster: "global", Node: string(n.cfg.Node), Started: n.start,
		Registry: n.cfg.Registry, Files: n.cfg.SupportFiles,
	}, n.control).WithStores(n.adminShards).WithWorkers(evictions.evict))
	return srv
}

func (n *Node) operator() *operatorService {
	return &operatorService{shards: n.shards, checkServing: n.serving.check, now: n.now}
}

// adminShards returns the databases of the regions and of their list for the admin service.
func (n *Node) adminShards() []adminport.Shard {
	n.mu.Lock()
	defer n.mu.Unlock()
	var out []adminport.Shard
	for _, db := range n.stores {
		if db.Shard() != issuerShard {
			out = append(out, adminport.Shard{Name: db.Shard(), Records: db})
		}
	}
	return out
}

// databases returns the open databases.
func (n *Node) databases() (out []facts.Database) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, db := range n.stores {
		out = append(out, db)
	}
	return out
}

// close releases what New opened before it failed.
func (n *Node) close() {
	if n.admin != nil {
		_ = n.admin.Close()
	}
	if n.grpcListener != nil {
		_ = n.grpcListener.Close()
	}
	if n.mesh != nil {
		_ = n.mesh.Close()
	}
	n.closeStores()
}

func (n *Node) closeStores() {
	n.mu.Lock()
	stores := n.stores
	n.stores = nil
	n.mu.Unlock()
	for _, db := range stores {
		if err := db.Close(); err != nil {
			n.cfg.Logger.Warn("close database", "err", err)
		}
	}
}

// listMesh is the mesh for the replication of the list of regions. The incarnation of
// this shard is the one that the node announces to its peers.
type listMesh struct {
	shardMesh
	announce interface{ SetIncarnation(boot, bits uint64) }
}

// SetIncarnation is called when the database of the list gets a new incarnation.
func (m listMesh) SetIncarnation(boot, bits uint64) { m.announce.SetIncarnation(boot, bits) }

var _ mesh.Mesh = shardMesh{}

// AdminConfig returns what the admin port serves.
func (n *Node) AdminConfig() adminport.Config {
	return adminport.Config{
		Listen: n.cfg.Admin, Ready: n.serving.check, Alarms: n.facts.Alarms, Registry: n.cfg.Registry, Logger: n.cfg.Logger,
	}
}
