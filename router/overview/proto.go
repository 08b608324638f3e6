package overview

import (
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// Proto returns the processes, each with its last status, and the troubles as a protobuf message.
// Edges are among the processes on request, and else in the status of their router. The statuses
// lack their facts, so that the answer about a large fleet fits into one message.
func (f *Fleet) Proto(req *routerv1.FleetRequest) *routerv1.FleetResponse {
	out := &routerv1.FleetResponse{Complete: f.Complete, Troubles: troublesToProto(f.Alarms)}
	for _, n := range f.Nodes {
		p := &routerv1.Process{Role: n.Role, Region: n.Region, Name: n.Name, Address: n.GRPC, State: n.State, StateAgeMs: n.StateAgeMS, Because: n.Reason}
		switch s := proto.Clone(n.Status).(type) {
		case *regionv1.StatusResponse:
			p.NodeStatus, s.Facts = s, nil
		case *globalv1.StatusResponse:
			p.GlobalStatus, s.Facts = s, nil
		case *routerv1.StatusResponse:
			p.RouterStatus, s.Facts, s.Roster = s, nil, nil
			for _, report := range s.GetEdgeReports() {
				report.Facts = nil
			}
			if req.GetEdges() {
				s.EdgeReports = nil
			}
		}
		out.Processes = append(out.Processes, p)
	}
	for _, e := range f.Edges {
		if !req.GetEdges() {
			break
		}
		report := &routerv1.EdgeReport{
			Name: e.Name, Version: e.Version, Alarms: e.Report.GetAlarms(), AlarmKinds: e.Report.GetAlarmKinds(),
			CertificateEndsUnixMs: e.CertificateEnds, NotReady: !e.Ready, Permanent: !e.ShortLived, MapAgeMs: e.MapAgeMS,
		}
		out.Processes = append(out.Processes, &routerv1.Process{
			Role: trouble.RoleEdge, Name: e.Name, Address: e.Metrics, State: e.State, StateAgeMs: e.StateAgeMS, Because: e.Reason, EdgeReport: report,
		})
	}
	return out
}

func troublesToProto(all []trouble.Trouble) (out []*routerv1.Trouble) {
	for _, t := range all {
		m := &routerv1.Trouble{
			Id: t.ID, Kind: string(t.Kind), Cause: string(t.Cause), Severity: string(t.Severity), Args: t.Args,
			Where: t.Where, Role: t.Role, Region: t.Region, SinceUnixMs: t.SinceMS, Stale: t.Stale, Title: t.Title, Text: t.Text,
			What: t.What, Commands: t.Commands, Danger: t.Danger, Follows: t.Follows, Effects: troublesToProto(t.Effects),
		}
		for _, s := range t.Steps {
			m.Steps = append(m.Steps, &routerv1.Step{Text: s.Text, Command: s.Command, Host: s.Host, Destroys: s.Destroys})
		}
		out = append(out, m)
	}
	return out
}

// TroublesFromProto reads the troubles in a router's answer.
func TroublesFromProto(all []*routerv1.Trouble, now time.Time) (out []trouble.Trouble) {
	for _, m := range all {
		t := trouble.Trouble{
			ID: m.GetId(), Kind: trouble.Kind(m.GetKind()), Cause: trouble.Cause(m.GetCause()), Severity: trouble.Severity(m.GetSeverity()), Args: m.GetArgs(),
			Where: m.GetWhere(), Role: m.GetRole(), Region: m.GetRegion(), SinceMS: m.GetSinceUnixMs(), Stale: m.GetStale(), Title: m.GetTitle(), Text: m.GetText(),
			What: m.GetWhat(), Commands: append([]string{}, m.GetCommands()...), Danger: m.GetDanger(), Steps: []trouble.Step{},
			Follows: m.GetFollows(), Effects: TroublesFromProto(m.GetEffects(), now),
		}
		if t.SinceMS > 0 {
			t.AgeMS = max(1, now.UnixMilli()-t.SinceMS)
		}
		for _, s := range m.GetSteps() {
			t.Steps = append(t.Steps, trouble.Step{Text: s.GetText(), Command: s.GetCommand(), Host: s.GetHost(), Destroys: s.GetDestroys()})
		}
		out = append(out, t)
	}
	return out
}
