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
// This package only builds the parts of a node, connects them with each other and with
// internal/engine, runs them and closes them. Each part declares what it needs of the others. The
// folder internal groups most parts by subject, and new ones belong there:
//
//	api       serves clients: gRPC, JSON, Corrosion's API, status
//	machines  writes this worker's machines, and indexes those of the region
//	nodes     tracks the other nodes: membership, readiness, gateways, expiry
//	apps      watches each app as a whole: outages, history
//	database  loads schema files, and recovers a lost database
//
// The other parts are directly below this package, and so is the worker daemon:
//
//	table     defines the built-in tables
//	machine   validates machines, and converts them to and from rows
//	watch     streams changes to clients
//	report    decides what the global nodes are told
//	handover  stops a copy of a machine after another copy has taken over
//	evict     removes the rows of workers that will not come back
//	reseed    replaces the database when the region restarts from a checkpoint
//	actor     converts a node's incarnation to the actor id that Corrosion's clients use
//	worker    the worker daemon, a process of its own that publishes a host's machines to its node
//
// A new part is built in assemble.go and started in run.go. If it has alarms or fields of
// status, it is listed in status.go.
//
// This package is not a supported API: any release may change it.
package region

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint"
	"github.com/firebreak-dev/firebreak/internal/engine/mesh/gossip"
	"github.com/firebreak-dev/firebreak/internal/engine/replication/runner"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/engine/subscription"
	"github.com/firebreak-dev/firebreak/internal/serve/facts"
	"github.com/firebreak-dev/firebreak/internal/serve/killswitch"
	"github.com/firebreak-dev/firebreak/internal/serve/watchdog"
	"github.com/firebreak-dev/firebreak/region/evict"
	"github.com/firebreak-dev/firebreak/region/handover/driver"
	"github.com/firebreak-dev/firebreak/region/internal/api/status"
	"github.com/firebreak-dev/firebreak/region/internal/apps/outage"
	"github.com/firebreak-dev/firebreak/region/internal/apps/recorder"
	"github.com/firebreak-dev/firebreak/region/internal/database/recovery"
	"github.com/firebreak-dev/firebreak/region/internal/database/schemafile"
	"github.com/firebreak-dev/firebreak/region/internal/database/tablerestore"
	"github.com/firebreak-dev/firebreak/region/internal/machines/bulkremoval"
	"github.com/firebreak-dev/firebreak/region/internal/machines/daemon"
	"github.com/firebreak-dev/firebreak/region/internal/machines/ledger"
	"github.com/firebreak-dev/firebreak/region/internal/machines/reconciliation"
	"github.com/firebreak-dev/firebreak/region/internal/machines/replicaset"
	"github.com/firebreak-dev/firebreak/region/internal/machines/standin"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/clock"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/expiry"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/lagprobe"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/member"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/peer"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/readiness"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/standby"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/unwritable"
	"github.com/firebreak-dev/firebreak/region/report/reporter"
	"github.com/firebreak-dev/firebreak/region/reseed"
	"github.com/firebreak-dev/firebreak/region/watch"
)

// Addresses tells where a node listens and where its database is.
type Addresses struct {
	Gossip, GRPC, Admin, HTTP, Socket string
	Postgres, PostgresReadOnly        string
	DB                                string // path of the database file
	Boot, Bits                        uint64 // identify this start of the node
}

// Copy identifies a checkpoint of a node's database.
type Copy = reseed.Copy

// ErrRestart is returned by Run if a reseed was ordered: the process must be started
// again.
var ErrRestart = reseed.ErrRestart

// Node is a region node. Create it with New and call Run once.
//
// New sets every field, and only the atomic ones and the broadcasts change afterwards. No part
// has a pointer to the Node. A part may use the parts that are built before it. Where it
// needs a later one, it gets a func that reads the field at each call, and it calls that
// func only while the node runs. The exceptions are OtherVersions in openSchema and Peers in
// budget, which New may call before the mesh exists.
type Node struct {
	cfg        Config // cfg.Generation is as configured; the node runs in `generation`
	log        *slog.Logger
	started    time.Time
	generation gossip.Generation
	ownSeed    bool // all seeds lead to this node itself
	firstStart bool // it is short-lived, has seeds, and has started on an empty disk
	beganAlone bool // it has begun to write in New, without asking peers

	// Storage and replication. They stop last, so that acknowledged writes are still sent.
	control     *killswitch.Control
	watchdog    *watchdog.Watchdog
	db          *sqlite.DB
	mesh        *gossip.Mesh
	handler     *peer.Handler
	runner      *runner.Runner
	hub         *watch.Hub
	liveQueries *subscription.Engine

	// Services. They stop first.
	servers        servers
	schemaFiles    *schemafile.Follower
	probes         *lagprobe.Prober
	facts          *facts.Monitor
	reconciliation *reconciliation.Tracker
	standIn        *standin.StandIn
	ledger         *ledger.Ledger
	peers          *peer.Client
	members        *member.Tracker
	unwritable     *unwritable.Monitor
	expiry         *expiry.Tracker
	newcomer       *readiness.Newcomer
	evictor        *evict.Evictor
	reseeder       *reseed.Reseeder
	recovery       *recovery.Guard
	tableRestorer  *tablerestore.Restorer
	readiness      *readiness.Monitor
	clock          *clock.Monitor
	sweeper        *ledger.Sweeper
	roster         *standby.Roster
	workerRow      *workerRow
	handovers      *driver.Driver
	daemons        *daemon.Registry
	replicaState   *replicaset.Writer
	bulkRemovals   *bulkremoval.Recorder
	outages        *outage.Monitor
	recorder       *recorder.Recorder
	status         *status.Service
	checkpoints    *checkpoint.Supervisor // nil without a checkpoint storage

	// A standby sets these two when it takes over. After it has stepped down, its reporter has no sessions.
	gateway  atomic.Bool
	reporter atomic.Pointer[reporter.Reporter] // nil unless the node is a gateway that may know global nodes

	globalAttempt singleflight.Group // of tryGlobals

	coverageChanged     watch.Broadcast // fired when watches may have to send a new status
	instructionsChanged watch.Broadcast // fired when the instructions for the daemon may have changed
	stopping            atomic.Bool     // set when the services begin to stop
}

// New opens the database and the listeners of a node. Run serves it. If New fails, it
// closes what it opened.
func New(ctx context.Context, cfg Config) (_ *Node, err error) {
	if err := cfg.validate(); err != nil {
		return nil, fmt.Errorf("region node config: %w", err)
	}
	cfg = cfg.withDefaults()
	n := &Node{cfg: cfg, log: cfg.Logger, started: time.Now()}
	n.gateway.Store(cfg.Gateway)
	defer func() {
		if err != nil {
			err = errors.Join(err, n.close())
		}
	}()
	if err := os.MkdirAll(cfg.Data, 0o700); err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	start, err := reseed.Open(reseed.Dir(cfg.Data), cfg.Generation, n.log)
	if err != nil {
		return nil, err
	}
	marker := cfg.readMarker()
	start.Recall(marker.Reseeded())
	if n.control, err = killswitch.Open(cfg.Control, n.log); err != nil {
		return nil, err
	}
	n.watchdog = watchdog.New(watchdog.Config{Logger: n.log})
	if err := n.openStore(ctx); err != nil {
		return nil, err
	}
	if err := start.Adopt(n.db); err != nil {
		return nil, err
	}
	n.generation = start.Generation
	if err := n.openRecovery(ctx, marker); err != nil {
		return nil, err
	}
	if err := n.openTableRestorer(); err != nil {
		return nil, err
	}
	if err := n.openSchema(ctx); err != nil {
		return nil, err
	}
	if err := n.servers.listen(cfg); err != nil {
		return nil, err
	}
	if cfg.Gateway {
		if err := checkDialable(n.grpcAddress()); err != nil {
			return nil, err
		}
	}
	if err := n.openMesh(); err != nil {
		return nil, err
	}
	if err := n.openLive(); err != nil {
		return nil, err
	}
	if err := n.assemble(start); err != nil {
		return nil, err
	}
	return n, nil
}

// grpcAddress returns the address that clients dial.
func (n *Node) grpcAddress() string {
	return cmp.Or(n.cfg.GRPCAdvertise, n.servers.grpcListener.Addr().String())
}

// Addresses returns the addresses of the node's listeners.
func (n *Node) Addresses() Addresses {
	w := n.db.Incarnation()
	a := Addresses{
		Gossip: n.mesh.Addr(), GRPC: n.grpcAddress(), Socket: n.cfg.Socket,
		Postgres: n.servers.postgres.Addr(), PostgresReadOnly: n.servers.postgresReadOnly.Addr(),
		DB: n.cfg.dbPath(), Boot: w.Boot, Bits: w.Bits,
	}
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
func (n *Node) StopProbes() { n.probes.Stop() }

// LookAtSchema checks the schema files at once instead of within a second, and reports
// whether it loaded them.
func (n *Node) LookAtSchema(ctx context.Context) (loaded bool, err error) {
	return n.schemaFiles.ReloadNow(ctx)
}

// SchemaRefused returns why the configured schema files are not loaded; empty if they
// are.
func (n *Node) SchemaRefused() string { return n.schemaFiles.Refused() }

// Generation returns the generation in which the node runs. After a reseed, it differs from the configured one.
func (n *Node) Generation() gossip.Generation { return n.generation }

// ready returns the reason why the node should get no requests, or nil.
func (n *Node) ready() error {
	if n.stopping.Load() {
		return errors.New("the node is stopping")
	}
	select {
	case <-n.hub.Ready():
	default:
		return errors.New("the node is still loading its database")
	}
	if err := n.schemaFiles.Pending(); err != nil {
		return err
	}
	return cmp.Or(n.db.Failed(), n.db.Overdue())
}

// close closes everything that is open, in reverse order.
func (n *Node) close() error {
	errs := n.servers.close()
	if n.liveQueries != nil {
		errs = append(errs, n.liveQueries.Close())
	}
	if n.mesh != nil {
		errs = append(errs, n.mesh.Close())
	}
	if n.db != nil {
		errs = append(errs, n.db.Close())
	}
	// A server that has stopped has closed its listener.
	errs = slices.DeleteFunc(errs, func(err error) bool { return errors.Is(err, net.ErrClosed) })
	return errors.Join(errs...)
}
