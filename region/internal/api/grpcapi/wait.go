package grpcapi

import (
	"context"
	"errors"
	"fmt"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/actor"
)

// Wait implements the service.
func (s *Server) Wait(ctx context.Context, req *regionv1.WaitRequest) (*regionv1.WaitResponse, error) {
	points, err := positionsFromProto(req.GetPoints())
	if err != nil {
		return nil, grpcError(err)
	}
	if _, known := regionv1.WaitScope_name[int32(req.GetScope())]; !known {
		return nil, grpcError(invalid("scope %v is unknown: want node or region", req.GetScope()))
	}
	if n := len(points) + len(req.GetWrites()); n > maxPoints {
		return nil, grpcError(invalid("the request lists too many writes to wait for: %d are over the limit of %d", n, maxPoints))
	}
	wait, cancel := context.WithTimeout(ctx, timeout(req.GetTimeoutMs(), barrierTimeout))
	defer cancel()
	var lacks []*regionv1.Lack
	for _, text := range req.GetWrites() {
		p, err := s.writePosition(wait, text)
		switch {
		case err == nil:
			points = append(points, p)
		case errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil:
			lacks = append(lacks, &regionv1.Lack{Reason: fmt.Sprintf("write %s has not arrived: this node has received no write with that actor id", text)})
		default:
			return nil, grpcError(err)
		}
	}
	if len(lacks) > 0 {
		return &regionv1.WaitResponse{Lacks: lacks}, nil
	}
	out, err := s.Barrier.Wait(wait, req.GetScope(), points)
	return out, grpcError(err)
}

// writePosition returns the position of a write that the API under /v1 has named.
func (s *Server) writePosition(ctx context.Context, text string) (record.Position, error) {
	write, err := actor.ParseWrite(text)
	if err != nil {
		return record.Position{}, invalid("write %v", err)
	}
	w, err := s.Barrier.Incarnation(ctx, write.Actor)
	return record.Position{Incarnation: w, Sequence: write.Version}, err
}
