package router

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/decision"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/routeview"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/routewire"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

const (
	maxAskedEdges = 50                      // for one answer about routes
	rosterWait    = 1500 * time.Millisecond // for a new snapshot, which a silent region delays; then the last one counts
)

// Routes implements [web.Router].
func (v webRouter) Routes(ctx context.Context, name string, q *routerv1.RouteQuery) (out routeview.Tables, err error) {
	if err := checkRouteQuery(q); err != nil {
		return out, err
	}
	edges, routers, err := v.edgesAndRouters(ctx)
	if err != nil {
		return out, err
	}
	var named *overview.Edge
	if name != "" {
		i := slices.IndexFunc(edges, func(e overview.Edge) bool { return e.Name == name })
		if i < 0 {
			return out, status.Errorf(codes.FailedPrecondition, "the fleet has no edge %.80q: 'firebreak status' lists its edges", name)
		}
		named = new(edges[i])
		edges = edges[i : i+1]
	}
	edges = slices.DeleteFunc(edges, func(e overview.Edge) bool { return !v.mayKeepRoutes(e) })
	out.Predicted = len(edges) == 0
	out.Unasked = max(0, len(edges)-maxAskedEdges)
	if out.Predicted {
		out.Edges, err = v.predictRoutes(ctx, named, q)
	} else {
		out.Edges = v.askEdges(ctx, spreadOverHomes(edges)[:len(edges)-out.Unasked], routers, q)
	}
	slices.SortFunc(out.Edges, func(a, b routeview.Edge) int { return overview.CompareNames(a.Name, b.Name) })
	out.Complete = !slices.ContainsFunc(out.Edges, func(e routeview.Edge) bool { return e.Error != "" })
	out.Decisions = slices.DeleteFunc(decision.Unexpired(v.decisions.all(), time.Now()), func(d route.Decision) bool {
		return q.GetHost() != "" && d.Host != q.GetHost() || q.GetApp() != "" && d.App != q.GetApp()
	})
	return out, err
}

// edgesAndRouters returns the edges of the fleet sorted by name, and the addresses of the routers by name.
func (v webRouter) edgesAndRouters(ctx context.Context) (edges []overview.Edge, routers map[string]string, err error) {
	last := v.last()
	if last != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, rosterWait)
		defer cancel()
	}
	snapshot, err := v.Snapshot(ctx, 0)
	if snapshot = cmp.Or(snapshot, last); snapshot == nil {
		return nil, nil, err
	}
	for _, r := range v.reports.list() { // these are newer than the snapshot
		if r.GetKeepsRoutes() {
			edges = append(edges, overview.Edge{Name: r.GetName(), Home: r.GetPlace().GetHome(), State: alarm.Alive, Router: string(v.cfg.Node), Report: r})
		}
	}
	edges = append(edges, snapshot.Fleet.Edges...)
	slices.SortStableFunc(edges, func(a, b overview.Edge) int { return cmp.Compare(a.Name, b.Name) })
	routers = map[string]string{}
	for _, n := range snapshot.Fleet.Nodes {
		if n.Role == alarm.RoleRouter {
			routers[n.Name] = n.GRPC
		}
	}
	return slices.CompactFunc(edges, func(a, b overview.Edge) bool { return a.Name == b.Name }), routers, nil
}

// mayKeepRoutes reports whether an edge keeps routes, or whether that is unknown.
func (s *service) mayKeepRoutes(e overview.Edge) bool {
	if e.Report == nil {
		return e.State != overview.Joining && e.State != overview.Unstarted
	}
	behindOlderRouter := e.Report.GetPlace() == nil && e.Version != "" && e.Version == s.cfg.Version
	return e.Report.GetKeepsRoutes() || behindOlderRouter
}

// spreadOverHomes sorts edges so that each home has its first edge before any has its second.
func spreadOverHomes(edges []overview.Edge) []overview.Edge {
	count := map[[2]string]int{}
	turn := map[string]int{}
	for _, e := range edges {
		group := [2]string{e.Home, e.State}
		turn[e.Name] = count[group]
		count[group]++
	}
	slices.SortStableFunc(edges, func(a, b overview.Edge) int { return turn[a.Name] - turn[b.Name] })
	return edges
}

// askEdges asks edges for their routes, in parallel.
func (s *service) askEdges(ctx context.Context, edges []overview.Edge, routers map[string]string, q *routerv1.RouteQuery) []routeview.Edge {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	peers := map[string]routerv1.RouterServiceClient{}
	for name, address := range routers {
		if name == string(s.cfg.Node) || address == "" || !slices.ContainsFunc(edges, func(e overview.Edge) bool { return e.Router == name }) {
			continue
		}
		if conn, err := rpc.DialVia(s.cfg.Network, address, s.cfg.Identity, identity.HasRole(s.cfg.Fleet, identity.Router)); err == nil {
			defer conn.Close()
			peers[name] = routerv1.NewRouterServiceClient(conn)
		}
	}
	out := make([]routeview.Edge, len(edges))
	var all sync.WaitGroup
	for i, e := range edges {
		all.Go(func() {
			resp, err := s.askEdge(ctx, e, peers[e.Router], q)
			if err != nil {
				out[i] = routeview.Edge{Name: e.Name, Home: e.Home, Error: printable.Clip(status.Convert(err).Message(), maxFailureBytes)}
			} else {
				out[i] = edgeWithTable(e.Name, resp.GetTable())
			}
		})
	}
	all.Wait()
	return out
}

// askEdge asks an edge through its router. peer is nil for this router, and for an unknown one.
func (s *service) askEdge(ctx context.Context, e overview.Edge, peer routerv1.RouterServiceClient, q *routerv1.RouteQuery) (*routerv1.GetRoutesResponse, error) {
	req := &routerv1.GetRoutesRequest{Edge: e.Name, Query: q}
	switch {
	case e.State != alarm.Alive:
		return nil, errors.New("it is not connected to a router")
	case peer == nil:
		return s.GetRoutes(ctx, req)
	}
	resp, err := peer.GetRoutes(ctx, req)
	switch status.Code(err) {
	case codes.OK:
		return resp, nil
	case codes.Unimplemented, codes.PermissionDenied:
		return nil, fmt.Errorf("its router %s runs a release without routes: upgrade it", e.Router)
	case codes.DeadlineExceeded:
		return nil, fmt.Errorf("it did not answer in time through router %s", e.Router)
	}
	return nil, fmt.Errorf("through router %s: %s", e.Router, status.Convert(err).Message())
}

// edgeWithTable checks the answer of an edge.
func edgeWithTable(name string, m *routerv1.RouteTable) routeview.Edge {
	table, err := routewire.Decode(m)
	if err != nil {
		return routeview.Edge{Name: name, Error: "its answer is invalid: " + printable.Clip(err.Error(), maxFailureBytes)}
	}
	out := routeview.Edge{Name: name, Home: m.GetHome(), Domains: m.GetDomains(), Table: table}
	switch {
	case m.GetTruncated():
		out.Error = "it has too many routes for one answer: ask for those of one app or URL"
	case m.GetStarting():
		out.Error = "it is starting, and has not heard from every region"
	}
	return out
}
