package grpcapi

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// Fenced is a Server that gives routers and edges no rows while the node has missed a reseed: the region
// has abandoned them. Operators and the node's own host can still read them.
type Fenced struct {
	*Server
	Outdated func() bool
}

func (f Fenced) check(ctx context.Context) error {
	caller, _ := rpc.PeerID(ctx)
	if (caller.Role == identity.Router || caller.Role == identity.Client) && f.Outdated() {
		return status.Error(codes.Unavailable, "this node has missed a reseed of its region: see 'firebreak status'")
	}
	return nil
}

// GetMachine implements the service.
func (f Fenced) GetMachine(ctx context.Context, req *regionv1.GetMachineRequest) (*regionv1.GetMachineResponse, error) {
	if err := f.check(ctx); err != nil {
		return nil, err
	}
	return f.Server.GetMachine(ctx, req)
}

// GetAppHistory implements the service.
func (f Fenced) GetAppHistory(ctx context.Context, req *regionv1.GetAppHistoryRequest) (*regionv1.GetAppHistoryResponse, error) {
	if err := f.check(ctx); err != nil {
		return nil, err
	}
	return f.Server.GetAppHistory(ctx, req)
}

// ListMachines implements the service.
func (f Fenced) ListMachines(req *regionv1.ListMachinesRequest, stream regionv1.RegionService_ListMachinesServer) error {
	if err := f.check(stream.Context()); err != nil {
		return err
	}
	return f.Server.ListMachines(req, stream)
}

// Query implements the service.
func (f Fenced) Query(req *regionv1.QueryRequest, stream regionv1.RegionService_QueryServer) error {
	if err := f.check(stream.Context()); err != nil {
		return err
	}
	return f.Server.Query(req, stream)
}

// WatchQuery implements the service.
func (f Fenced) WatchQuery(req *regionv1.WatchQueryRequest, stream regionv1.RegionService_WatchQueryServer) error {
	if err := f.check(stream.Context()); err != nil {
		return err
	}
	return f.Server.WatchQuery(req, stream)
}

// Watch implements the service.
func (f Fenced) Watch(stream regionv1.RegionService_WatchServer) error {
	if err := f.check(stream.Context()); err != nil {
		return err
	}
	return f.Server.Watch(stream)
}
