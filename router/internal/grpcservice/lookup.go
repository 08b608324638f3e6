package grpcservice

import (
	"context"
	"time"
	"unicode/utf8"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/home"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/internal/directorycopy"
	"github.com/firebreak-dev/firebreak/router/plan"
)

const (
	maxAnswer   = 4 << 20 // what a gRPC client accepts by default
	maxFailover = 256
	maxNetworks = 128
	maxSelector = 255 // bytes of a service or a tag

	// poolTime is the longest wait for the regions' machines. The pool is then incomplete.
	poolTime = 4 * time.Second
)

// Lookup returns the regions that run an app, and the pool of a proxy if the request has a home.
func (s *Service) Lookup(ctx context.Context, req *routerv1.LookupRequest) (*routerv1.LookupResponse, error) {
	resp, err := s.lookup(ctx, req)
	if err != nil {
		return nil, err
	}
	return resp, checkSize(resp)
}

func checkSize(resp *routerv1.LookupResponse) error {
	if size := proto.Size(resp); size > maxAnswer {
		return status.Errorf(codes.ResourceExhausted, "the pool of %s takes %d bytes, and an answer is limited to 4 MiB: "+
			"follow it with an edge's PoolService, or get it from the router's /api/v1/where", resp.GetPool().GetName(), size)
	}
	return nil
}

func (s *Service) lookup(ctx context.Context, req *routerv1.LookupRequest) (*routerv1.LookupResponse, error) {
	if err := s.checkProxy(req); err != nil {
		return nil, err
	}
	if req.GetHome() == "" {
		return s.cfg.Apps.Lookup(ctx, req)
	}
	limit := poolTime
	if at, ok := ctx.Deadline(); ok {
		limit = min(limit, plan.SoftDeadline(time.Until(at)))
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	hello := &routerv1.WatchHello{Client: "lookup", Home: req.GetHome(), Failover: req.GetFailover()}
	resp, state, err := s.cfg.Apps.Collect(ctx, s, fleet.App(req.GetApp()), hello)
	if err != nil {
		return nil, err
	}
	resp.Pool = state.Pool(req, s.cfg.Directory.RegionInfos())
	return resp, nil
}

// checkProxy checks the fields that describe the proxy. Like an edge, it accepts unknown regions in the
// failover list, so that the removal of a region breaks no client.
func (s *Service) checkProxy(req *routerv1.LookupRequest) error {
	if req.GetHome() == "" {
		if req.GetFailover() != nil || req.GetService() != "" || req.GetTag() != "" || req.GetOneHost() || len(req.GetPrivateNetworks()) > 0 {
			return status.Error(codes.InvalidArgument, "failover, service, tag, one_host and private_networks describe a proxy: set its home too")
		}
		return nil
	}
	if err := home.Check(req.GetHome()); err != nil {
		return status.Errorf(codes.InvalidArgument, "home: %v", err)
	}
	failover := req.GetFailover().GetRegions()
	if len(failover) > maxFailover {
		return status.Errorf(codes.InvalidArgument, "failover has %d regions, over the limit of %d", len(failover), maxFailover)
	}
	if err := home.CheckFailover(req.GetHome(), failover); err != nil {
		return status.Errorf(codes.InvalidArgument, "failover: %v", err)
	}
	if n := len(req.GetPrivateNetworks()); n > maxNetworks {
		return status.Errorf(codes.InvalidArgument, "private_networks has %d ranges, over the limit of %d", n, maxNetworks)
	}
	if _, err := endpoint.ParseNetworks(req.GetPrivateNetworks()); err != nil {
		return status.Errorf(codes.InvalidArgument, "private_networks: %v", err)
	}
	for _, text := range []string{req.GetService(), req.GetTag()} {
		if len(text) > maxSelector || !utf8.ValidString(text) {
			return status.Errorf(codes.InvalidArgument, "a service or a tag must be UTF-8 of at most %d bytes", maxSelector)
		}
	}
	if len(s.cfg.Directory.Names()) == 0 {
		return directorycopy.ErrNoRegion
	}
	if err := s.checkRegion(req.GetHome()); err != nil {
		return status.Errorf(codes.NotFound, "home: %s", status.Convert(err).Message())
	}
	return nil
}
