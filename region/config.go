package region

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"path/filepath"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh/gossip"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/engine/store/throttle"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/serve/adminport"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/expiry"
)

// Config configures a region node.
type Config struct {
	Fleet      string            // name of the fleet, as in the node's certificate
	Region     fleet.Region      // as in the certificate
	Node       fleet.Worker      // as in the certificate; this node writes the rows of the worker of the same name
	Locality   string            // may be empty
	Boot       string            // identifies this boot of the host; empty means that no machine ends with it
	Generation gossip.Generation // in which the node starts, unless its disk or its peers have a later one
	Data       string            // directory of the database and of the list of known peers; created if missing
	Identity   *identity.Source  // required
	Seeds      []string          // host:port of nodes to join through; without any, the node may be the only one of its region

	Gossip          string        // host:port of the UDP port
	GossipAdvertise string        // host:port that peers dial; empty means Gossip
	ProbeInterval   time.Duration // time between two SWIM probes; see gossip.Config
	RewriteMbit     int           // limit for rewrites in Mbit/s; zero means throttle.DefaultMbit
	GRPC            string        // host:port of the gRPC listener
	GRPCAdvertise   string        // host:port that clients dial; empty means the address that the gRPC listener has
	Socket          string        // path of the unix socket for the worker's daemon; empty means none
	Admin           string        // host:port of the admin listener, loopback; empty means none
	HTTP            string        // host:port of the HTTP API, loopback unless there is TLS; empty means none
	HTTPS           bool          // serve HTTP over TLS with this node's certificate
	HTTPToken       string        // bearer token that HTTP clients must send; empty requires none
	HTTPEndpoint    string        // if a request has the header x-corrosion-requested-endpoint-name, it must have this value; empty accepts any

	Postgres         postgres.Port // for PostgreSQL's clients, which read and write
	PostgresReadOnly postgres.Port // the same, for clients that may only read

	Gateway bool     // answer routers and report to the global nodes
	Globals []string // host:port of the global nodes; used by gateways

	// Standby lets a node that is no gateway become one when its region has too few.
	Standby bool

	// These lists may change while the node runs. Each replaces its fixed list, unless it is nil.
	// Seeds still decides whether the node may be the only one of its region.
	LearnedGlobals network.Addresses
	LearnedSeeds   network.Addresses
	LearnedRouters network.Addresses // they list the region's edges, and a short-lived node reports its stop to them

	// Finder answers processes that look for the global nodes; nil for none.
	Finder issuerv1.FinderServiceServer

	// Marker is the path of a file outside Data that records the node's starts, so that it notices
	// the loss of Data. Empty means none.
	Marker string

	CheckpointDir   string   // address of the storage for checkpoints of the database; empty makes no checkpoints
	CheckpointMaxMB int      // size limit of the checkpoints in a directory; zero means the default
	CheckpointChild []string // command that writes one checkpoint, run as a child process
	CheckpointDrill []string // command that restores a checkpoint to check it; empty disables these checks

	// Restore downloads a checkpoint of a node's database, checks it, and writes it to the
	// new file `to`, owned by node `as`. If nil, the node refuses every reseed.
	Restore func(ctx context.Context, from Copy, as record.Node, to string) (Copy, error)

	Schema       string                       // directory of schema files, loaded at the start and after each change; empty means none
	Network      network.Network              // nil means the host's network
	Durability   sqlite.Durability            // when a local write counts as durable; zero means after fsync
	Control      string                       // path of control.toml, which has the operator's switches; empty means none
	Logger       *slog.Logger                 // nil discards
	Registry     *prometheus.Registry         // nil means a new registry
	Version      string                       // version of the program, for status
	SupportFiles func() []adminport.DebugFile // configuration and log files for a support bundle; nil means none

	// Now returns the wall clock for boot numbers and for timestamps of shared tables.
	// Nil means time.Now. Tests pass wrong clocks.
	Now func() time.Time

	// AlarmsEarlier shortens the time for which a state must last before it raises an alarm.
	// MaxWithheld replaces the limit of sqlite.Config, and Expiry those of short-lived hosts. All are
	// for tests, and zero in production.
	AlarmsEarlier time.Duration
	MaxWithheld   int64
	Expiry        expiry.Limits

	// Trip makes the program fail on purpose, for tests; see sqlite.Config. Nil in
	// production.
	Trip func(table string, row store.Row)
}

func (c Config) validate() error {
	errs := []error{fleet.CheckFleet(c.Fleet), c.Region.Check(), c.Node.Check()}
	need := func(ok bool, format string, args ...any) {
		if !ok {
			errs = append(errs, fmt.Errorf(format, args...))
		}
	}
	if c.Locality != "" {
		errs = append(errs, fleet.CheckLocality(c.Locality))
	}
	need(c.Data != "", "data directory is not set")
	need(c.Gossip != "", "gossip address is not set")
	need(c.GRPC != "", "gRPC address is not set")
	if c.Identity == nil {
		return errors.Join(append(errs, errors.New("identity is missing"))...)
	}
	id := c.Identity.ID()
	need(id.Fleet == c.Fleet && id.Region == string(c.Region) && id.Name == string(c.Node),
		"certificate %v does not belong to node %q of region %q in fleet %q", id, c.Node, c.Region, c.Fleet)
	need(id.Role == identity.Node || id.Role == identity.Gateway, "certificate %v is not a region node's certificate", id)
	return errors.Join(errs...)
}

func (c Config) withDefaults() Config {
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	if c.Registry == nil {
		c.Registry = prometheus.NewRegistry()
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	c.RewriteMbit = cmp.Or(c.RewriteMbit, throttle.DefaultMbit)
	c.Network = network.OrHost(c.Network)
	c.Logger = c.Logger.With("region", string(c.Region), "node", string(c.Node))
	return c
}

// cluster returns the name of the node's cluster.
func (c Config) cluster() string { return "region/" + string(c.Region) }

// self returns the location of the node's worker.
func (c Config) self() claim.Location { return claim.Location{Region: c.Region, Worker: c.Node} }

func (c Config) dbPath() string { return filepath.Join(c.Data, "node.db") }

// gossipsOnLoopback reports whether peers reach this node at a loopback address, so that all run on its host.
func (c Config) gossipsOnLoopback() bool {
	host, _, _ := net.SplitHostPort(cmp.Or(c.GossipAdvertise, c.Gossip))
	address, _ := netip.ParseAddr(host)
	return address.IsLoopback() || host == "localhost"
}
