package grpcapi

import (
	"context"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// GetAppHistory implements the service.
func (s *Server) GetAppHistory(ctx context.Context, req *regionv1.GetAppHistoryRequest) (*regionv1.GetAppHistoryResponse, error) {
	if err := s.checkFence(ctx); err != nil {
		return nil, err
	}
	app := fleet.App(req.GetApp())
	if err := app.Check(); err != nil {
		return nil, grpcError(invalid("%v", err))
	}
	resp := s.AppHistory(app, req.GetFromUnixMs()).Proto()
	resp.Coverage = s.Coverage()
	return resp, nil
}
