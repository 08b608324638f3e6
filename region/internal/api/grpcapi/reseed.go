package grpcapi

import (
	"context"
	"errors"
	"io/fs"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh/gossip"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// PrepareReseed implements the service.
func (s *Server) PrepareReseed(ctx context.Context, req *regionv1.PrepareReseedRequest) (*regionv1.PrepareReseedResponse, error) {
	var at time.Time
	if ms := req.GetAtUnixMs(); ms != 0 {
		at = time.UnixMilli(ms)
	}
	out, err := s.Reseeds.Prepare(ctx, req.GetFrom(), req.GetOf(), at)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, status.Error(codes.NotFound, err.Error()) // another node may have access to the checkpoint
	}
	if err != nil {
		return nil, status.Error(codes.FailedPrecondition, err.Error())
	}
	return out, nil
}

// Reseed implements the service.
func (s *Server) Reseed(_ context.Context, req *regionv1.ReseedRequest) (*regionv1.ReseedResponse, error) {
	of := func(g *clusterv1.Generation) gossip.Generation {
		return gossip.Generation{Number: g.GetNumber(), Bits: g.GetBits()}
	}
	if err := s.Reseeds.Begin(of(req.GetGeneration()), of(req.GetBack())); err != nil {
		return nil, status.Error(codes.FailedPrecondition, err.Error())
	}
	return &regionv1.ReseedResponse{}, nil
}

// Recover implements the service.
func (s *Server) Recover(ctx context.Context, req *regionv1.RecoverRequest) (*regionv1.RecoverResponse, error) {
	out, err := s.Recovery.Recover(ctx, req)
	if err != nil {
		return nil, status.Error(codes.FailedPrecondition, err.Error())
	}
	return out, nil
}
