package statussurvey

import (
	"context"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	adminpb "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
	clusterpb "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/health"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

// Collect runs one round of the collector that routers run, beginning with endpoints that c has
// returned. If narrow is set, it asks only those and the peers that they miss.
func Collect(ctx context.Context, c *client.Client, endpoints []client.Endpoint, narrow bool) Survey {
	s := OfView(round(ctx, c, endpoints, narrow))
	if narrow { // scripts expect the process that they have named first
		s.moveFirst(func(p Process) bool {
			return slices.ContainsFunc(endpoints, func(e client.Endpoint) bool { return e.Address == p.Address })
		})
		s.Runway = nil
	}
	return s
}

func round(ctx context.Context, c *client.Client, endpoints []client.Endpoint, narrow bool) *health.View {
	source, _ := c.Identity() // the client has just checked it; without one, only a socket is asked
	dialer := health.Dialer{Network: c.Network(source), Identity: source, Timeout: c.Timeout() / 2}
	cfg := health.Config{Narrow: narrow, Observer: observer(source), Ask: dialer.Ask}
	for _, p := range endpoints {
		seed := health.Target{Role: p.Role, Region: p.Region, Name: p.Name, Address: p.Address, Socket: p.Socket}
		cfg.Seeds = append(cfg.Seeds, seed)
	}
	collector := health.New(cfg)
	collector.Round(ctx, true)
	return collector.Judge(false)
}

// OfView returns a view as a router would tell it, and what only its observer knows.
func OfView(v *health.View) Survey {
	summary := overview.Summarize(v, "")
	s := Survey{Processes: processesOf(summary.Proto(&routerpb.FleetRequest{Edges: true})), Alarms: summary.Alarms}
	s.Warnings = summary.Warnings
	s.Requests = summary.Requests
	s.Runway = summary.Runway
	for i, p := range slices.DeleteFunc(slices.Clone(v.Processes), overview.HasExpired) { // both lists have the edges last
		one := &s.Processes[i]
		one.fillRegions(p.Regions)
		one.Unasked = !p.Asked && !p.Seed
		if one.Unasked {
			one.Answers = p.Heard()
		} else if !p.Answers && p.Error != "" {
			one.Error = p.Error
		}
		s.denied = s.denied || p.Reach == alarm.Denied
	}
	return s
}

// observer returns this command as the collector's observer, with the facts of its certificate.
func observer(source *identity.Source) alarm.Process {
	p := alarm.Process{Role: alarm.RoleCommand, Name: "this command", Answers: true}
	p.Report.Ready = true
	if source != nil {
		facts := &clusterpb.Facts{ClockUnixMs: time.Now().UnixMilli(), Certificate: source.Facts("")}
		p.Report.Alarms = alarm.FindingsOf(facts)
	}
	for i, a := range p.Report.Alarms {
		expires := a.Cause == alarm.CertificateExpires || a.Cause == alarm.CertificateExpired
		if args := client.RenewalArgs(source); expires && args != nil {
			args["date"] = a.Args["date"]
			p.Report.Alarms[i] = alarm.NewFinding(a.Cause, args)
		}
	}
	return p
}

// switchesTime limits the request for the kill switches of one process. Routers do not know the
// switches, and this host may be unable to reach the process.
const switchesTime = time.Second

// AddSwitches fetches the kill switches of processes. Most callers may not see them, so it ignores
// errors.
func AddSwitches(ctx context.Context, c *client.Client, processes []Process) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout())
	defer cancel()
	source, _ := c.Identity()
	found, _ := client.All(processes, func(p Process) (switches *Switches, _ error) {
		at := client.Endpoint{Address: p.Address, Socket: p.Address == c.Socket()}
		if !p.Answers || p.Unasked || p.Address == "" || p.Role == alarm.RoleEdge || !at.Socket && source == nil {
			return nil, nil
		}
		err := c.WithTimeout(switchesTime).Ask(ctx, client.AnyRole, at, func(ctx context.Context, conn *client.Conn) error {
			ctx, cancel := context.WithTimeout(ctx, switchesTime)
			defer cancel()
			r, err := conn.Admin().Switches(ctx, &adminpb.SwitchesRequest{})
			if err == nil {
				switches = &Switches{r.GetFreezeEgress(), append([]string{}, r.GetDenyNode()...), r.GetSource(), r.GetError()}
			}
			return err
		})
		return switches, err
	})
	for i := range processes {
		processes[i].Switches = found[i]
	}
}
