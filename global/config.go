package global

import (
	"cmp"
	"errors"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport/brake"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/serve/adminport"
)

// Config configures a Node.
type Config struct {
	Fleet    string
	Node     fleet.Worker
	Locality string           // empty for none
	Data     string           // directory of this node, with one database per shard and the list of known peers; created if missing
	Identity *identity.Source // certificate with role global; required

	Gossip          string            // UDP host:port to bind; port 0 for any
	GossipAdvertise string            // host:port that peers dial; empty means the bound address
	ProbeInterval   time.Duration     // time between two SWIM probes; see gossip.Config
	Seeds           []string          // UDP host:port of other global nodes; without any, this node starts alone
	LearnedSeeds    network.Addresses // the seeds to keep trying, if they may change; nil means Seeds
	GRPC            string            // TCP host:port to bind
	GRPCAdvertise   string            // host:port that clients dial; empty means the bound address
	Admin           string            // host:port of the admin listener; empty for none

	CheckpointDir   string   // address of the storage for checkpoints of the list of regions; empty makes no checkpoints
	CheckpointMaxMB int      // size limit of the checkpoints in a directory; zero means the default
	CheckpointChild []string // command that writes one checkpoint, run as a child process
	CheckpointDrill []string // command that restores a checkpoint to check it; empty disables these checks

	Network      network.Network // nil means the host's network
	Control      string          // path of the file with the operator's switches; empty for none
	Durability   sqlite.Durability
	Budget       sqlite.Budget        // write limit of each writer of a shard; zero means 5,000 records a second with bursts of 100,000
	BrakeObserve bool                 // the brake holds no mass withdrawals back, and only shows what it would hold
	BrakeAge     time.Duration        // the brake ignores apps that were in their region for a shorter time; zero means brake.MinAge
	Logger       *slog.Logger         // nil discards
	Registry     *prometheus.Registry // nil means a new registry
	Version      string
	SupportFiles func() []adminport.DebugFile // configuration and log files for a support bundle; nil for none
}

func (c Config) validate() error {
	errs := []error{fleet.CheckFleet(c.Fleet), c.Node.Check()}
	if c.Locality != "" {
		errs = append(errs, fleet.CheckLocality(c.Locality))
	}
	for _, need := range []struct {
		ok   bool
		what string
	}{
		{c.Data != "", "data directory"},
		{c.Identity != nil, "identity"},
		{c.Gossip != "", "gossip address"},
		{c.GRPC != "", "gRPC address"},
	} {
		if !need.ok {
			errs = append(errs, errors.New(need.what+" is missing"))
		}
	}
	return errors.Join(errs...)
}

func (c Config) withDefaults() Config {
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	if c.Registry == nil {
		c.Registry = prometheus.NewRegistry()
	}
	if c.Budget.Rate == 0 {
		c.Budget = sqlite.Budget{Rate: 5_000, Burst: 100_000} // more than the full report of a region
	}
	c.BrakeAge = cmp.Or(c.BrakeAge, brake.MinAge)
	c.Network = network.OrHost(c.Network)
	return c
}
