package grpcapi

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// AskEdges implements the service.
func (s *Server) AskEdges(ctx context.Context, req *regionv1.AskEdgesRequest) (*regionv1.AskEdgesResponse, error) {
	return s.Edges.Ask(ctx, req)
}

// ListEdges implements the service.
func (s *Server) ListEdges(ctx context.Context, req *regionv1.ListEdgesRequest) (*regionv1.ListEdgesResponse, error) {
	if req.GetRecent() {
		return s.Roster.Recent()
	}
	return s.Roster.List(ctx)
}

// AnswerQuestions implements the service.
func (s *Server) AnswerQuestions(stream regionv1.RegionService_AnswerQuestionsServer) error {
	if err := identity.HomeOf(rpc.PeerCertificate(stream.Context())).Check(string(s.Roster.Region)); err != nil {
		return status.Error(codes.PermissionDenied, err.Error())
	}
	caller, _ := rpc.PeerID(stream.Context()) // the access table admits only clients
	return s.Edges.Serve(caller.Name, stream)
}
