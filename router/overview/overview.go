// Package overview builds the summary of a whole fleet that the router's page and firebreak
// top show. Its sources are the router's own state, one gateway of each region, and the
// global nodes. It also lists recent changes. A region that does not answer keeps its last
// figures; its coverage says so.
//
// Summarize is a pure function. The JSON keys are an interface for users: see
// docs/reference/openapi-router.json.
package overview

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// Fleet is the summary of a fleet.
type Fleet struct {
	Name     string            `json:"fleet"`
	AtMS     int64             `json:"at_unix_ms"`
	Router   Router            `json:"router"`
	Complete bool              `json:"complete"` // every region is covered, and the list of regions is current
	Coverage coverage.ByRegion `json:"coverage"`
	Regions  []Region          `json:"regions"`
	Nodes    []Node            `json:"nodes"`
	Edges    []Edge            `json:"edges"`
	Alarms   []trouble.Trouble `json:"alarms"`
}

// Router describes the router that built the summary.
type Router struct {
	Name           string `json:"name"`
	Version        string `json:"version"`
	GlobalNode     string `json:"global_node"`      // the global node that it follows; empty if none
	DirectoryAgeMS int64  `json:"directory_age_ms"` // negative: no global node has answered since its start
	Watches        uint64 `json:"watches"`
}

// Region has the last known figures of one region.
type Region struct {
	Name       string  `json:"region"`
	Locality   string  `json:"locality"`
	Covered    bool    `json:"covered"`
	Answers    bool    `json:"answers"` // one of its nodes answers; it may still not be covered
	Draining   bool    `json:"draining"`
	Apps       uint64  `json:"apps"`
	Machines   uint64  `json:"machines"`
	Contested  uint64  `json:"contested"`          // machines that several workers claim
	Withheld   uint64  `json:"withheld"`           // records that the gateway has received but does not show
	Held       uint64  `json:"held"`               // apps whose withdrawal the brake holds
	Updates    float64 `json:"updates_per_second"` // changesets per second; negative if unknown
	P50MS      int64   `json:"propagation_p50_ms"` // negative if unknown
	P99MS      int64   `json:"propagation_p99_ms"`
	ByGateway  string  `json:"gateway"` // the gateway that reported these figures; empty if none has yet
	NodesUp    int     `json:"nodes_up"`
	NodesDoubt int     `json:"nodes_suspected"`
	NodesDown  int     `json:"nodes_down"`

	Transit []Transit `json:"transit"` // empty if no change was timed in the last 30 minutes

	MembersComplete bool `json:"-"` // RegionReport.MembersComplete
}

// Transit is how long changes of a region's machines took in one tier, from the worker's commit to
// the proxies of this router.
type Transit struct {
	Tier    string  `json:"tier"` // region, router, edge or total
	P50MS   float64 `json:"p50_ms"`
	P99MS   float64 `json:"p99_ms"`
	Samples uint32  `json:"samples"`
}

// Node is one process of the fleet.
type Node struct {
	Role            string `json:"role"`
	Region          string `json:"region"`
	Name            string `json:"name"`
	State           string `json:"state"`        // alive, suspected, dead, restarting, draining or stopped; unreachable if its region does not answer
	StateAgeMS      int64  `json:"state_age_ms"` // time in this state; zero if it is alive
	Ready           bool   `json:"ready"`
	Because         string `json:"because"` // why it is not ready
	Reason          string `json:"reason"`  // why it needs attention, in a few words; empty if it does not
	Gateway         bool   `json:"gateway"`
	Behind          uint64 `json:"behind"` // changesets that it has not received yet
	Alarms          int    `json:"alarms"`
	Version         string `json:"version"` // empty if unknown
	CertificateEnds int64  `json:"certificate_ends_unix_ms"`
	GRPC            string `json:"grpc"` // host:port that clients dial; empty if unknown

	Status proto.Message `json:"-"` // its last status message; nil if there was none
}

// Edge is one edge, or one catalog inside a proxy.
type Edge struct {
	Name            string `json:"name"`
	State           string `json:"state"`        // alive, or unreachable if it follows no router
	StateAgeMS      int64  `json:"state_age_ms"` // time since it was last seen; zero if it is alive
	ShortLived      bool   `json:"short_lived"`  // it leaves the roster by itself
	Ready           bool   `json:"ready"`
	Reason          string `json:"reason"`     // why it needs attention, in a few words; empty if it does not
	Router          string `json:"router"`     // that it follows, or followed last
	MapAgeMS        int64  `json:"map_age_ms"` // how long its proxy has routed by an old map; zero while the map is current
	Version         string `json:"version"`    // empty if unknown
	CertificateEnds int64  `json:"certificate_ends_unix_ms"`
	Metrics         string `json:"metrics"` // host:port that Prometheus scrapes; empty for none

	Report *routerv1.EdgeReport `json:"-"` // its last report; nil if there was none
}

// RegionReport is what the router knows of one region.
type RegionReport struct {
	Part            coverage.Part              // coverage of its last answer
	Gateways        []fleet.Worker             // as listed in the directory
	Status          *regionv1.StatusResponse   // last status of a gateway; nil if there was none
	Nodes           []*regionv1.StatusResponse // last statuses of the other nodes
	Rate            float64                    // changesets per second; negative if unknown
	Members         map[string]Member          // all nodes that were not evicted, by name
	AnsweredAt      time.Time                  // when it last answered; zero if not since the router's start
	OnlyApps        int                        // number of apps that run in no other region
	MembersComplete bool                       // Members has all nodes: the region listed them, or had enough time to do so
}

// Member is what the router remembers of a process that is down, also over its own
// restarts.
type Member struct {
	Name            string `json:"name,omitempty"` // only for global nodes and routers
	GRPC            string `json:"grpc,omitempty"`
	Gateway         bool   `json:"gateway,omitempty"`
	CertificateEnds int64  `json:"certificate_ends_unix_ms,omitempty"`
}

// Global is what the router knows of one global node.
type Global struct {
	Address    string
	Status     *globalv1.StatusResponse // nil if it does not answer
	Err        error
	Last       Member
	AnsweredAt time.Time // when it last answered; zero if not since the router's start
}

// Peer is what the router knows of another router.
type Peer struct {
	Address    string
	Status     *routerv1.StatusResponse // nil if it does not answer
	Err        error
	Last       Member
	AnsweredAt time.Time
}

// Summarize builds the summary. peers are the other routers.
func Summarize(router *routerv1.StatusResponse, said map[fleet.Region]RegionReport, globals []Global, now time.Time, peers ...Peer) *Fleet {
	f := &Fleet{
		Name: router.GetFleet(), AtMS: now.UnixMilli(), Regions: []Region{}, Nodes: []Node{}, Edges: []Edge{},
		Router: Router{router.GetNode(), router.GetVersion(), router.GetGlobalNode(), router.GetDirectoryAgeMs(), router.GetWatches()},
	}
	current := router.GetDirectoryAgeMs() >= 0 && router.GetDirectoryAgeMs() <= coverage.MaxAge.Milliseconds()
	self := routerProcess(router)
	self.FollowsGlobal = current && router.GetGlobalNode() != "" // the followed node is connected
	if !current && router.GetReady() {
		self.Alarms.Add(trouble.GlobalSilent, "no global node confirms this router's list of regions: until one does, no answer is complete, and new apps are not found in other regions")
	}
	var all []trouble.Process
	for _, info := range router.GetRegions() {
		s := said[fleet.Region(info.GetRegion())]
		s.Part = combineCoverage(s.Part, info, current)
		f.Coverage = append(f.Coverage, s.Part)
		nodes := s.nodes()
		f.Nodes = append(f.Nodes, nodes...)
		f.Regions = append(f.Regions, s.region(info, nodes))
		self.Regions = append(self.Regions, s.troubleRegion(info, nodes, now))
		all = append(all, s.processes()...)
	}
	for _, g := range globals {
		n, p := g.node(now)
		f.Nodes, all = append(f.Nodes, n), append(all, p)
	}
	for _, r := range peers {
		n, p := r.node(now)
		f.Nodes, all = append(f.Nodes, n), append(all, p)
		all = append(all, edgeProcesses(r.Status)...)
	}
	all = append(all, edgeProcesses(router)...)
	f.Nodes = append(f.Nodes, Node{
		Role: "router", Name: router.GetNode(), State: "alive", Ready: router.GetReady(), Alarms: len(self.Alarms),
		Version: router.GetVersion(), CertificateEnds: router.GetCertificateEndsUnixMs(), Status: router,
	})
	f.Complete = current && !slices.ContainsFunc(f.Coverage, func(p coverage.Part) bool { return !p.State.Covered() })
	f.Alarms = append([]trouble.Trouble{}, trouble.Find(append([]trouble.Process{self}, all...), now)...)
	for i := range f.Nodes {
		f.Nodes[i].Reason = f.Nodes[i].reason()
	}
	return f
}

// reason returns in a few words why a node needs attention, or "".
func (n Node) reason() string {
	switch {
	case n.State == "unreachable" && n.Region != "":
		return "its region does not answer"
	case n.State != "alive":
		return "it is " + n.State
	case !n.Ready:
		return strings.TrimSuffix("not ready: "+n.Because, ": ")
	case n.Alarms > 0:
		if said, ok := n.Status.(interface{ GetAlarms() []string }); ok && len(said.GetAlarms()) > 0 {
			return said.GetAlarms()[0]
		}
	}
	return ""
}

// troubleRegion returns the region's coverage, and what an outage affects.
func (s RegionReport) troubleRegion(info *routerv1.RegionInfo, nodes []Node, now time.Time) trouble.Region {
	r := trouble.Region{
		Name: info.GetRegion(), Covered: s.Part.State.Covered(), NeverHeard: s.AnsweredAt.IsZero(), Detail: s.Part.Detail,
		OnlyApps: s.OnlyApps, LastMachines: s.Status.GetMachines(), AgeMS: max(0, info.GetCoverage().GetAgeMs()),
	}
	if r.Detail == unreported {
		r.Detail = "" // the text of the trouble says the same
	}
	for _, n := range nodes {
		r.Nodes = append(r.Nodes, n.Name)
	}
	reported := coverage.FromProto(info.GetCoverage())
	if s.AnsweredAt.IsZero() && reported.State.Covered() && !reported.AsOf.IsZero() { // it reported to the global nodes since the router's start
		s.AnsweredAt, r.NeverHeard = reported.AsOf, false
	}
	if s.AnsweredAt.IsZero() || s.answers() {
		return r
	}
	r.AgeMS = max(1, now.Sub(s.AnsweredAt).Milliseconds())
	r.ReportsToGlobal = reported.State.Covered() && reported.AsOf.Sub(s.AnsweredAt) > minReportLead
	return r
}

// minReportLead is how much later than its last answer a region must have reported to the
// global nodes to count as running. A smaller difference only means that it may have
// stopped since.
const minReportLead = 20 * time.Second

// answers reports whether a gateway of the region answered in the last round.
func (s RegionReport) answers() bool {
	return s.Part.State != 0 && s.Part.State <= coverage.PrunedStale
}

const unreported = "it answers, and no gateway of it reports to the global nodes: its apps are not found from other regions"

// combineCoverage combines the region's coverage as answered with its coverage in the
// directory. A region that answers but does not report to the global nodes is not found
// from other regions.
func combineCoverage(p coverage.Part, info *routerv1.RegionInfo, current bool) coverage.Part {
	p.Region = fleet.Region(info.GetRegion())
	switch p.State {
	case 0:
		p.State, p.Detail = coverage.Unreachable, "it has not answered yet"
	case coverage.Unreachable, coverage.Timeout: // the error text changes with each attempt
		p.Detail = "no gateway of it answers this router"
	}
	d := coverage.FromProto(info.GetCoverage())
	if p.State.Covered() && !d.State.Covered() && (current || d.State == coverage.Fenced) {
		d.Withheld = p.Withheld
		d.Detail = cmp.Or(d.Detail, unreported)
		return d
	}
	return p
}

func (s RegionReport) region(info *routerv1.RegionInfo, nodes []Node) Region {
	r := Region{
		Name: info.GetRegion(), Locality: info.GetLocality(), Covered: s.Part.State.Covered(), Answers: s.answers(), Draining: info.GetDraining(),
		Apps: info.GetApps(), Held: info.GetHeld(), Machines: s.Status.GetMachines(), Contested: s.Status.GetContested(),
		Withheld: s.Status.GetWithheld(), Updates: s.Rate, P50MS: -1, P99MS: -1, ByGateway: s.Status.GetNode(), MembersComplete: s.MembersComplete,
		Transit: []Transit{},
	}
	for _, t := range info.GetTransit() {
		r.Transit = append(r.Transit, Transit{t.GetTier(), float64(t.GetP50Us()) / 1000, float64(t.GetP99Us()) / 1000, t.GetSamples()})
	}
	if s.Status != nil {
		r.P50MS, r.P99MS = s.Status.GetPropagationP50Ms(), s.Status.GetPropagationP99Ms()
	}
	for _, n := range nodes {
		switch n.State {
		case "alive", "draining":
			r.NodesUp++
		case "suspected", "restarting":
			r.NodesDoubt++
		default:
			r.NodesDown++
		}
	}
	return r
}

// nodes returns the nodes of the region: the gateway that answered last, the members that
// it lists, and those known from before.
func (s RegionReport) nodes() []Node {
	region := string(s.Part.Region)
	out := []Node{}
	have := map[string]bool{}
	add := func(n Node) {
		if !have[n.Name] {
			have[n.Name] = true
			out = append(out, n)
		}
	}
	if s.Status != nil {
		self := node(s.Status)
		self.State = "alive"
		add(self)
	}
	for _, m := range s.Status.GetMembers() {
		n := Node{}
		if i := slices.IndexFunc(s.Nodes, func(o *regionv1.StatusResponse) bool { return o.GetNode() == m.GetNode() }); i >= 0 {
			n = node(s.Nodes[i])
		}
		n.Name, n.State, n.StateAgeMS, n.Gateway = m.GetNode(), m.GetState(), m.GetStateAgeMs(), m.GetGateway() != "" || s.Members[m.GetNode()].Gateway
		add(n)
	}
	for name, m := range s.Members {
		add(Node{Name: name, State: "unreachable", Gateway: m.Gateway})
	}
	for _, g := range s.Gateways {
		add(Node{Name: string(g), State: "unreachable", Gateway: true})
	}
	for i := range out {
		n, known := &out[i], s.Members[out[i].Name]
		n.Role, n.Region = "region", region
		n.GRPC, n.CertificateEnds = cmp.Or(n.GRPC, known.GRPC), cmp.Or(n.CertificateEnds, known.CertificateEnds)
		if n.State == "alive" {
			n.StateAgeMS = 0 // it would change in every snapshot
		}
		if !s.answers() { // the state of its nodes is unknown
			n.State, n.StateAgeMS, n.Ready = "unreachable", 0, false
		}
	}
	slices.SortFunc(out, func(a, b Node) int { return cmp.Or(cmp.Compare(len(a.Name), len(b.Name)), cmp.Compare(a.Name, b.Name)) })
	return out
}

func node(s *regionv1.StatusResponse) Node {
	return Node{
		Name: s.GetNode(), Ready: s.GetFit(), Because: s.GetUnfitBecause(), Gateway: s.GetGateway(), Status: s,
		Behind: s.GetGaps(), Alarms: len(s.GetAlarms()), Version: s.GetVersion(), CertificateEnds: s.GetCertificateEndsUnixMs(), GRPC: s.GetGrpc(),
	}
}

// processes returns the nodes of the region that answer.
func (s RegionReport) processes() []trouble.Process {
	if s.Status == nil || !s.answers() {
		return nil
	}
	out := make([]trouble.Process, 0, 1+len(s.Nodes))
	for _, n := range append([]*regionv1.StatusResponse{s.Status}, s.Nodes...) {
		if i := slices.IndexFunc(s.Status.GetMembers(), func(m *regionv1.Member) bool { return m.GetNode() == n.GetNode() }); i >= 0 {
			if state := s.Status.GetMembers()[i].GetState(); state != "alive" && state != "suspected" {
				continue // it has stopped since its last status
			}
		}
		out = append(out, trouble.Process{
			Role: "region", Region: string(s.Part.Region), Name: n.GetNode(), Answers: true, Ready: n.GetFit(), NotReadyReason: n.GetUnfitBecause(),
			Alarms: trouble.ParseAlarms(n.GetAlarms(), n.GetAlarmKinds()), CertificateEnds: n.GetCertificateEndsUnixMs(),
		})
	}
	for _, m := range s.Status.GetMembers() {
		out[0].Members = append(out[0].Members, trouble.Member{Node: m.GetNode(), State: m.GetState(), AgeMS: m.GetStateAgeMs(), CertificateEnds: s.Members[m.GetNode()].CertificateEnds})
	}
	return out
}

func (g Global) node(now time.Time) (Node, trouble.Process) {
	s := g.Status
	n := Node{
		Role: "global", Name: cmp.Or(s.GetNode(), g.Last.Name, g.Address), State: "alive", Ready: s.GetServing(), Because: s.GetNotServingBecause(),
		Alarms: len(s.GetAlarms()), Version: s.GetVersion(), CertificateEnds: cmp.Or(s.GetCertificateEndsUnixMs(), g.Last.CertificateEnds), GRPC: g.Address,
	}
	p := trouble.Process{Role: "global", Answers: true, NotReadyReason: n.Because, Alarms: trouble.ParseAlarms(s.GetAlarms(), s.GetAlarmKinds()), NodeFlag: " --node " + g.Address}
	if s == nil {
		return silent(n, p, g.Err, g.AnsweredAt, now)
	}
	n.Status, p.Name, p.Ready, p.CertificateEnds = s, n.Name, n.Ready, n.CertificateEnds
	return n, p
}

func (r Peer) node(now time.Time) (Node, trouble.Process) {
	s := r.Status
	n := Node{
		Role: "router", Name: cmp.Or(s.GetNode(), r.Last.Name, r.Address), State: "alive", Ready: s.GetReady(),
		Alarms: len(s.GetAlarms()), Version: s.GetVersion(), CertificateEnds: cmp.Or(s.GetCertificateEndsUnixMs(), r.Last.CertificateEnds), GRPC: r.Address,
	}
	if s == nil {
		return silent(n, trouble.Process{Role: "router"}, r.Err, r.AnsweredAt, now)
	}
	n.Status = s
	return n, routerProcess(s)
}

func routerProcess(s *routerv1.StatusResponse) trouble.Process {
	return trouble.Process{
		Role: "router", Name: s.GetNode(), Answers: true, Ready: s.GetReady(),
		Alarms: trouble.ParseAlarms(s.GetAlarms(), s.GetAlarmKinds()), CertificateEnds: s.GetCertificateEndsUnixMs(),
	}
}

// edgeProcesses returns the edges that watch at a router.
func edgeProcesses(s *routerv1.StatusResponse) (out []trouble.Process) {
	for _, e := range s.GetEdgeReports() {
		out = append(out, trouble.Process{
			Role: "edge", Name: e.GetName(), Answers: true, Ready: !e.GetNotReady(),
			Alarms: trouble.ParseAlarms(e.GetAlarms(), e.GetAlarmKinds()), CertificateEnds: e.GetCertificateEndsUnixMs(),
		})
	}
	return out
}

// silent completes the data of a process that did not answer.
func silent(n Node, p trouble.Process, err error, heard, now time.Time) (Node, trouble.Process) {
	n.State, p.Answers, p.Name, p.CertificateEnds = "unreachable", false, n.Name, n.CertificateEnds
	if err != nil {
		p.Error = err.Error()
	}
	if !heard.IsZero() {
		p.SilentMS = max(1, now.Sub(heard).Milliseconds())
		n.StateAgeMS = p.SilentMS
	}
	return n, p
}
