package grpcservice

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/apphistory"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/applist"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/routeview"
	"github.com/firebreak-dev/firebreak/internal/host/spelling"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/internal/applookup/appstate"
	"github.com/firebreak-dev/firebreak/router/internal/directorycopy"
	"github.com/firebreak-dev/firebreak/router/internal/regionclient"
	"github.com/firebreak-dev/firebreak/router/monitor/history"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
	"github.com/firebreak-dev/firebreak/router/watch"
	"github.com/firebreak-dev/firebreak/router/web"
)

// Web returns the service as the HTTP API and the page need it.
func (s *Service) Web() web.Router { return webRouter{s} }

// webRouter implements [web.Router].
type webRouter struct{ *Service }

// Snapshot implements [web.Router].
func (v webRouter) Snapshot(ctx context.Context, after uint64) (*overview.Snapshot, error) {
	return v.cfg.Monitor.Snapshot(ctx, after)
}

// Lookup implements [web.Router]. HTTP has no limit on the size of an answer.
func (v webRouter) Lookup(ctx context.Context, req *routerv1.LookupRequest) (*routerv1.LookupResponse, error) {
	return v.lookup(ctx, req)
}

// CheckApp implements [web.Router].
func (v webRouter) CheckApp(app fleet.App) error { return v.cfg.Apps.Check(app) }

// Collect implements [web.Router].
func (v webRouter) Collect(ctx context.Context, app fleet.App, newest bool) (*routerv1.LookupResponse, *appstate.State, error) {
	return v.cfg.Apps.Collect(ctx, v, app, &routerv1.WatchHello{Client: "http", Newest: newest})
}

// AppHealth implements [web.Router].
func (v webRouter) AppHealth(ctx context.Context) *applist.List {
	failing := map[string]bool{}
	if last := v.cfg.Monitor.Last(); last != nil {
		for _, w := range last.Fleet.Warnings {
			if w.Cause == alarm.RequestsFail {
				failing[w.Args["app"]] = true
			}
		}
	}
	return v.cfg.Apps.AppHealth(ctx).WithFailing(failing)
}

// AppHistory implements [web.Router].
func (v webRouter) AppHistory(ctx context.Context, app fleet.App, asked apphistory.Interval) (history.AppHistory, error) {
	return v.cfg.Apps.AppHistory(ctx, app, asked)
}

// Routes implements [web.Router].
func (v webRouter) Routes(ctx context.Context, edge string, q *routerv1.RouteQuery) (routeview.Tables, error) {
	return v.cfg.Routes.Routes(ctx, edge, q)
}

// History implements [web.Router].
func (v webRouter) History() *history.Log { return v.cfg.Changes }

// maxListed limits the machines of one worker in a list.
const maxListed = 10_000

// claimsTimeout limits the wait for the regions' machines.
const claimsTimeout = 3 * time.Second

// Machine implements [web.Router]. It asks every region.
func (v webRouter) Machine(ctx context.Context, id string) (web.Claims, error) {
	out, err := v.machineClaims(ctx, v.cfg.Directory.Counted(), func(ctx context.Context, api regionv1.RegionServiceClient) ([]*regionv1.Machine, error) {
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
		return web.Claims{}, directorycopy.ErrNoRegion
	}
	ctx, cancel := context.WithTimeout(ctx, claimsTimeout)
	defer cancel()
	more := func(ctx context.Context, api regionv1.RegionServiceClient) (any, error) { return ask(ctx, api) }
	answers := regionclient.AskAll(regions, func(name fleet.Region) regionclient.Answer {
		return v.cfg.Regions.Client(name).AskStatus(ctx, &regionv1.StatusRequest{}, more)
	})
	var out web.Claims
	for i, a := range answers {
		out.Coverage = append(out.Coverage, a.Part)
		found, _ := a.Message.([]*regionv1.Machine)
		for _, m := range found {
			out.Found = append(out.Found, web.Claim{Region: string(regions[i]), Machine: m})
		}
	}
	_, ever := v.cfg.Directory.Age()
	out.Complete = coverage.Complete(out.Coverage, ever)
	return out, nil
}

// checkRegion returns an error if there is no such region. The error suggests similar
// names.
func (s *Service) checkRegion(region string) error {
	var names []string
	for _, n := range s.cfg.Directory.Names() {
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
	a := v.cfg.Regions.Client(fleet.Region(region)).AskStatus(ctx, &regionv1.StatusRequest{Node: name}, nil)
	if s, ok := a.Message.(*regionv1.StatusResponse); ok {
		return s, nil
	}
	if a.Code == codes.OK {
		a.Code = codes.Unavailable
	}
	return nil, status.Error(a.Code, a.Part.Detail)
}

// Apps implements [web.Router].
func (v webRouter) Apps(text, after string, most int, lost bool) web.Apps {
	_, ever := v.cfg.Directory.Age()
	current := ever >= 0 && ever <= coverage.MaxAge // without a current list of regions none is covered, though all may answer
	out, covered := web.Apps{Apps: []web.App{}}, map[fleet.Region]bool{}
	for _, name := range v.cfg.Directory.Names() {
		if st, ok := v.cfg.Directory.AppStatus(name, ""); ok {
			out.Coverage, covered[name] = append(out.Coverage, st.Part), st.Part.State.Covered() || !current
		}
	}
	out.Complete = coverage.Complete(out.Coverage, ever)
	var lostApps map[fleet.App]bool
	if lost {
		lostApps = v.cfg.Directory.AppsOnlyIn(func(region fleet.Region) bool { return !covered[region] })
	}
	names := v.cfg.Directory.FirstApps(most+1, func(app fleet.App) bool {
		return (!lost || lostApps[app]) && strings.Contains(string(app), text) && (after == "" || overview.CompareNames(string(app), after) > 0)
	})
	out.More = len(names) > most
	for _, app := range names[:min(len(names), most)] {
		one := web.App{Name: string(app), AtLeast: map[string]int{}}
		for _, st := range v.cfg.Directory.AppStatuses(app) {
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
	v.cfg.Directory.EachApp(func(_ fleet.Region, one fleet.App, _ appreport.Class) { seen[string(one)] = true })
	delete(seen, app)
	return spelling.Near(app, slices.Collect(maps.Keys(seen)), 5)
}
