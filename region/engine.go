package region

import (
	"context"
	"fmt"
	"hash/fnv"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh/quic"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replica/runner"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/host/backoff"
	"github.com/firebreak-dev/firebreak/internal/serve/control"
	"github.com/firebreak-dev/firebreak/internal/serve/watchdog"
	"github.com/firebreak-dev/firebreak/region/table"
	"github.com/firebreak-dev/firebreak/region/watch"
)

// loopTimeout is how long a loop may make no progress before the watchdog reports it.
// Loops mark progress every few seconds; a slow disk may delay them.
const loopTimeout = 30 * time.Second

// engine stores the rows of the region and replicates them. It works without the
// services that Node adds, and asks other nodes on their behalf.
type engine struct {
	// Set by New, then constant.
	cfg      Config
	log      *slog.Logger
	started  time.Time
	control  *control.Control
	watchdog *watchdog.Watchdog
	db       *sqlite.DB
	mesh     *quic.Mesh
	runner   *runner.Runner
	hub      *watch.Hub
}

func (e *engine) openStore(ctx context.Context) (err error) {
	e.db, err = sqlite.Open(ctx, sqlite.Config{
		Path: e.dbPath(), Fleet: e.cfg.Fleet, Cluster: e.cfg.cluster(), Node: record.Node(e.cfg.Node),
		Definitions: true, Tables: table.All(), Views: table.Views(),
		Durability: e.cfg.Durability, SetAside: true, MaxWithheld: e.cfg.MaxWithheld, Program: e.cfg.Version, Budget: sqlite.Budget{Rate: writerRate, Burst: writerBurst}, Progress: e.watchdog.Loop("store", loopTimeout).Mark, Trip: e.cfg.Trip,
		Now: e.cfg.Now, Peers: len(e.cfg.Seeds) > 0,
		Logger: e.log, Metrics: e.cfg.Registry,
	})
	return err
}

// These limits apply to the records of one writer. They admit the full list of a worker
// at once, and far more in the long run than a region is built for. See
// docs/reference/withheld.md.
const (
	writerRate  = 5_000   // records per second
	writerBurst = 200_000 // records
)

// openMesh opens the mesh. gateway is the gRPC address that routers dial; empty if this node
// is no gateway.
func (e *engine) openMesh(gateway string) (err error) {
	w := e.db.Incarnation()
	cfg := quic.Config{
		Identity: e.cfg.Identity, Fleet: e.cfg.Fleet, Cluster: e.cfg.cluster(), Generation: e.cfg.Generation,
		Node: w.Node, Boot: w.Boot, Bits: w.Bits, Locality: e.cfg.Locality,
		Bind: e.cfg.Gossip, Advertise: e.cfg.GossipAdvertise, ProbeInterval: e.cfg.ProbeInterval,
		Seeds: e.cfg.Seeds, PeersFile: filepath.Join(e.cfg.Data, "peers"),
		Gateway: gateway, Version: e.cfg.Version, Denied: e.control.DenyNode, Logger: e.log, Metrics: e.cfg.Registry,
	}
	if cfg.Conn, err = e.cfg.Network.ListenPacket(e.cfg.Gossip); err != nil {
		return fmt.Errorf("mesh: %w", err)
	}
	if e.mesh, err = quic.Listen(cfg); err != nil {
		_ = cfg.Conn.Close() // closes it a second time, unless the mesh refused its configuration
	}
	return err
}

func (e *engine) dbPath() string { return filepath.Join(e.cfg.Data, "node.db") }

// changesetsBehind returns how many changesets this node lacked when it last compared
// with the peer that was furthest ahead.
func (e *engine) changesetsBehind() (most uint64) {
	for _, lacks := range e.runner.Stats().Behind {
		most = max(most, lacks)
	}
	return most
}

// retryWrite repeats a local write until it succeeds or ctx ends. It returns an error
// only if the database has failed for good.
func (e *engine) retryWrite(ctx context.Context, what string, do func() error) error {
	pause := backoff.New(backoff.Config{Base: time.Second, Max: 30 * time.Second}, uint64(e.jitterSeed()))
	for {
		err := do()
		if err == nil || ctx.Err() != nil {
			return nil
		}
		if failed := e.db.Failed(); failed != nil {
			return fmt.Errorf("%s: %w", what, failed)
		}
		e.log.Warn("local write failed, will be repeated", "what", what, "err", err)
		if backoff.Wait(ctx, pause.Next()) != nil {
			return nil
		}
	}
}

// jitterSeed returns a random seed that differs between nodes, so that nodes that start
// together do not act at the same moments.
func (e *engine) jitterSeed() int64 {
	h := fnv.New64a()
	fmt.Fprint(h, e.db.Incarnation())
	return int64(h.Sum64())
}

// close closes what is open, in reverse order.
func (e *engine) close() (errs []error) {
	if e.mesh != nil {
		errs = append(errs, e.mesh.Close())
	}
	if e.db != nil {
		errs = append(errs, e.db.Close())
	}
	return errs
}
