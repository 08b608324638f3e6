package grpcapi

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
)

// checkFence refuses routers and edges any rows while the node has missed a reseed: the region has
// abandoned them. Operators and the node's own host can still read them.
func (s *Server) checkFence(ctx context.Context) error {
	caller, _ := rpc.PeerID(ctx)
	if (caller.Role == identity.Router || caller.Role == identity.Client) && s.Reseeds.Outdated() {
		return status.Error(codes.Unavailable, "this node has missed a reseed of its region: see 'firebreak status'")
	}
	return nil
}
