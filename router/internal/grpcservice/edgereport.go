package grpcservice

import (
	"context"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet/route/routewire"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/health"
)

const (
	// maxReportsBytes limits the whole reports in one status; the other edges are only named.
	maxReportsBytes = 256 << 10
	// maxProbeBytes limits the results of probes in one status. They have their own limit, because in an
	// outage they would displace the alarms of other edges. Each edge that has any gets an equal share.
	maxProbeBytes = 256 << 10
	// maxSettingsBytes likewise limits the lists of settings files.
	maxSettingsBytes = 256 << 10
)

// shortened returns reports that fit into a status: those beyond maxReportsBytes only name their
// edge, so that other routers still know that it runs. It does not change its argument.
func shortened(all []*routerv1.EdgeReport) (out []*routerv1.EdgeReport) {
	all = all[:min(len(all), health.MaxEdges)]
	probing := 0
	public := 0
	for _, r := range all {
		if hasProbeResults(r) {
			probing++
		}
		if r.GetFacts().GetRouteSettings() != nil {
			public++
		}
	}
	size := 0
	for _, whole := range all {
		r := withoutLists(whole)
		if size += proto.Size(r); size > maxReportsBytes {
			r = &routerv1.EdgeReport{
				Name: r.GetName(), Permanent: r.GetPermanent(), NotReady: r.GetNotReady(), Metrics: r.GetMetrics(),
				CertificateEndsUnixMs: r.GetCertificateEndsUnixMs(), Instance: r.GetInstance(), KeepsRoutes: r.GetKeepsRoutes(),
				CheckBrokenMs: r.GetCheckBrokenMs(), CheckFailure: r.GetCheckFailure(), ProbeFindingCount: r.GetProbeFindingCount(),
			}
		}
		if hasProbeResults(whole) {
			room := maxProbeBytes / probing
			r.ClosedPaths, room = firstWithin(whole.GetClosedPaths(), room)
			r.ProbeFindings, _ = firstWithin(whole.GetProbeFindings(), room)
		}
		if settings := whole.GetFacts().GetRouteSettings(); settings != nil && r.GetFacts() != nil {
			r.Facts.RouteSettings = routewire.SettingsWithin(settings, maxSettingsBytes/public)
		}
		out = append(out, r)
	}
	return out
}

func hasProbeResults(r *routerv1.EdgeReport) bool {
	return len(r.GetProbeFindings())+len(r.GetClosedPaths()) > 0
}

// withoutLists returns a copy of a report without the lists that have their own limits. It returns a report
// that has none of them itself.
func withoutLists(r *routerv1.EdgeReport) *routerv1.EdgeReport {
	if !hasProbeResults(r) && r.GetFacts().GetRouteSettings() == nil {
		return r
	}
	r = proto.CloneOf(r)
	r.ProbeFindings = nil
	r.ClosedPaths = nil
	if r.Facts != nil {
		r.Facts.RouteSettings = nil
	}
	return r
}

// firstWithin returns the first messages that fit into so many bytes, and the bytes that are left.
func firstWithin[M proto.Message](all []M, room int) (first []M, left int) {
	for i, m := range all {
		if proto.Size(m) > room {
			return all[:i], room
		}
		room -= proto.Size(m)
	}
	return all, room
}

// ListRouteSettings names the settings files of all edges but the caller.
func (s *Service) ListRouteSettings(ctx context.Context, req *routerv1.ListRouteSettingsRequest) (*routerv1.ListRouteSettingsResponse, error) {
	caller, _ := rpc.PeerID(ctx)
	return s.cfg.Monitor.RouteSettings(caller.Name, req.GetHome())
}
