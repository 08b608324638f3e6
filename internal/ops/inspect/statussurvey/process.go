package statussurvey

import (
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint/poolview"
	"github.com/firebreak-dev/firebreak/internal/fleet/home"
	"github.com/firebreak-dev/firebreak/internal/fleet/release"
	clusterpb "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// Process is one process in the answer of status.
type Process struct {
	Role    string   `json:"role"`
	Region  string   `json:"region"`
	Name    string   `json:"name"`
	Address string   `json:"address"`
	Answers bool     `json:"answers"`
	Error   string   `json:"error,omitempty"` // why it does not answer
	Ready   bool     `json:"ready"`           // region node: it is ready; global node: it serves
	Because string   `json:"because,omitempty"`
	Version string   `json:"version,omitempty"`
	Alarms  []string `json:"alarms"`
	State   string   `json:"state"` // as on the page
	Unasked bool     `json:"-"`     // only its peers report its state

	Protocol release.Protocol `json:"protocol,omitempty"` // the newest that it speaks

	CertificateEnds int64 `json:"certificate_ends_unix_ms,omitempty"`
	Joined          bool  `json:"joined,omitempty"` // its certificate is from the fleet's issuer

	Switches *Switches `json:"switches,omitempty"` // only operators and callers on the host may see them

	Boot       uint64   `json:"boot,omitempty"`
	Bits       string   `json:"bits,omitempty"` // hex
	Generation string   `json:"generation,omitempty"`
	Locality   string   `json:"locality,omitempty"` // region node: from its configuration
	Root       string   `json:"root,omitempty"`     // region node: hash, equal on nodes with equal content
	Machines   uint64   `json:"machines"`
	Own        *uint64  `json:"own_machines,omitempty"` // machines of the node's own worker
	Rows       uint64   `json:"rows"`
	Gaps       uint64   `json:"gaps"`
	Withheld   uint64   `json:"withheld"`
	Gateway    bool     `json:"gateway,omitempty"`
	Reporter   bool     `json:"reporter,omitempty"`
	P50MS      int64    `json:"propagation_p50_ms,omitempty"` // negative if unknown
	P99MS      int64    `json:"propagation_p99_ms,omitempty"`
	Members    []Member `json:"members,omitempty"`
	Draining   []string `json:"draining,omitempty"` // workers of the region that are being drained
	Shards     []Shard  `json:"lanes,omitempty"`    // global node: one per region

	Checkpoints *Checkpoints `json:"checkpoints,omitempty"` // nil if the node makes no copies
	Guesses     []string     `json:"-"`                     // warnings about the ports that its sources have guessed

	// Routers.
	GlobalNode     string   `json:"global_node,omitempty"`
	DirectoryAgeMS int64    `json:"directory_age_ms,omitempty"` // negative if it never had a directory in this process
	FromLastGood   bool     `json:"from_last_good,omitempty"`
	Edges          uint64   `json:"edges,omitempty"`
	Watches        uint64   `json:"watches,omitempty"`
	Regions        []Region `json:"regions,omitempty"` // routers and global nodes report them

	orders []*routerpb.RegionInfo // of a router: all; of an edge: those that its router lacks

	// Edges.
	MapAgeMS int64          `json:"map_age_ms,omitempty"` // how long its proxy has routed by an old map
	Home     string         `json:"home,omitempty"`
	Settings *home.Settings `json:"-"` // nil if the edge has not reported them

	ClosedPaths []poolview.ClosedPath `json:"closed_paths,omitempty"`

	Exposed      []string `json:"-"` // see Notice
	ExposedCount int      `json:"-"`
}

// Checkpoints describes the checkpoints of a node. Times are Unix milliseconds.
type Checkpoints struct {
	To       string `json:"to"`
	Complete int64  `json:"complete_unix_ms"` // zero before the first copy
	Restored int64  `json:"restored_unix_ms"` // when a drill last found an intact copy; zero if none did

	// Survives is the largest loss after which the copies still exist: nothing, disk or host. It is
	// empty if unknown.
	Survives string `json:"survives"`
}

func checkpointsOf(c *clusterpb.Checkpoints) *Checkpoints {
	if c == nil {
		return nil
	}
	return &Checkpoints{c.GetTo(), c.GetCompleteUnixMs(), c.GetRestoredUnixMs(), c.GetSurvives()}
}

// Switches holds the kill switches that are in force.
type Switches struct {
	FreezeEgress bool     `json:"freeze_egress"`
	DenyNode     []string `json:"deny_node"`
	Source       string   `json:"source"`
	Error        string   `json:"error,omitempty"` // why the last change of the file is not in force
}

// Member is a peer as a node sees it.
type Member struct {
	Node      string `json:"node"`
	State     string `json:"state"`
	Connected bool   `json:"connected"`
	Address   string `json:"address"`
	Behind    uint64 `json:"behind"`            // changesets that the member had and this node lacked
	Gateway   string `json:"gateway,omitempty"` // host:port of its gRPC server if it is a gateway
	StateAge  int64  `json:"state_age_ms,omitempty"`

	Version  string           `json:"version,omitempty"`
	Protocol release.Protocol `json:"protocol,omitempty"`
}

// Shard is one region's part of the directory on a global node.
type Shard struct {
	Region   string `json:"region"`
	Root     string `json:"root"`
	Rows     uint64 `json:"rows"`
	Gaps     uint64 `json:"gaps"`
	Withheld uint64 `json:"withheld"`
}

// Region is a region as a router or a global node sees it.
type Region struct {
	Region   string         `json:"region"`
	Locality string         `json:"locality"`
	Apps     uint64         `json:"apps"`
	Gateways []string       `json:"gateways"`
	Coverage coverage.Entry `json:"coverage"`
}

// Behind returns how many changesets the node lacks, as far as known.
func (p Process) Behind() uint64 {
	most := p.Gaps
	for _, m := range p.Members {
		most = max(most, m.Behind)
	}
	return most
}
