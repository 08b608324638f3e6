package issuer

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

// maxGuestStreams is high, because Go proxies may share one certificate.
const maxGuestStreams = 1024

// FollowRevocations implements issuerv1.IssuerServiceServer.
func (s *Issuer) FollowRevocations(
	_ *issuerv1.FollowRevocationsRequest, stream grpc.ServerStreamingServer[issuerv1.FollowRevocationsResponse],
) error {
	m, err := s.caller(stream.Context())
	if err != nil {
		return err
	}
	return s.serveGuest(stream.Context(), m, func(r *issuerv1.FollowResponse) error {
		return stream.Send(&issuerv1.FollowRevocationsResponse{
			Globals: r.GetDirections().GetGlobals(), Revocations: r.GetRevocations(), LockedOut: r.GetLockedOut(),
		})
	})
}

// serveGuest sends revocations and the addresses of the global nodes, and records nothing. In a fleet
// without an issuing key, only global nodes keep their streams, to enforce the first revocation at once.
func (s *Issuer) serveGuest(ctx context.Context, m member, send func(*issuerv1.FollowResponse) error) error {
	if s.registry.currentAuthority().key == nil && m.ID.Role != identity.Global {
		return errNoKey
	}
	if !s.guests.allow(m.Holder) {
		return status.Error(codes.ResourceExhausted, "rate limit reached: this certificate asks for revocations too often")
	}
	done, ok := s.guests.openStream(m.Holder, maxGuestStreams)
	if !ok {
		return status.Errorf(codes.ResourceExhausted, "stream limit reached (%d): give each process its own certificate", maxGuestStreams)
	}
	defer done()
	return s.sendViews(ctx, m, func(r *issuerv1.FollowResponse) error {
		return send(&issuerv1.FollowResponse{
			Directions: &issuerv1.Directions{Globals: r.GetDirections().GetGlobals()}, Revocations: r.GetRevocations(), LockedOut: r.GetLockedOut(),
		})
	})
}
