package grpcapi

import (
	"context"
	"errors"
	"io/fs"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// RestoreTables implements the service.
func (s *Server) RestoreTables(ctx context.Context, req *regionv1.RestoreTablesRequest) (*regionv1.RestoreTablesResponse, error) {
	if len(req.GetTables()) == 0 || req.GetAtUnixMs() <= 0 {
		return nil, grpcError(invalid("a restore needs at least one table, and a time after 1970"))
	}
	// An address can name any server, and any file with credentials that the node can read.
	if caller, _ := rpc.PeerID(ctx); req.GetFrom() != "" && caller.Role != identity.Operator {
		return nil, status.Error(codes.PermissionDenied, "--from needs an operator's certificate: add --node HOST:7401, or leave --from out")
	}
	out, err := s.Tables.Restore(ctx, req)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, status.Error(codes.NotFound, err.Error())
	case err != nil:
		return nil, status.Error(codes.FailedPrecondition, err.Error())
	}
	return out, nil
}
