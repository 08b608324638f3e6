package clientwatch

import (
	"context"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// certifyHello removes a home that the client's certificate contradicts. The client then counts as a proxy
// without a home: it still gets machines, but has no say in that region's deploys.
func certifyHello(hello *routerv1.WatchHello, certified identity.Home) {
	if certified.Check(hello.GetHome()) != nil {
		hello.Home = ""
		hello.Failover = nil
	}
}

// certifyReport does the same for a bounded report, and adds an alarm with the remedy.
func certifyReport(r *routerv1.EdgeReport, certified identity.Home) {
	err := certified.Check(r.GetPlace().GetHome())
	if err == nil {
		return
	}
	r.Place.Home = ""
	r.Place.Failover = nil
	var found alarm.Findings
	found.Add(alarm.Other, printable.Clip("the fleet ignores the home of this edge: "+err.Error(), maxAlarmBytes))
	r.Alarms = slices.Concat(found.Texts(), r.Alarms)
	r.AlarmKinds = slices.Concat(found.Kinds(), r.AlarmKinds)
	if r.Facts != nil {
		r.Facts.Alarms = slices.Concat(found.Proto(), r.Facts.Alarms)
	}
}

// ListNamesakes returns the edges whose certificates have the caller's name and host key.
func (s *Server) ListNamesakes(ctx context.Context) *routerv1.ListNamesakesResponse {
	caller, _ := identity.HolderOf(rpc.PeerCertificate(ctx)) // the handshake has checked it
	out := &routerv1.ListNamesakesResponse{}
	s.reports.mu.Lock()
	defer s.reports.mu.Unlock()
	for w, r := range s.reports.reports {
		if w.holder == caller && r.GetInstance().GetStartedUnixMs() != 0 { // a Go proxy gives no time of start
			out.Namesakes = append(out.Namesakes, &routerv1.Namesake{Instance: r.GetInstance(), ReportedUnixMs: r.GetFacts().GetClockUnixMs()})
		}
	}
	return out
}
