package overview

import (
	"cmp"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/requestcount"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/health"
)

// unreachable is the state of a process that does not answer, if its peers do not say more.
const unreachable = "unreachable"

// States of a process besides those that its peers tell.
const (
	Joining   = "joining"   // it has just joined, and only the issuer knows of it
	Unstarted = "unstarted" // it has joined some time ago, and has never run
)

// HasExpired reports whether a summary has a process in [Fleet.Expired].
func HasExpired(p health.Process) bool { return stateOf(p) == alarm.Expired }

// Summarize builds the summary. address is that of the router that has collected the view, or empty.
func Summarize(v *health.View, address string) *Fleet {
	router := v.Router
	f := &Fleet{
		Name: router.GetFleet(), AtMS: v.At.UnixMilli(), Regions: []Region{}, Nodes: []Node{}, Edges: []Edge{},
		Router: Router{router.GetNode(), router.GetVersion(), router.GetGlobalNode(), router.GetDirectoryAgeMs(), router.GetWatches()},
		Alarms: alarm.Lines(v.Troubles), Troubles: v.Troubles, Runway: runwayOf(v), Joins: v.Joins, HasMembers: v.HasMembers,
	}
	reasons := reasonsOf(v.Troubles)
	for _, p := range v.Processes {
		if p.Role == alarm.RoleRouter && p.Name == router.GetNode() {
			p.Address = cmp.Or(address, p.Address)
		}
		if reason := reasons[p.Role+" "+p.Path()]; p.Role == alarm.RoleEdge {
			f.Edges = append(f.Edges, edgeOf(p, reason))
		} else if HasExpired(p) {
			f.Expired = append(f.Expired, nodeOf(p, reason))
		} else {
			f.Nodes = append(f.Nodes, nodeOf(p, reason))
		}
	}
	nodes := slices.Concat(f.Nodes, f.Expired)
	for _, r := range v.Regions {
		part := coverageOf(r)
		f.Coverage, f.Regions = append(f.Coverage, part), append(f.Regions, regionOf(r, part, nodes))
	}
	f.addClosedPaths()
	f.Warnings = alarm.MergeWarnings(f.pathWarnings(), v.Warnings)
	f.Headline = alarm.Headline(f.Alarms, f.Warnings)
	f.addRequests(v.Requests)
	f.Complete = router != nil && health.IsCurrent(router) && !slices.ContainsFunc(f.Coverage, func(p coverage.Part) bool { return !p.State.Covered() })
	return f
}

// addRequests sets the requests of the apps and of the regions. The figure of a region whose own edges count
// is theirs alone, so that no other edge can change it.
func (f *Fleet) addRequests(apps []requestcount.App) {
	f.Requests = apps
	sums := map[requestcount.Origin]requestcount.Windows{}
	for _, a := range apps {
		sums[a.Origin] = sums[a.Origin].Plus(a.Windows)
	}
	for i, r := range f.Regions {
		sum := cmp.Or(sums[requestcount.Origin{Region: r.Name}], sums[requestcount.Origin{Region: r.Name, Foreign: true}])
		if sum.Requests > 0 {
			f.Regions[i].Requests = &Requests{Sent: sum.Recent.Requests, Failed: sum.Recent.Errors, WindowMS: requestcount.RecentWindow.Milliseconds()}
		}
	}
}

// reasonsOf returns the text of each process's first alarm, by its role and path.
func reasonsOf(all []alarm.Alarm) map[string]string {
	out := map[string]string{}
	for _, t := range slices.Backward(all) {
		if len(t.Where) == 1 {
			out[t.Role+" "+t.Where[0]] = t.Heading()
		}
	}
	return out
}

func nodeOf(p health.Process, reason string) Node {
	n := Node{
		Role: p.Role, Region: p.Region, Name: p.Name, State: stateOf(p), Reason: reason, Gateway: p.Gateway,
		Version: p.Report.Version, CertificateEnds: p.CertificateEnds, GRPC: p.Address, Status: p.Status,
		Joined: p.Joined, Revoked: p.Reach == alarm.Revoked && !p.Answers, Reach: p.Reach, Member: p.Membership,
	}
	if n.State == alarm.Alive || n.State == alarm.Suspected {
		n.Ready, n.Because, n.Alarms = p.Report.Ready, p.Report.Because, len(p.Report.Alarms)
	}
	if n.State != alarm.Alive { // it would change in every snapshot
		n.StateAgeMS = cmp.Or(p.PeersAge, p.Quiet).Milliseconds()
	}
	if s, ok := p.Status.(*regionv1.StatusResponse); ok {
		n.Behind = s.GetGaps()
	}
	return n
}

func stateOf(p health.Process) string {
	switch {
	case p.Answers:
		return alarm.Alive
	case p.IsJoining():
		return Joining
	case p.Unstarted:
		return Unstarted
	case p.Role != alarm.RoleRegion || p.Peers == "":
		return unreachable
	case p.Heard() && p.Reach == alarm.Closed && p.Reachable(): // its peers need some seconds longer to be sure
		return alarm.Dead
	}
	return p.Peers
}

func edgeOf(p health.Process, reason string) Edge {
	report, _ := p.Status.(*routerv1.EdgeReport)
	return Edge{
		Name: p.Name, State: stateOf(p), StateAgeMS: p.Quiet.Milliseconds(), ShortLived: p.ShortLived, Ready: p.IsReady(),
		Reason: reason, Router: p.Router, MapAgeMS: report.GetMapAgeMs() + p.Quiet.Milliseconds(), Version: p.Report.Version,
		CertificateEnds: p.CertificateEnds, Joined: p.Joined, Metrics: p.Address, Report: report, Home: p.Home,
		Member: p.Membership,
	}
}

// coverageOf combines the region's coverage as answered with its coverage in the directory. A region
// that answers but does not report to the global nodes is not found from other regions.
func coverageOf(r health.Region) coverage.Part {
	p := r.Part
	switch p.State {
	case 0:
		p.State, p.Detail = coverage.Unreachable, "it has not answered yet"
	case coverage.Unreachable, coverage.Timeout: // the error text changes with each attempt
		p.Detail = "none of its gateways answers this router"
	}
	if p.State.Covered() && r.Reports == alarm.ReportsMissing {
		p = coverage.FromProto(r.Info.GetCoverage())
		p.Withheld = r.Part.Withheld
		p.Detail = cmp.Or(p.Detail, "it answers, but none of its gateways reports to the global nodes, so other regions cannot find its apps")
	}
	p.Region = fleet.Region(r.Name)
	return p
}

func regionOf(r health.Region, part coverage.Part, nodes []Node) Region {
	info, s := r.Info, r.Status
	out := Region{
		Name: r.Name, Locality: info.GetLocality(), Covered: part.State.Covered(), Answers: r.Answers, Draining: info.GetDraining(),
		Apps: info.GetApps(), Braked: info.GetHeld(), Machines: r.Machines, Contested: s.GetContested(), Withheld: s.GetWithheld(),
		Updates: r.Rate, P50MS: -1, P99MS: -1, ByGateway: s.GetNode(), MembersComplete: r.Listed, Transit: []Transit{},
	}
	for _, t := range info.GetTransit() {
		out.Transit = append(out.Transit, Transit{t.GetTier(), float64(t.GetP50Us()) / 1000, float64(t.GetP99Us()) / 1000, t.GetSamples()})
	}
	if s != nil {
		out.P50MS, out.P99MS = s.GetPropagationP50Ms(), s.GetPropagationP99Ms()
	}
	for _, n := range nodes {
		switch {
		case n.Region != r.Name:
		case n.State == alarm.Alive:
			out.NodesUp++
		case n.State == alarm.Expired:
			out.NodesExpired++
		case n.State == alarm.Suspected || n.State == "restarting" || n.State == Joining:
			out.NodesDoubt++
		default:
			out.NodesDown++
		}
	}
	return out
}
