package clientwatch

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/internal/routetable"
)

// routeWatch is the part of a client's watch that concerns routes.
type routeWatch struct {
	questions chan routeQuestion // constant; nil if the client keeps no routes

	// Owned by clientWatch.run.
	waiting   chan<- *routerv1.RouteTable // for the answer to the query that was sent; nil if there is none
	decisions *globalv1.RouteDecisions    // as last sent
}

type routeQuestion struct {
	query  *routerv1.RouteQuery
	answer chan *routerv1.RouteTable // of size 1, because the caller may have left
}

func newRouteWatch(hello *routerv1.WatchHello) routeWatch {
	if !hello.GetKeepsRoutes() {
		return routeWatch{}
	}
	return routeWatch{questions: make(chan routeQuestion)}
}

// nextQuestion returns nil while the client owes an answer, so that it gets one query at a time.
func (r *routeWatch) nextQuestion() <-chan routeQuestion {
	if r.waiting != nil {
		return nil
	}
	return r.questions
}

func (r *routeWatch) answered(table *routerv1.RouteTable) {
	if r.waiting != nil {
		r.waiting <- table
		r.waiting = nil
	}
}

// askRoutes sends a query behind the latest decisions, so that the answer shows their effect.
func (w *clientWatch) askRoutes(q routeQuestion) error {
	if err := w.sendDecisions(); err != nil {
		return err
	}
	w.routes.waiting = q.answer
	return w.stream.Send(&routerv1.WatchResponse{Event: &routerv1.WatchResponse_RouteQuery{RouteQuery: q.query}})
}

// sendDecisions sends the decisions about routes if the client wants them and they have changed.
func (w *clientWatch) sendDecisions() error {
	latest := w.server.cfg.Decisions.Latest()
	if w.routes.questions == nil || latest == w.routes.decisions {
		return nil
	}
	w.routes.decisions = latest
	return w.stream.Send(&routerv1.WatchResponse{Event: &routerv1.WatchResponse_RouteDecisions{RouteDecisions: latest}})
}

// keeperOf returns a connection of an edge that keeps routes, or nil.
func (e *edgeReports) keeperOf(name string) *clientWatch {
	e.mu.Lock()
	defer e.mu.Unlock()
	for w, r := range e.reports {
		if r.GetName() == name && r.GetKeepsRoutes() {
			return w
		}
	}
	return nil
}

// GetRoutes asks an edge that follows this router for its routes.
func (s *Server) GetRoutes(ctx context.Context, req *routerv1.GetRoutesRequest) (*routerv1.GetRoutesResponse, error) {
	query := &routerv1.RouteQuery{Host: req.GetQuery().GetHost(), App: req.GetQuery().GetApp(), Path: req.GetQuery().GetPath()} // without unknown fields
	if err := routetable.CheckQuery(query); err != nil {
		return nil, err
	}
	gone := status.Errorf(codes.Unavailable, "it is not connected to router %s, or keeps no routes", s.cfg.Node)
	w := s.reports.keeperOf(req.GetEdge())
	if w == nil {
		return nil, gone
	}
	ctx, cancel := context.WithTimeout(ctx, routetable.AskTimeout)
	defer cancel()
	q := routeQuestion{query, make(chan *routerv1.RouteTable, 1)}
	for questions := w.routes.questions; ; questions = nil {
		select {
		case questions <- q:
		case table := <-q.answer:
			return &routerv1.GetRoutesResponse{Table: table}, nil
		case <-w.stream.Context().Done():
			return nil, gone
		case <-ctx.Done():
			return nil, status.Error(codes.DeadlineExceeded, "it did not answer in time")
		}
	}
}
