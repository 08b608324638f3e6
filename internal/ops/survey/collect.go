package cli

import (
	"context"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	clusterpb "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/health"
	"github.com/firebreak-dev/firebreak/router/overview"
)

// collectStatus runs one round of the collector that routers run, beginning with some processes. If narrow
// is set, it asks no others than those and the peers that they miss.
func (e *env) collectStatus(ctx context.Context, endpoints []client.Endpoint, narrow bool) fleetStatus {
	source, _ := e.client.Identity() // whoever has found the endpoints has checked it
	cfg := health.Config{Narrow: narrow, Observer: observer(source), Ask: health.Dialer{Identity: source, Timeout: e.client.Timeout() / 2}.Ask}
	for _, p := range endpoints {
		cfg.Seeds = append(cfg.Seeds, health.Target{Role: p.Role, Region: p.Region, Name: p.Name, Address: p.Address, Socket: p.Socket})
	}
	c := health.New(cfg)
	c.Round(ctx, true)
	s := statusOfView(c.Judge(false))
	if narrow { // scripts expect the process that they have named first
		named := func(p nodeStatus) int {
			return slices.Index([]bool{slices.ContainsFunc(endpoints, func(o client.Endpoint) bool { return o.Address == p.Address }), true}, true)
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
func observer(source *identity.Source) trouble.Process {
	p := trouble.Process{Role: trouble.RoleCommand, Name: "this command", Answers: true, Report: trouble.Report{Ready: true}}
	if source != nil {
		p.Report.Alarms = trouble.AlarmsOf(&clusterpb.Facts{ClockUnixMs: time.Now().UnixMilli(), Certificate: source.Facts("")})
	}
	return p
}
