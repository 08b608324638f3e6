package web

import (
	"context"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint/poolview"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/routeview"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

// pool returns the pool that the edge of a query makes of the machines that this router knows. An edge
// follows the nodes of its home itself, so it may know more than the router.
func (h *handler) pool(ctx context.Context, q poolview.Query, machines []endpoint.Machine, parts []coverage.Part) (poolview.Pool, error) {
	edge, err := h.edgeOf(ctx, q.Edge)
	if err != nil {
		return poolview.Pool{}, err
	}
	q.Place = endpoint.PlaceOf(edge.Report.GetPlace())
	q.Report = edge.Report
	q.ClosedPaths = edge.ClosedPaths
	list, err := h.ListRegions(ctx, &routerv1.ListRegionsRequest{})
	if err != nil {
		return poolview.Pool{}, err
	}
	for _, r := range list.GetRegions() {
		if q.Edge == routeview.NewEdge+r.GetRegion() {
			q.Place.Locality = r.GetLocality()
		}
		if r.GetHomeOnly() {
			q.HomeOnly = append(q.HomeOnly, r.GetRegion())
		}
	}
	pool := poolview.Of(q, machines)
	isOutdatedHome := func(p coverage.Part) bool { return string(p.Region) == q.Place.Home && !p.State.Covered() }
	if slices.ContainsFunc(parts, isOutdatedHome) {
		pool.Warnings = append(pool.Warnings, "the router's list of "+q.Place.Home+" may be outdated, so an edge there may have other machines or ports")
	}
	return pool, nil
}

// probes returns what the probes of the connected edges have found at some machines. It returns nil if
// all are confirmed, or if ctx ends before the state of the fleet is known.
func (h *handler) probes(ctx context.Context, machines []endpoint.Machine) *poolview.Probes {
	if !slices.ContainsFunc(machines, poolview.IsUnconfirmed) {
		return nil
	}
	snapshot, err := h.Snapshot(ctx, 0)
	if err != nil {
		return nil
	}
	var reports []*routerv1.EdgeReport
	for _, e := range snapshot.Fleet.Edges {
		if e.State == alarm.Alive {
			reports = append(reports, e.Report)
		}
	}
	return new(poolview.ProbesOf(reports, machines))
}

// edgeOf returns an edge that has reported its place to any router.
func (h *handler) edgeOf(ctx context.Context, edge string) (*overview.Edge, error) {
	if home, predicted := strings.CutPrefix(edge, routeview.NewEdge); predicted {
		place := &routerv1.Place{Home: home, OneHost: true} // its host is unknown, so no loopback address is ruled out
		return &overview.Edge{Report: &routerv1.EdgeReport{Place: place}}, nil
	}
	snapshot, err := h.Snapshot(ctx, 0)
	if err != nil {
		return nil, err
	}
	edges := snapshot.Fleet.Edges
	if len(edges) == 0 {
		return nil, status.Errorf(codes.FailedPrecondition, "the fleet has no edge %q, and no other edge", edge)
	}
	i := slices.IndexFunc(edges, func(e overview.Edge) bool { return e.Name == edge })
	if i < 0 {
		var names []string
		for _, e := range edges {
			names = append(names, e.Name)
		}
		return nil, status.Errorf(codes.FailedPrecondition, "the fleet has no edge %q, only %s", edge, alarm.Abbreviate(names))
	}
	if edges[i].Report.GetPlace() == nil {
		return nil, status.Errorf(codes.FailedPrecondition, "edge %s has not reported its home: start it, or ask the router that it is connected to", edge)
	}
	return &edges[i], nil
}
