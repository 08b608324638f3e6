package cli

import (
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/release"
	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
	clusterpb "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	globalpb "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// nodeStatus is one process in the answer of status.
type nodeStatus struct {
	Role    string   `json:"role"`
	Region  string   `json:"region"`
	Name    string   `json:"name"`
	Address string   `json:"address"`
	Answers bool     `json:"answers"`
	Error   string   `json:"error,omitempty"` // why it does not answer
	Ready   bool     `json:"ready"`           // region node: it is fit; global node: it serves
	Because string   `json:"because,omitempty"`
	Version string   `json:"version,omitempty"`
	Alarms  []string `json:"alarms"`
	State   string   `json:"state"` // as on the page
	unasked bool     // only its peers report its state

	Protocol release.Protocol `json:"protocol,omitempty"` // the newest that it speaks

	CertificateEnds int64 `json:"certificate_ends_unix_ms,omitempty"`

	Switches *switches `json:"switches,omitempty"` // only operators and callers on the host may see them

	Boot       uint64         `json:"boot,omitempty"`
	Bits       string         `json:"bits,omitempty"` // hex
	Generation string         `json:"generation,omitempty"`
	Root       string         `json:"root,omitempty"` // region node: hash, equal on nodes with equal content
	Machines   uint64         `json:"machines"`
	Own        *uint64        `json:"own_machines,omitempty"` // machines of the node's own worker
	Rows       uint64         `json:"rows"`
	Gaps       uint64         `json:"gaps"`
	Withheld   uint64         `json:"withheld"`
	Gateway    bool           `json:"gateway,omitempty"`
	Reporter   bool           `json:"reporter,omitempty"`
	P50MS      int64          `json:"propagation_p50_ms,omitempty"` // negative if unknown
	P99MS      int64          `json:"propagation_p99_ms,omitempty"`
	Members    []memberStatus `json:"members,omitempty"`
	Draining   []string       `json:"draining,omitempty"` // workers of the region that are being drained
	Lanes      []laneStatus   `json:"lanes,omitempty"`    // global node: one per region

	Checkpoints *copies `json:"checkpoints,omitempty"` // nil if the node makes no copies

	// Routers.
	GlobalNode     string         `json:"global_node,omitempty"`
	DirectoryAgeMS int64          `json:"directory_age_ms,omitempty"` // negative if it never had a directory in this process
	FromLastGood   bool           `json:"from_last_good,omitempty"`
	Edges          uint64         `json:"edges,omitempty"`
	Watches        uint64         `json:"watches,omitempty"`
	Regions        []regionStatus `json:"regions,omitempty"` // routers and global nodes report them

	// Edges.
	MapAgeMS int64 `json:"map_age_ms,omitempty"` // how long its proxy has routed by an old map
}

// copies describes the checkpoints of a node. Times are Unix milliseconds.
type copies struct {
	To       string `json:"to"`
	Complete int64  `json:"complete_unix_ms"` // zero before the first copy
	Restored int64  `json:"restored_unix_ms"` // when a drill last found an intact copy; zero if none did
	Survives string `json:"survives"`         // largest loss after which the copies still exist: nothing, disk or host; empty if unknown
}

func copiesOf(c *clusterpb.Checkpoints) *copies {
	if c == nil {
		return nil
	}
	return &copies{c.GetTo(), c.GetCompleteUnixMs(), c.GetRestoredUnixMs(), c.GetSurvives()}
}

// switches holds the kill switches that are in force.
type switches struct {
	FreezeEgress bool     `json:"freeze_egress"`
	DenyNode     []string `json:"deny_node"`
	Source       string   `json:"source"`
	Error        string   `json:"error,omitempty"` // why the last change of the file is not in force
}

type memberStatus struct {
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

type laneStatus struct {
	Region   string `json:"region"`
	Root     string `json:"root"`
	Rows     uint64 `json:"rows"`
	Gaps     uint64 `json:"gaps"`
	Withheld uint64 `json:"withheld"`
}

type regionStatus struct {
	Region   string         `json:"region"`
	Locality string         `json:"locality"`
	Apps     uint64         `json:"apps"`
	Gateways []string       `json:"gateways"`
	Coverage coverage.Entry `json:"coverage"`
}

// statusesOf returns the processes in a router's answer. An older router lists its edges in its own
// status.
func statusesOf(reply *routerpb.FleetResponse) (all []nodeStatus) {
	processes := slices.Clone(reply.GetProcesses())
	for _, p := range reply.GetProcesses() {
		for _, e := range p.GetRouterStatus().GetEdgeReports() {
			processes = append(processes, &routerpb.Process{Role: trouble.RoleEdge, Name: e.GetName(), State: trouble.Alive, EdgeReport: e})
		}
	}
	for _, p := range processes {
		all = append(all, statusOf(p))
	}
	return all
}

func statusOf(p *routerpb.Process) nodeStatus {
	s := nodeStatus{Alarms: []string{}}
	switch {
	case p.GetNodeStatus() != nil:
		s.fillRegion(p.GetNodeStatus())
	case p.GetGlobalStatus() != nil:
		s.fillGlobal(p.GetGlobalStatus())
	case p.GetRouterStatus() != nil:
		s.fillRouter(p.GetRouterStatus())
	case p.GetEdgeReport() != nil:
		s.fillEdge(p.GetEdgeReport())
	}
	s.Role, s.Region, s.Name, s.Address, s.State = p.GetRole(), p.GetRegion(), p.GetName(), p.GetAddress(), p.GetState()
	s.Answers = s.State == trouble.Alive || s.State == trouble.Suspected
	if s.Ready = s.Ready && s.Answers; !s.Answers {
		s.Error = p.GetBecause()
	}
	return s
}

func (s *nodeStatus) fillEdge(r *routerpb.EdgeReport) {
	s.Ready, s.Version, s.MapAgeMS = !r.GetNotReady(), r.GetVersion(), r.GetMapAgeMs()
	s.Alarms, s.CertificateEnds = append(s.Alarms, r.GetAlarms()...), r.GetCertificateEndsUnixMs()
}

func (s *nodeStatus) fillRegion(r *regionpb.StatusResponse) {
	s.Region, s.Name = r.GetRegion(), r.GetNode()
	s.Ready, s.Because, s.Version = r.GetFit(), r.GetUnfitBecause(), r.GetVersion()
	s.Protocol = release.Of(r.GetProtocol())
	s.Boot, s.Bits = r.GetBoot(), fmt.Sprintf("%016x", r.GetBits())
	s.Generation = generationText(r.GetGeneration())
	s.Root, s.Machines, s.Rows, s.Gaps, s.Withheld = r.GetRoot(), r.GetMachines(), r.GetRows(), r.GetGaps(), r.GetWithheld()
	s.Own = r.OwnMachines
	s.Gateway, s.Reporter = r.GetGateway(), r.GetReporter()
	s.P50MS, s.P99MS = r.GetPropagationP50Ms(), r.GetPropagationP99Ms()
	s.Checkpoints, s.Draining = copiesOf(r.GetCheckpoints()), r.GetDraining()
	s.Alarms, s.CertificateEnds = append(s.Alarms, r.GetAlarms()...), r.GetCertificateEndsUnixMs()
	for _, m := range r.GetMembers() {
		s.Members = append(s.Members, memberStatus{
			m.GetNode(), m.GetState(), m.GetConnected(), m.GetAddress(), m.GetBehind(), m.GetGateway(), m.GetStateAgeMs(),
			m.GetVersion(), release.Protocol(m.GetProtocol()),
		})
	}
}

func (s *nodeStatus) fillGlobal(r *globalpb.StatusResponse) {
	s.Name, s.Checkpoints = r.GetNode(), copiesOf(r.GetCheckpoints())
	s.Ready, s.Because, s.Version = r.GetServing(), r.GetNotServingBecause(), r.GetVersion()
	s.Protocol = release.Of(r.GetProtocol())
	s.Boot, s.Bits = r.GetBoot(), fmt.Sprintf("%016x", r.GetBits())
	s.Alarms, s.CertificateEnds = append(s.Alarms, r.GetAlarms()...), r.GetCertificateEndsUnixMs()
	for _, m := range r.GetMembers() {
		s.Members = append(s.Members, memberStatus{m.GetNode(), m.GetState(), m.GetConnected(), m.GetAddress(), 0, "", 0, m.GetVersion(), release.Protocol(m.GetProtocol())})
	}
	for _, l := range r.GetLanes() {
		s.Lanes = append(s.Lanes, laneStatus{l.GetRegion(), l.GetRoot(), l.GetRows(), l.GetGaps(), l.GetWithheld()})
		s.Rows += l.GetRows()
		s.Gaps += l.GetGaps()
		s.Withheld += l.GetWithheld()
	}
}

func (s *nodeStatus) fillRouter(r *routerpb.StatusResponse) {
	s.Name, s.Ready, s.Version, s.Protocol = r.GetNode(), r.GetReady(), r.GetVersion(), release.Of(r.GetProtocol())
	s.GlobalNode, s.DirectoryAgeMS, s.FromLastGood = r.GetGlobalNode(), r.GetDirectoryAgeMs(), r.GetFromLastGood()
	s.Edges, s.Watches = r.GetEdges(), r.GetWatches()
	s.Alarms, s.CertificateEnds = append(s.Alarms, r.GetAlarms()...), r.GetCertificateEndsUnixMs()
	for _, i := range r.GetRegions() {
		s.Regions = append(s.Regions, regionStatus{i.GetRegion(), i.GetLocality(), i.GetApps(), i.GetGateways(), oneCoverage(i.GetCoverage())})
	}
}

// fillRegions records what a global node knows about the regions. As on routers,
// a region is stale if its gateways have not confirmed their report recently.
func (s *nodeStatus) fillRegions(regions []*globalpb.RegionInfo) {
	for _, i := range regions {
		c := coverage.Entry{State: "live", AgeMS: i.GetConfirmedAgeMs()}
		switch {
		case c.AgeMS < 0:
			c = coverage.Entry{State: "unknown", Detail: "no gateway has reported since this global node started"}
		case c.AgeMS > coverage.MaxAge.Milliseconds():
			c.State = "stale"
		}
		s.Regions = append(s.Regions, regionStatus{i.GetRegion(), i.GetRecord().GetLocality(), i.GetApps(), []string{}, c})
	}
}
