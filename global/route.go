package global

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"sync"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/global/issuer"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/decision"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
)

// kindRouteDecision is a kind of row in the issuer's table, like kindHomeOnly. Its data is a
// RouteDecision, and its key a hash of that. So a row never changes, and a node that deletes an old
// decision cannot delete a new one of another node.
const kindRouteDecision = "route-decision"

// routeDecisions has the stored decisions about routes. Safe for concurrent use.
type routeDecisions struct {
	writing chan struct{} // of size 1: it is full while an operator's call writes

	mu      sync.Mutex                // guards the fields below
	rows    map[string]route.Decision // by key
	message *globalv1.RouteDecisions  // of the latest rows; nil until it is needed
}

func newRouteDecisions() *routeDecisions {
	return &routeDecisions{writing: make(chan struct{}, 1), rows: map[string]route.Decision{}}
}

func (r *routeDecisions) stored() map[string]route.Decision {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.rows)
}

// latest returns the same message until a row changes, and nil if there is no row.
func (r *routeDecisions) latest() *globalv1.RouteDecisions {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.message == nil && len(r.rows) > 0 {
		r.message = decision.Encode(decision.Latest(slices.Collect(maps.Values(r.rows))))
	}
	return r.message
}

func (r *routeDecisions) apply(row issuer.Row) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.message = nil
	if row.Deleted {
		delete(r.rows, row.Key)
		return nil
	}
	var m globalv1.RouteDecision
	if err := proto.Unmarshal(row.Data, &m); err != nil {
		return err
	}
	d, err := decision.Parse(&m)
	if err == nil {
		r.rows[row.Key] = d
	}
	return err
}

// applyDecision applies a stored or deleted row of that kind, and wakes the routers' watches.
func (s *shards) applyDecision(row issuer.Row) error {
	if err := s.decisions.apply(row); err != nil {
		return fmt.Errorf("decision about a route: %w", err)
	}
	s.changed.sendAll()
	return nil
}

// DecideRoute implements globalv1.OperatorServiceServer. It returns once this node has stored the decision.
func (s *operatorService) DecideRoute(ctx context.Context, in *globalv1.DecideRouteRequest) (*globalv1.DecideRouteResponse, error) {
	d, err := decision.Parse(&globalv1.RouteDecision{Route: in.GetRoute(), App: in.GetApp(), Home: in.GetHome()})
	if err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	if err := s.checkServing(); err != nil {
		return nil, err
	}
	if d.Home != "" && s.shards.get(fleet.Region(d.Home)) == nil {
		return nil, status.Errorf(codes.NotFound, "region %q is not in the list of regions: see 'firebreak region list'", d.Home)
	}
	select {
	case s.shards.decisions.writing <- struct{}{}:
		defer func() { <-s.shards.decisions.writing }()
	case <-ctx.Done():
		return nil, status.FromContextError(ctx.Err()).Err()
	}
	stored := s.shards.decisions.stored()
	next, d, err := decision.Add(decision.Latest(slices.Collect(maps.Values(stored))), d, s.now().Time())
	if err != nil {
		return nil, status.Error(codes.FailedPrecondition, err.Error())
	}
	if err := putIssuerRows(ctx, s.shards.issuer, decisionRows(d, stored, next)); err != nil {
		return nil, status.Errorf(codes.Unavailable, "write the decision: %v", err)
	}
	return &globalv1.DecideRouteResponse{Decision: decision.Proto(d)}, nil
}

// decisionRows returns the rows that add a decision, and delete the stored ones that next lacks.
func decisionRows(d route.Decision, stored map[string]route.Decision, next []route.Decision) []issuer.Row {
	data, _ := proto.Marshal(decision.Proto(d)) // cannot fail: its texts are checked
	rows := []issuer.Row{{Kind: kindRouteDecision, Key: fmt.Sprintf("%.16x", sha256.Sum256(data)), Data: data}}
	kept := map[route.Decision]bool{}
	for _, one := range next {
		kept[one] = true
	}
	for key, old := range stored {
		if !kept[old] {
			rows = append(rows, issuer.Row{Kind: kindRouteDecision, Key: key, Deleted: true})
		}
	}
	return rows
}

// sendDecisions sends the decisions about routes if they have changed.
func (w *watch) sendDecisions() error {
	latest := w.service.shards.decisions.latest()
	if latest == nil || latest == w.decisions {
		return nil
	}
	w.decisions = latest
	return w.stream.Send(&globalv1.WatchResponse{Part: &globalv1.WatchResponse_RouteDecisions{RouteDecisions: latest}})
}
