// Package routetable tells operators which routes the edges have. Each edge decides its own table, so
// a Reader asks the edges, through the routers that they follow. If no edge keeps routes, it predicts
// a table from the labels of the regions' machines.
//
// The package also keeps the operators' decisions about routes. They come from the global nodes, go
// to the edges, and are saved in a file for the next start.
package routetable

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/decision"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/routeview"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/routewire"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/internal/directorycopy"
	"github.com/firebreak-dev/firebreak/router/internal/fleetstatus"
	"github.com/firebreak-dev/firebreak/router/internal/regionclient"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

const (
	maxAskedEdges   = 50                      // for one answer about routes
	rosterWait      = 1500 * time.Millisecond // for a new snapshot, which a silent region delays; then the last one counts
	maxFailureBytes = 256                     // of the reason why an edge has no table
	maxTextBytes    = 1 << 10                 // of a query's path, and of an answer's settings
)

// AskTimeout limits the wait for the routes of edges, and for the claims of regions.
const AskTimeout = 3 * time.Second

// Config configures a Reader. All fields are required.
type Config struct {
	Fleet     string
	Node      fleet.Worker    // name of this router
	Network   network.Network // for asking other routers
	Identity  *identity.Source
	Directory *directorycopy.Copy
	Decisions *Decisions
	Monitor   *fleetstatus.Monitor // its snapshots list the edges and routers

	// EdgeReports returns the reports of the edges that follow this router.
	EdgeReports func() []*routerv1.EdgeReport

	// GetRoutes asks one of those edges for its routes.
	GetRoutes func(context.Context, *routerv1.GetRoutesRequest) (*routerv1.GetRoutesResponse, error)

	// Query runs a SELECT in the regions, and calls send with each message of the answer.
	Query func(ctx context.Context, req *routerv1.QueryRequest, send func(*routerv1.QueryResponse) error) error
}

// Reader collects the route tables of the fleet's edges. Safe for concurrent use.
type Reader struct{ cfg Config }

// NewReader returns a Reader.
func NewReader(cfg Config) *Reader { return &Reader{cfg: cfg} }

// CheckQuery refuses a query that could end the watch on which it is sent.
func CheckQuery(q *routerv1.RouteQuery) error {
	if len(q.GetHost()) > route.MaxHost || strings.ContainsFunc(q.GetHost(), func(r rune) bool { return r > '~' }) {
		return status.Errorf(codes.InvalidArgument, "host %.80q: want a name of at most %d ASCII characters", q.GetHost(), route.MaxHost)
	}
	if len(q.GetPath()) > maxTextBytes {
		return status.Errorf(codes.InvalidArgument, "path %.80q: want at most %d bytes", q.GetPath(), maxTextBytes)
	}
	if err := fleet.App(q.GetApp()).Check(); err != nil && q.GetApp() != "" {
		return status.Error(codes.InvalidArgument, err.Error())
	}
	return nil
}

// Routes asks one edge for its routes, or all edges if the name is empty.
func (r *Reader) Routes(ctx context.Context, name string, q *routerv1.RouteQuery) (out routeview.Tables, err error) {
	if err := CheckQuery(q); err != nil {
		return out, err
	}
	edges, routers, err := r.edgesAndRouters(ctx)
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
	edges = slices.DeleteFunc(edges, func(e overview.Edge) bool { return !mayKeepRoutes(e) })
	out.Predicted = len(edges) == 0
	out.Unasked = max(0, len(edges)-maxAskedEdges)
	if out.Predicted {
		out.Edges, err = r.predictRoutes(ctx, named, q)
	} else {
		out.Edges = r.askEdges(ctx, spreadOverHomes(edges)[:len(edges)-out.Unasked], routers, q)
	}
	slices.SortFunc(out.Edges, func(a, b routeview.Edge) int { return overview.CompareNames(a.Name, b.Name) })
	out.Complete = !slices.ContainsFunc(out.Edges, func(e routeview.Edge) bool { return e.Error != "" })
	out.Decisions = slices.DeleteFunc(decision.Unexpired(r.cfg.Decisions.all(), time.Now()), func(d route.Decision) bool {
		return q.GetHost() != "" && d.Host != q.GetHost() || q.GetApp() != "" && d.App != q.GetApp()
	})
	return out, err
}

// edgesAndRouters returns the edges of the fleet sorted by name, and the addresses of the routers by name.
func (r *Reader) edgesAndRouters(ctx context.Context) (edges []overview.Edge, routers map[string]string, err error) {
	last := r.cfg.Monitor.Last()
	if last != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, rosterWait)
		defer cancel()
	}
	snapshot, err := r.cfg.Monitor.Snapshot(ctx, 0)
	if snapshot = cmp.Or(snapshot, last); snapshot == nil {
		return nil, nil, err
	}
	for _, report := range r.cfg.EdgeReports() { // these are newer than the snapshot
		if report.GetKeepsRoutes() {
			edges = append(edges, overview.Edge{Name: report.GetName(), Home: report.GetPlace().GetHome(), State: alarm.Alive, Router: string(r.cfg.Node), Report: report})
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
func mayKeepRoutes(e overview.Edge) bool {
	if e.Report == nil {
		return e.State != overview.Joining && e.State != overview.Unstarted
	}
	return e.Report.GetKeepsRoutes()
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
func (r *Reader) askEdges(ctx context.Context, edges []overview.Edge, routers map[string]string, q *routerv1.RouteQuery) []routeview.Edge {
	ctx, cancel := context.WithTimeout(ctx, AskTimeout)
	defer cancel()
	peers := map[string]routerv1.RouterServiceClient{}
	for name, address := range routers {
		if name == string(r.cfg.Node) || address == "" || !slices.ContainsFunc(edges, func(e overview.Edge) bool { return e.Router == name }) {
			continue
		}
		if conn, err := rpc.DialVia(r.cfg.Network, address, r.cfg.Identity, identity.HasRole(r.cfg.Fleet, identity.Router)); err == nil {
			defer conn.Close()
			peers[name] = routerv1.NewRouterServiceClient(conn)
		}
	}
	return regionclient.AskAll(edges, func(e overview.Edge) routeview.Edge {
		resp, err := r.askEdge(ctx, e, peers[e.Router], q)
		if err != nil {
			return routeview.Edge{Name: e.Name, Home: e.Home, Error: printable.Clip(status.Convert(err).Message(), maxFailureBytes)}
		}
		return edgeWithTable(e.Name, resp.GetTable())
	})
}

// askEdge asks an edge through its router. peer is nil for this router, and for an unknown one.
func (r *Reader) askEdge(ctx context.Context, e overview.Edge, peer routerv1.RouterServiceClient, q *routerv1.RouteQuery) (*routerv1.GetRoutesResponse, error) {
	req := &routerv1.GetRoutesRequest{Edge: e.Name, Query: q}
	switch {
	case e.State != alarm.Alive:
		return nil, errors.New("it is not connected to a router")
	case peer == nil:
		return r.cfg.GetRoutes(ctx, req)
	}
	resp, err := peer.GetRoutes(ctx, req)
	switch status.Code(err) {
	case codes.OK:
		return resp, nil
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
	out.Settings = printable.Clip(m.GetSettings(), maxTextBytes)
	out.Closed = m.GetClosed()
	switch {
	case m.GetTruncated():
		out.Error = "it has too many routes for one answer: ask for those of one app or URL"
	case m.GetStarting():
		out.Error = "it is starting, and has not heard from every region"
	}
	return out
}
