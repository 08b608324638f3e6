package health

import (
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/requestcount"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// hearGateway keeps the status of a gateway for this round. That of a ready one is preferred, because
// a gateway that is cut off sees dead hosts everywhere.
func (r *Region) hearGateway(s *regionv1.StatusResponse) {
	if s.GetGateway() && (s.GetFit() || !r.this.gateway.GetFit()) {
		r.this.gateway = s
	}
}

// noteApps takes what warnings about the region's apps need from this round.
func (r *Region) noteApps() {
	s := r.this.gateway
	r.Drained = r.Info.GetDraining()
	r.DrainedWorkers = slices.DeleteFunc(slices.Clone(s.GetDraining()), func(worker string) bool {
		p := r.nodes[worker]
		return p == nil || p.Peers == alarm.Expired // an expired host is listed as draining too
	})
	r.ShortApps = nil
	named := s.GetShortApps()[:min(len(s.GetShortApps()), alarm.MaxShortApps)]
	for _, app := range named {
		age := time.Duration(max(0, app.GetAgeMs())) * time.Millisecond
		r.ShortApps = append(r.ShortApps, alarm.ShortApp{App: app.GetApp(), Healthy: app.GetHealthy(), All: app.GetAll(), Reason: shorten(app.GetCause()), Age: age})
	}
	r.MoreShortApps = max(0, int(s.GetShortAppCount())-len(named))
}

// requestsOf adds up the counts of the routers that answer.
func requestsOf(processes []Process) []requestcount.App {
	sums := requestcount.Table{}
	for _, p := range processes {
		if s, ok := p.Status.(*routerv1.StatusResponse); ok && p.Answers {
			sums.AddProto(s.GetRequestCounts())
		}
	}
	return sums.Apps()
}

// spillsOf returns the spills in an edge's report.
func spillsOf(report *routerv1.EdgeReport) (out []alarm.Spill) {
	for _, s := range report.GetSpills() {
		out = append(out, alarm.Spill{App: s.GetApp(), Percent: s.GetPercent(), Withdrawn: s.GetWithdrawn(), Failing: s.GetFailing()})
	}
	return out
}
