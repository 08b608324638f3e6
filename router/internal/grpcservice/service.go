// Package grpcservice presents the router's parts as one API. Service is the gRPC service, and passes
// each call to the part that answers it. Service.Web adds what only the HTTP API and the page ask
// for, such as one machine, one node or a page of apps.
package grpcservice

import (
	"context"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/internal/acmeedges"
	"github.com/firebreak-dev/firebreak/router/internal/applookup"
	"github.com/firebreak-dev/firebreak/router/internal/canarykeeper"
	"github.com/firebreak-dev/firebreak/router/internal/clientwatch"
	"github.com/firebreak-dev/firebreak/router/internal/directorycopy"
	"github.com/firebreak-dev/firebreak/router/internal/fleetstatus"
	"github.com/firebreak-dev/firebreak/router/internal/ownstatus"
	"github.com/firebreak-dev/firebreak/router/internal/regionclient"
	"github.com/firebreak-dev/firebreak/router/internal/routetable"
	"github.com/firebreak-dev/firebreak/router/internal/sqlquery"
	"github.com/firebreak-dev/firebreak/router/monitor/history"
)

// Config has the parts that answer the calls. All are required.
type Config struct {
	Directory *directorycopy.Copy
	Regions   *regionclient.Pool
	Apps      *applookup.Finder
	Queries   *sqlquery.Executor
	Clients   *clientwatch.Server
	Canaries  *canarykeeper.Keeper
	Routes    *routetable.Reader
	Monitor   *fleetstatus.Monitor
	Status    *ownstatus.Describer
	Changes   *history.Log
}

// Service implements the router's gRPC API. Safe for concurrent use.
type Service struct {
	routerv1.UnimplementedRouterServiceServer

	cfg       Config
	acmeEdges acmeedges.Table
}

// NewService returns a Service.
func NewService(cfg Config) *Service { return &Service{cfg: cfg} }

// Query runs one SELECT in each region that can contribute, or once over their merged tables, and
// streams the rows.
func (s *Service) Query(req *routerv1.QueryRequest, stream routerv1.RouterService_QueryServer) error {
	return s.cfg.Queries.Query(stream.Context(), req, stream.Send)
}

// Watch streams the machines of the client's apps in all regions.
func (s *Service) Watch(stream routerv1.RouterService_WatchServer) error {
	return s.cfg.Clients.Watch(stream)
}

// ListAppHealth sends the counts of every app.
func (s *Service) ListAppHealth(req *routerv1.ListAppHealthRequest, stream routerv1.RouterService_ListAppHealthServer) error {
	return s.cfg.Apps.ListAppHealth(req, stream)
}

// GetRoutes asks an edge that follows this router for its routes.
func (s *Service) GetRoutes(ctx context.Context, req *routerv1.GetRoutesRequest) (*routerv1.GetRoutesResponse, error) {
	return s.cfg.Clients.GetRoutes(ctx, req)
}

// ExchangeAcmeEdges notes the calling edge, and lists the others that get certificates by ACME.
func (s *Service) ExchangeAcmeEdges(ctx context.Context, req *routerv1.ExchangeAcmeEdgesRequest) (*routerv1.ExchangeAcmeEdgesResponse, error) {
	return s.acmeEdges.Exchange(ctx, req, s.cfg.Clients.Reports())
}

// ListCanaries lists the proxies that answer, and the holds.
func (s *Service) ListCanaries(ctx context.Context, req *routerv1.ListCanariesRequest) (*routerv1.ListCanariesResponse, error) {
	return s.cfg.Canaries.ListCanaries(ctx, req)
}

// ReleaseHold sends a held row to all proxies.
func (s *Service) ReleaseHold(ctx context.Context, req *routerv1.ReleaseHoldRequest) (*routerv1.ReleaseHoldResponse, error) {
	return s.cfg.Canaries.ReleaseHold(ctx, req)
}

// DenyHold keeps a held row in its region.
func (s *Service) DenyHold(ctx context.Context, req *routerv1.DenyHoldRequest) (*routerv1.DenyHoldResponse, error) {
	return s.cfg.Canaries.DenyHold(ctx, req)
}

// Forget takes an edge, a router or a global node out of the roster.
func (s *Service) Forget(ctx context.Context, req *routerv1.ForgetRequest) (*routerv1.ForgetResponse, error) {
	return s.cfg.Monitor.Forget(ctx, req)
}

// ReportStop records that the calling node has stopped on purpose.
func (s *Service) ReportStop(ctx context.Context, req *routerv1.ReportStopRequest) (*routerv1.ReportStopResponse, error) {
	return s.cfg.Monitor.ReportStop(ctx, req)
}

// ListRegions returns the regions of the directory.
func (s *Service) ListRegions(context.Context, *routerv1.ListRegionsRequest) (*routerv1.ListRegionsResponse, error) {
	if len(s.cfg.Directory.Names()) == 0 {
		return nil, directorycopy.ErrNoRegion
	}
	return &routerv1.ListRegionsResponse{Regions: s.cfg.Directory.RegionInfos()}, nil
}

// Status describes this router. Other routers also get its roster.
func (s *Service) Status(ctx context.Context, _ *routerv1.StatusRequest) (*routerv1.StatusResponse, error) {
	resp := s.cfg.Status.Status()
	resp.EdgeReports = shortened(resp.GetEdgeReports())
	if caller, _ := rpc.PeerID(ctx); caller.Role == identity.Router {
		resp.Roster = s.cfg.Monitor.SharedRoster()
	}
	return resp, nil
}

// ListNamesakes returns the edges that have the caller's name and host key.
func (s *Service) ListNamesakes(ctx context.Context, _ *routerv1.ListNamesakesRequest) (*routerv1.ListNamesakesResponse, error) {
	return s.cfg.Clients.ListNamesakes(ctx), nil
}

// Fleet describes every process of the fleet and lists the alarms.
func (s *Service) Fleet(ctx context.Context, req *routerv1.FleetRequest) (*routerv1.FleetResponse, error) {
	if home := req.GetEdgesOf(); home != "" {
		return s.cfg.Monitor.EdgesOf(home)
	}
	p, err := s.cfg.Monitor.FullSnapshot(ctx)
	if err != nil {
		return nil, err
	}
	resp := p.Fleet.Proto(req)
	for _, one := range resp.GetProcesses() {
		if router := one.GetRouterStatus(); router != nil {
			router.EdgeReports = shortened(router.GetEdgeReports())
		}
	}
	return resp, nil
}
