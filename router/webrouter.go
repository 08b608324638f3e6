package router

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/presence"
	"github.com/firebreak-dev/firebreak/internal/host/spelling"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/history"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
	"github.com/firebreak-dev/firebreak/router/monitor/web"
	"github.com/firebreak-dev/firebreak/router/watch"
)

// webRouter implements [web.Router].
type webRouter struct {
	*service
	*monitor
}

// History implements [web.Router].
func (v webRouter) History() *history.Log { return v.changes }

// maxListed limits the machines of one worker in a list.
const maxListed = 10_000

// Machine implements [web.Router]. It asks every region.
func (v webRouter) Machine(ctx context.Context, id string) (web.Claims, error) {
	out, err := v.machineClaims(ctx, v.directory.counted(), func(ctx context.Context, api regionv1.RegionServiceClient) ([]*regionv1.Machine, error) {
		resp, err := api.GetMachine(ctx, &regionv1.GetMachineRequest{Id: id})
		return resp.GetClaims(), err
	})
	regions, claims := make([]fleet.Region, len(out.Found)), make([]*regionv1.Machine, len(out.Found))
	for i, c := range out.Found {
		regions[i], claims[i] = fleet.Region(c.Region), c.Machine
	}
	for i, m := range watch.ResolveClaims(regions, claims) {
		out.Found[i].Machine = m
	}
	return out, err
}

// Machines implements [web.Router].
func (v webRouter) Machines(ctx context.Context, region, worker string) (web.Claims, error) {
	if err := v.checkRegion(region); err != nil {
		return web.Claims{}, err
	}
	return v.machineClaims(ctx, []fleet.Region{fleet.Region(region)}, func(ctx context.Context, api regionv1.RegionServiceClient) ([]*regionv1.Machine, error) {
		stream, err := api.ListMachines(ctx, &regionv1.ListMachinesRequest{Worker: worker})
		var out []*regionv1.Machine
		for err == nil && len(out) < maxListed {
			var resp *regionv1.ListMachinesResponse
			resp, err = stream.Recv()
			out = append(out, resp.GetMachines()...)
		}
		if errors.Is(err, io.EOF) {
			err = nil
		}
		return out, err
	})
}

// machineClaims asks regions for machines, in parallel.
func (v webRouter) machineClaims(ctx context.Context, regions []fleet.Region, ask func(context.Context, regionv1.RegionServiceClient) ([]*regionv1.Machine, error)) (web.Claims, error) {
	if len(regions) == 0 {
		return web.Claims{}, errNoRegion
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	answers := make([]answer, len(regions))
	var all sync.WaitGroup
	for i, name := range regions {
		all.Go(func() {
			answers[i] = v.service.regions.client(name).askStatus(ctx, &regionv1.StatusRequest{}, func(ctx context.Context, api regionv1.RegionServiceClient) (any, error) { return ask(ctx, api) })
		})
	}
	all.Wait()
	var out web.Claims
	for i, a := range answers {
		out.Coverage = append(out.Coverage, a.part)
		found, _ := a.message.([]*regionv1.Machine)
		for _, m := range found {
			out.Found = append(out.Found, web.Claim{Region: string(regions[i]), Machine: m})
		}
	}
	_, ever := v.directory.age()
	out.Complete = coverage.Complete(out.Coverage, ever)
	return out, nil
}

// checkRegion returns an error if there is no such region. The error suggests similar
// names.
func (v webRouter) checkRegion(region string) error {
	var names []string
	for _, n := range v.directory.names() {
		names = append(names, string(n))
	}
	if slices.Contains(names, region) {
		return nil
	}
	text := fmt.Sprintf("there is no region %q", region)
	if near := spelling.Near(region, names, 3); len(near) > 0 {
		names = near
	}
	return status.Errorf(codes.NotFound, "%s: known regions include %s", text, strings.Join(names[:min(len(names), 10)], ", "))
}

// Node implements [web.Router].
func (v webRouter) Node(ctx context.Context, region, name string) (proto.Message, error) {
	if region == "router" || region == "global" {
		p, err := v.Snapshot(ctx, 0)
		if err != nil {
			return nil, err
		}
		for _, n := range p.Fleet.Nodes {
			switch {
			case n.Role != region || n.Name != name && n.GRPC != name:
			case n.Status == nil:
				return nil, status.Errorf(codes.Unavailable, "%s %s does not answer this router", region, n.Name)
			default:
				return n.Status, nil
			}
		}
		return nil, status.Errorf(codes.NotFound, "this router knows no %s node %q", region, name)
	}
	if err := v.checkRegion(region); err != nil {
		return nil, err
	}
	a := v.service.regions.client(fleet.Region(region)).askStatus(ctx, &regionv1.StatusRequest{Node: name}, nil)
	if s, ok := a.message.(*regionv1.StatusResponse); ok {
		return s, nil
	}
	if a.code == codes.OK {
		a.code = codes.Unavailable
	}
	return nil, status.Error(a.code, a.part.Detail)
}

// Apps implements [web.Router].
func (v webRouter) Apps(text, after string, most int, lost bool) web.Apps {
	_, ever := v.directory.age()
	current := ever >= 0 && ever <= coverage.MaxAge // without a current list of regions none is covered, though all may answer
	out, covered := web.Apps{Apps: []web.App{}}, map[fleet.Region]bool{}
	for _, name := range v.directory.names() {
		if st, ok := v.directory.appStatus(name, ""); ok {
			out.Coverage, covered[name] = append(out.Coverage, st.Part), st.Part.State.Covered() || !current
		}
	}
	out.Complete = coverage.Complete(out.Coverage, ever)
	var lostApps map[fleet.App]bool
	if lost {
		lostApps = v.directory.appsOnlyIn(func(region fleet.Region) bool { return !covered[region] })
	}
	names := v.directory.firstApps(most+1, func(app fleet.App) bool {
		return (!lost || lostApps[app]) && strings.Contains(string(app), text) && (after == "" || overview.CompareNames(string(app), after) > 0)
	})
	out.More = len(names) > most
	for _, app := range names[:min(len(names), most)] {
		one := web.App{Name: string(app), AtLeast: map[string]int{}}
		for _, st := range v.directory.appStatuses(app) {
			if st.Class > 0 {
				one.AtLeast[string(st.Region)], _ = st.Class.Bounds()
			}
		}
		out.Apps = append(out.Apps, one)
	}
	if out.More {
		out.After = string(names[most-1])
	}
	return out
}

// NearApps implements [web.Router].
func (v webRouter) NearApps(app string) []string {
	seen := map[string]bool{}
	v.directory.eachApp(func(_ fleet.Region, one fleet.App, _ presence.Class) { seen[string(one)] = true })
	delete(seen, app)
	return spelling.Near(app, slices.Collect(maps.Keys(seen)), 5)
}
