package rollout

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/statussurvey"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/health"
)

// healthCheckEvery is the time between checks of a region's health.
const healthCheckEvery = 10 * time.Second

// observation is the health of one region.
type observation struct {
	nodes  []statussurvey.Process // that answer
	alarms []alarm.Alarm          // as alarm.Find returns them
	absent []string               // nodes that do not answer their gateway, except expired hosts
}

// checkHealth returns the health of a region, or an error if the region has a problem.
func checkHealth(ctx context.Context, c *client.Client, region string) (observation, error) {
	seen, err := observe(ctx, c, region)
	if err != nil {
		return seen, err
	}
	blocks := func(t alarm.Alarm) bool { return t.Uncovered() || t.Kind == alarm.NodeUnready }
	for _, t := range alarm.Lines(seen.alarms) {
		if blocks(t) || slices.ContainsFunc(t.Effects, blocks) {
			return seen, errors.New(describeAlarm(t))
		}
	}
	return seen, nil
}

func describeAlarm(t alarm.Alarm) string { return alarm.Abbreviate(t.Where) + ": " + t.What }

// watch checks a region's health during the soak time. A problem counts only if
// two consecutive checks find it, because a node may miss a single heartbeat.
// So the watch ends only after a check without new problems.
func (r *rollout) watch(ctx context.Context, region string, before observation, soak time.Duration) error {
	known := problems(before, before)
	last := map[string]string{}
	for left := soak; left > 0 || len(last) > 0; left -= healthCheckEvery {
		wait := healthCheckEvery
		if left > 0 {
			wait = min(left, healthCheckEvery)
		}
		if err := r.Pause(ctx, wait); err != nil {
			return err
		}
		seen, err := observe(ctx, r.client, region)
		if err != nil {
			return err
		}
		now := problems(seen, before)
		for _, key := range slices.Sorted(maps.Keys(now)) {
			if known[key] != "" {
				delete(now, key)
			} else if last[key] != "" {
				return errors.New(now[key])
			}
		}
		last = now
	}
	return nil
}

// problems returns the problems of a region, by a key that stays the same while one lasts. It compares
// with before to find new withheld records, nodes that disappeared, and nodes that restarted.
func problems(now, before observation) map[string]string {
	out := map[string]string{}
	for _, b := range before.nodes {
		at := alarm.NodePath(b.Region, b.Name)
		i := slices.IndexFunc(now.nodes, func(s statussurvey.Process) bool { return b.Name == s.Name })
		switch {
		case i < 0:
			out[at+missingKey] = at + ": no gateway of its region can reach it any more"
		case now.nodes[i].Boot != b.Boot:
			out[at+" restart"] = at + ": it restarted during the rollout: its log says why"
		}
		if i >= 0 && now.nodes[i].Withheld > b.Withheld {
			out[at+" withheld"] = fmt.Sprintf(
				"%s withholds %d more records than before (it received them, but cannot apply them): firebreak withheld list --node %s",
				at, now.nodes[i].Withheld-b.Withheld, now.nodes[i].Address)
		}
	}
	for _, t := range now.alarms {
		key := t.ID
		if t.Uncovered() && len(t.Where) == 1 {
			key = t.Where[0] + missingKey
		}
		out[key] = describeAlarm(t)
	}
	return out
}

// missingKey marks the problem that a node or region does not answer.
const missingKey = " missing"

// observe asks a router for the coverage of a region, and a gateway for the status of its nodes.
func observe(ctx context.Context, c *client.Client, region string) (observation, error) {
	regions, err := c.Regions(ctx)
	if err != nil {
		return observation{}, err
	}
	regions = slices.DeleteFunc(regions, func(r *routerpb.RegionInfo) bool { return r.GetRegion() != region })
	var gateways []client.Endpoint
	for _, r := range regions {
		gateways = append(gateways, client.GatewaysOf(r).Endpoints...)
	}
	var answer *regionpb.StatusResponse
	err = askRegion(ctx, c, c.Timeout(), gateways, func(ctx context.Context, conn *client.Conn) (err error) {
		if answer, err = conn.Region().Status(ctx, &regionpb.StatusRequest{Nodes: true}); err == nil {
			answer.Grpc = conn.At.Address
		}
		return err
	})
	if err != nil {
		return observation{}, err
	}
	return judgeRegion(ctx, regions, answer), nil
}

// judgeRegion returns the health of a region, from a router's list that has only this region, and a
// gateway's answer about all nodes.
func judgeRegion(ctx context.Context, regions []*routerpb.RegionInfo, answer *regionpb.StatusResponse) observation {
	c := health.New(health.Config{
		Self: func() *routerpb.StatusResponse {
			return &routerpb.StatusResponse{Node: "router", Ready: true, Regions: regions}
		},
		AskRegion: func(context.Context, string, bool) (*regionpb.StatusResponse, coverage.Part) {
			return answer, health.CoverageOf(answer, time.Now())
		},
	})
	c.Round(ctx, true)
	v := c.Judge(false)
	answers := map[string]bool{}
	for _, p := range v.Processes {
		if p.Role == alarm.RoleRegion {
			answers[p.Name] = p.Answers
		}
	}
	var seen observation
	for _, s := range statussurvey.OfView(v).Processes {
		if s.Role == alarm.RoleRegion && answers[s.Name] {
			seen.nodes = append(seen.nodes, s)
		}
	}
	for _, m := range answer.GetMembers() {
		if !answers[m.GetNode()] && m.GetState() != alarm.Expired {
			seen.absent = append(seen.absent, m.GetNode())
		}
	}
	// The time of the answer is not known here, so its clock cannot be judged.
	seen.alarms = slices.DeleteFunc(v.Troubles, func(t alarm.Alarm) bool { return t.Cause == alarm.ClockApart })
	for i, t := range seen.alarms {
		if t.Cause == alarm.ClocksDiffer {
			seen.alarms[i].Follows = ""
		}
	}
	return seen
}

// gateways returns the endpoints of the gateways, sorted by name. The order
// is stable because a plan depends on what its node has loaded before.
func (o observation) gateways() []client.Endpoint {
	var out []client.Endpoint
	for _, s := range o.nodes {
		if s.Gateway {
			out = append(out, endpointOf(s))
		}
	}
	slices.SortFunc(out, func(a, b client.Endpoint) int { return strings.Compare(a.Name, b.Name) })
	return out
}

func endpointOf(node statussurvey.Process) client.Endpoint {
	return client.Endpoint{Role: client.Region, Region: node.Region, Name: node.Name, Address: node.Address}
}
