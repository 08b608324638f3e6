package overview

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/requestcount"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// Parts of a message's 4 MiB. Each region gets an equal share, so that none can make the answer too
// large. Beyond its share, a region's nodes have only a short status, and its alarms lack effects
// or are left out.
const (
	maxStatusBytes  = 2 << 20
	maxAlarmBytes   = 1 << 20
	maxWarningBytes = 256 << 10
	maxRequestBytes = 256 << 10
)

// maxExposing limits the edges whose apps without a route are listed.
const maxExposing = 200

// Proto returns the processes, each with its last status, and the alarms as a protobuf message.
// Edges are among the processes on request, and else in the status of their router. The statuses
// lack their facts and the results of probes, so that the answer about a large fleet fits into one message.
func (f *Fleet) Proto(req *routerv1.FleetRequest) *routerv1.FleetResponse {
	if req.GetCertificates() {
		return f.certificates()
	}
	out := &routerv1.FleetResponse{Complete: f.Complete, Runway: f.Runway.proto()}
	out.Troubles = withinShares(alarmsToProto(f.Alarms), maxAlarmBytes/(len(f.Regions)+1))
	out.Warnings = withinShares(alarmsToProto(f.Warnings), maxWarningBytes/(len(f.Regions)+1))
	out.RequestCounts = requestcount.ProtoWithin(f.Requests, maxRequestBytes)
	used := map[string]int{} // by region
	for _, n := range f.Nodes {
		p := n.proto()
		p.Reach = string(n.Reach)
		switch s := proto.Clone(n.Status).(type) {
		case *regionv1.StatusResponse:
			p.NodeStatus, s.Facts = s, nil
			s.ShortApps = nil
			if size := proto.Size(s); used[n.Region]+size <= maxStatusBytes/max(1, len(f.Regions)) {
				used[n.Region] += size
			} else {
				p.NodeStatus = &regionv1.StatusResponse{Fit: s.GetFit(), Version: n.Version, Protocol: s.GetProtocol(), Gateway: s.GetGateway()}
			}
		case *globalv1.StatusResponse:
			p.GlobalStatus, s.Facts = s, nil
		case *routerv1.StatusResponse:
			p.RouterStatus, s.Facts, s.Roster = s, nil, nil
			s.RequestCounts = nil
			for _, report := range s.GetEdgeReports() {
				report.Facts = nil
				report.ProbeFindings = nil
				report.ClosedPaths = nil
			}
			if req.GetEdges() {
				s.EdgeReports = nil
			}
		}
		out.Processes = append(out.Processes, p)
	}
	exposing := 0
	for _, e := range f.Edges {
		if !req.GetEdges() {
			break
		}
		report := &routerv1.EdgeReport{
			Name: e.Name, Version: e.Version, Alarms: e.Report.GetAlarms(), AlarmKinds: e.Report.GetAlarmKinds(),
			CertificateEndsUnixMs: e.CertificateEnds, NotReady: !e.Ready, Permanent: !e.ShortLived, MapAgeMs: e.MapAgeMS,
			Place: e.Report.GetPlace(), LaterOrders: e.Report.GetLaterOrders(),
		}
		if e.Report.GetExposedCount() > 0 && exposing < maxExposing {
			exposing++
			report.ExposedApps = e.Report.GetExposedApps()
			report.ExposedCount = e.Report.GetExposedCount()
		}
		for _, path := range e.ClosedPaths {
			report.ClosedPaths = append(report.ClosedPaths, path.Proto())
		}
		p := e.proto()
		p.EdgeReport, out.Processes = report, append(out.Processes, p)
	}
	return out
}

func (n Node) proto() *routerv1.Process {
	return &routerv1.Process{
		Role: n.Role, Region: n.Region, Name: n.Name, Address: n.GRPC, State: n.State, StateAgeMs: n.StateAgeMS,
		Because: n.Reason, Joined: n.Joined, Revoked: n.Revoked, Ready: n.Ready,
	}
}

func (e Edge) proto() *routerv1.Process {
	return &routerv1.Process{
		Role: alarm.RoleEdge, Name: e.Name, Address: e.Metrics, State: e.State, StateAgeMs: e.StateAgeMS,
		Because: e.Reason, Joined: e.Joined,
	}
}

// withinShares returns the alarms that fit into so many bytes for each region. Roots come before
// effects, and the first root of a region always stays.
func withinShares(all []*routerv1.Trouble, share int) (out []*routerv1.Trouble) {
	used := map[string]int{}
	fits := func(region string, t *routerv1.Trouble) bool {
		size := proto.Size(t)
		if used[region] > 0 && used[region]+size > share {
			return false
		}
		used[region] += size
		return true
	}
	effects := map[*routerv1.Trouble][]*routerv1.Trouble{}
	for _, t := range all {
		if effects[t], t.Effects = t.GetEffects(), nil; fits(t.GetRegion(), t) {
			out = append(out, t)
		}
	}
	for _, t := range out {
		t.Effects = slices.DeleteFunc(effects[t], func(e *routerv1.Trouble) bool { return !fits(t.GetRegion(), e) })
	}
	return out
}

func alarmsToProto(all []alarm.Alarm) (out []*routerv1.Trouble) {
	for _, t := range all {
		m := &routerv1.Trouble{
			Id: t.ID, Kind: string(t.Kind), Cause: string(t.Cause), Severity: string(t.Severity), Args: t.Args,
			Where: t.Where, Role: t.Role, Region: t.Region, SinceUnixMs: t.SinceMS, Stale: t.Stale, Title: t.Title, Text: t.Text,
			What: t.What, Commands: t.Commands, Danger: t.Danger, Follows: t.Follows, Effects: alarmsToProto(t.Effects),
		}
		for _, s := range t.Steps {
			m.Steps = append(m.Steps, &routerv1.Step{Text: s.Text, Command: s.Command, Host: s.Host, Destroys: s.Destroys})
		}
		out = append(out, m)
	}
	return out
}

// TroublesFromProto reads the alarms in a router's answer.
func TroublesFromProto(all []*routerv1.Trouble, now time.Time) (out []alarm.Alarm) {
	for _, m := range all {
		t := alarm.Alarm{
			ID: m.GetId(), Kind: alarm.Kind(m.GetKind()), Cause: alarm.Cause(m.GetCause()), Severity: alarm.Severity(m.GetSeverity()), Args: m.GetArgs(),
			Where: m.GetWhere(), Role: m.GetRole(), Region: m.GetRegion(), SinceMS: m.GetSinceUnixMs(), Stale: m.GetStale(), Title: m.GetTitle(), Text: m.GetText(),
			What: m.GetWhat(), Commands: append([]string{}, m.GetCommands()...), Danger: m.GetDanger(), Steps: []alarm.Step{},
			Follows: m.GetFollows(), Effects: TroublesFromProto(m.GetEffects(), now),
		}
		if t.SinceMS > 0 {
			t.AgeMS = max(1, now.UnixMilli()-t.SinceMS)
		}
		for _, s := range m.GetSteps() {
			t.Steps = append(t.Steps, alarm.Step{Text: s.GetText(), Command: s.GetCommand(), Host: s.GetHost(), Destroys: s.GetDestroys()})
		}
		out = append(out, t)
	}
	return out
}
