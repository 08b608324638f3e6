// Package region implements a region node. The node stores the rows of its own worker,
// replicates them to every node of the region, and answers queries and watches from its
// own database. A gateway also answers routers and reports to the global nodes which
// apps have machines in the region.
//
// A node reads and writes while everything else is down. It writes only rows of its own
// worker, so failures of other nodes, of global nodes or of routers never cause a write
// here. When a node dies, its host may still run: the other nodes mark its machines as
// suspect and remove none of them.
//
// Subpackages: table defines the built-in tables; machine validates input; ledger
// writes the worker's own rows; roster indexes machines in memory; read and watch
// answer readers; fitness decides whether a node may speak for its region; api serves
// gRPC; report decides what the global nodes are told. This package connects them with
// the store, the mesh and the replication of internal/engine.
package region

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint"
	"github.com/firebreak-dev/firebreak/internal/engine/live"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/serve/action"
	"github.com/firebreak-dev/firebreak/internal/serve/admin"
	"github.com/firebreak-dev/firebreak/internal/serve/control"
	"github.com/firebreak-dev/firebreak/internal/serve/facts"
	"github.com/firebreak-dev/firebreak/internal/serve/watchdog"
	"github.com/firebreak-dev/firebreak/region/clock"
	"github.com/firebreak-dev/firebreak/region/ledger"
	"github.com/firebreak-dev/firebreak/region/read"
	"github.com/firebreak-dev/firebreak/region/report/reporter"
)

// Addresses tells where a node listens and where its database is.
type Addresses struct {
	Gossip, GRPC, Admin, HTTP, Socket string
	DB                                string // path of the database file
	Boot, Bits                        uint64 // identify this start of the node
}

// Node is a region node. Create it with New and call Run once.
type Node struct {
	engine // storage and replication

	// Set by New, then constant.
	servers     servers
	metrics     *metrics
	reader      *read.Reader
	ledger      *ledger.Ledger
	remover     *ledger.Remover
	liveQueries *live.Engine
	schemaFiles *schemaFollower
	reseeds     *reseeds
	fitness     *fitnessMonitor
	members     *members
	clock       *clock.Monitor
	probes      *probes
	facts       *facts.Monitor
	actions     *action.Journal
	unconfirmed *unconfirmedMachines
	massEnds    *massEnds
	handovers   *handovers
	outages     *outages
	reporter    *reporter.Reporter     // nil unless the node is a gateway that knows global nodes
	checkpoints *checkpoint.Supervisor // nil without a checkpoint storage

	evictions chan struct{} // capacity 1; receives after a change of fleet_evicted
	changes   atomic.Uint64 // changesets applied to the hub since the start
	stopping  atomic.Bool
}

// New opens the database and the listeners of a node. Run serves it. If New fails, it
// closes what it opened.
func New(ctx context.Context, cfg Config) (_ *Node, err error) {
	if err := cfg.validate(); err != nil {
		return nil, fmt.Errorf("region node config: %w", err)
	}
	cfg = cfg.withDefaults()
	n := &Node{engine: engine{cfg: cfg, log: cfg.Logger, started: time.Now()}, evictions: make(chan struct{}, 1)}
	n.clock = newClock(n)
	n.schemaFiles = newSchemaFollower(cfg.Schema, n.loadSchema, n.log)
	defer func() {
		if err != nil {
			err = errors.Join(err, n.close())
		}
	}()
	if err := os.MkdirAll(cfg.Data, 0o700); err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	if n.reseeds, err = openReseeds(n); err != nil {
		return nil, err
	}
	if n.control, err = control.Open(cfg.Control, n.log); err != nil {
		return nil, err
	}
	n.watchdog = watchdog.New(watchdog.Config{Logger: n.log})
	if err := n.openStore(ctx); err != nil {
		return nil, err
	}
	if err := n.reseeds.adoptGeneration(); err != nil {
		return nil, err
	}
	if err := n.openSchema(ctx); err != nil {
		return nil, err
	}
	if err := n.servers.listen(cfg); err != nil {
		return nil, err
	}
	gateway := ""
	if cfg.Gateway {
		gateway = n.grpcAddress()
		if err := checkDialable(gateway); err != nil {
			return nil, err
		}
	}
	if err := n.openMesh(gateway); err != nil {
		return nil, err
	}
	if err := n.openLive(); err != nil {
		return nil, err
	}
	if err := n.assemble(); err != nil {
		return nil, err
	}
	if err := n.openHTTP(); err != nil {
		return nil, err
	}
	if cfg.Admin != "" {
		n.servers.admin, err = admin.New(admin.Config{Listen: cfg.Admin, Ready: n.ready, Alarms: n.facts.Alarms, Registry: cfg.Registry, Logger: n.log})
	}
	return n, err
}

// grpcAddress returns the address that clients dial.
func (n *Node) grpcAddress() string {
	if n.cfg.GRPCAdvertise != "" {
		return n.cfg.GRPCAdvertise
	}
	return n.servers.grpcListener.Addr().String()
}

// Addresses returns the addresses of the node's listeners.
func (n *Node) Addresses() Addresses {
	w := n.db.Incarnation()
	a := Addresses{Gossip: n.mesh.Addr(), GRPC: n.grpcAddress(), DB: n.dbPath(), Boot: w.Boot, Bits: w.Bits, Socket: n.cfg.Socket}
	if n.servers.admin != nil {
		a.Admin = n.servers.admin.Addr()
	}
	if n.servers.http != nil {
		a.HTTP = n.servers.http.Addr()
	}
	return a
}

// StopProbes stops the periodic propagation probe, so that an idle region writes
// nothing.
func (n *Node) StopProbes() { n.probes.stop() }

// ready returns the reason why the node should get no requests, or nil.
func (n *Node) ready() error {
	if n.stopping.Load() {
		return errors.New("the node is stopping")
	}
	select {
	case <-n.hub.Ready():
	default:
		return errors.New("the database is being read")
	}
	if n.schemaFiles.notReadYet() {
		return errors.New(waitingForSchema)
	}
	return n.db.Failed()
}

// close closes everything that is open.
func (n *Node) close() error {
	errs := n.servers.close()
	if n.liveQueries != nil {
		errs = append(errs, n.liveQueries.Close())
	}
	errs = append(errs, n.engine.close()...)
	errs = slices.DeleteFunc(errs, func(err error) bool { return errors.Is(err, net.ErrClosed) }) // closed when its server stopped
	return errors.Join(errs...)
}

// schemaHash returns a hash of table and column ids. It is equal on nodes with equal
// tables.
func schemaHash(tables []schema.Table) uint64 {
	var ids []uint64
	for _, t := range tables {
		ids = append(ids, uint64(t.ID))
		for _, c := range t.Columns {
			ids = append(ids, uint64(c.ID))
		}
	}
	slices.Sort(ids) // nodes may have added columns in different orders
	var b []byte
	for _, id := range ids {
		b = binary.BigEndian.AppendUint64(b, id)
	}
	return xxh3.Hash(b)
}
