package adminport

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	adminv1 "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
)

// WithClock lets s answer ResetClock. incarnation returns the node's current
// incarnation. Only region nodes have shared tables, and so a clock for them.
func (s *Service) WithClock(writer func() record.Incarnation) *Service {
	s.incarnation = writer
	return s
}

// ResetClock implements the service. It changes nothing: the next write of a
// row gets a timestamp above every timestamp that the node has seen anyway.
// Older releases call it.
func (s *Service) ResetClock(context.Context, *adminv1.ResetClockRequest) (*adminv1.ResetClockResponse, error) {
	if s.incarnation == nil {
		return nil, status.Error(codes.FailedPrecondition, "only a region node's clock can be reset: this process is not a region node")
	}
	w := s.incarnation()
	return &adminv1.ResetClockResponse{Boot: w.Boot, Bits: w.Bits, VoidAfterUnixMs: time.Now().UnixMilli()}, nil
}
