package web

import (
	"context"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint/poolview"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/routeview"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

// pool returns the pool that the edge of a query makes of the machines that this router knows.
func (h *handler) pool(ctx context.Context, q poolview.Query, machines []endpoint.Machine) (poolview.Pool, error) {
	place, err := h.placeOf(ctx, q.Edge)
	if err != nil {
		return poolview.Pool{}, err
	}
	q.Place = endpoint.PlaceOf(place)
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
	return poolview.Of(q, machines), nil
}

// placeOf returns the place that an edge has reported to any router.
func (h *handler) placeOf(ctx context.Context, edge string) (*routerv1.Place, error) {
	if home, predicted := strings.CutPrefix(edge, routeview.NewEdge); predicted {
		return &routerv1.Place{Home: home, OneHost: true}, nil // its host is unknown, so no loopback address is ruled out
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
		return nil, status.Errorf(codes.FailedPrecondition, "edge %s has not reported its home: start it, or upgrade it and its router", edge)
	}
	return edges[i].Report.GetPlace(), nil
}
