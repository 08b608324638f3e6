package cli

import (
	"context"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
	clusterpb "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/health"
	"github.com/firebreak-dev/firebreak/router/overview"
)

// collectStatus runs one round of the collector that routers run, beginning with some processes. If narrow
// is set, it asks no others than those and the peers that they miss.
func (e *env) collectStatus(ctx context.Context, endpoints []endpoint, d *dialer, narrow bool) fleetStatus {
	cfg := health.Config{Narrow: narrow, Observer: d.observer(), Ask: health.Dialer{Identity: d.identity, Timeout: e.timeout / 2}.Ask}
	for _, p := range endpoints {
		cfg.Seeds = append(cfg.Seeds, health.Target{Role: p.role, Region: p.region, Name: p.name, Address: p.address, Socket: p.local})
	}
	c := health.New(cfg)
	c.Round(ctx, true)
	s := statusOfView(c.Judge(false))
	s.dialer = d
	if narrow { // scripts expect the process that they have named first
		named := func(p nodeStatus) int {
			return slices.Index([]bool{slices.ContainsFunc(endpoints, func(o endpoint) bool { return o.address == p.Address }), true}, true)
		}
		slices.SortStableFunc(s.processes, func(a, b nodeStatus) int { return named(a) - named(b) })
	}
	return s
}

// statusOfView returns a view as a router would tell it, and what only its observer knows.
func statusOfView(v *health.View) fleetStatus {
	summary := overview.Summarize(v, "")
	s := fleetStatus{processes: statusesOf(summary.Proto(&routerpb.FleetRequest{Edges: true})), troubles: summary.Alarms}
	for i, p := range v.Processes { // both lists have the edges last
		one := &s.processes[i]
		one.fillRegions(p.Regions)
		if one.unasked = !p.Asked && !p.Seed; one.unasked {
			one.Answers = p.Heard()
		} else if !p.Answers && p.Error != "" {
			one.Error = p.Error
		}
		s.denied = s.denied || p.Reach == trouble.Denied
	}
	return s
}

// observer returns this command as the collector's observer, with the facts of its certificate.
func (d *dialer) observer() trouble.Process {
	p := trouble.Process{Role: trouble.RoleCommand, Name: "this command", Answers: true, Report: trouble.Report{Ready: true}}
	if d.identity != nil {
		p.Report.Alarms = trouble.AlarmsOf(&clusterpb.Facts{ClockUnixMs: time.Now().UnixMilli(), Certificate: d.identity.Facts("")})
	}
	return p
}
