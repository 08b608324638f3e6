package issuer

import (
	"context"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/host/timing/beat"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

// A full message stays below rpc.MaxMessage.
const (
	revocationsPerMessage = 256
	maxRevocationBytes    = 8 << 10
)

const readyEvery = 3 * time.Second

// Follow implements issuerv1.IssuerServiceServer. It also records the caller as a member, so the list
// of members comes back after all global nodes have lost their disks.
func (s *Issuer) Follow(in *issuerv1.FollowRequest, stream grpc.ServerStreamingServer[issuerv1.FollowResponse]) error {
	ctx := stream.Context()
	if m, err := s.caller(ctx); err == nil && m.Host == "" { // its certificate was replaced by hand while it ran
		return s.serveGuest(ctx, m, stream.Send)
	}
	m, err := s.joinedCaller(ctx)
	if err != nil {
		return err
	}
	if _, err := hostsOf(m.ID, in.GetAddresses()); err != nil {
		return status.Error(codes.InvalidArgument, err.Error())
	}
	done, ok := s.quotas.openStream(m.Holder, maxStreams)
	if !ok {
		return status.Errorf(codes.ResourceExhausted, "stream limit reached: this process already has %d streams to the certificate issuer", maxStreams)
	}
	defer done()
	if !in.GetProbe() || !m.info.GetUnstarted() {
		s.record(ctx, m, in.GetAddresses(), rpc.PeerCertificate(ctx).NotAfter)
	}
	return s.sendViews(ctx, m, stream.Send)
}

// sendViews sends each view of a member's group, with the member's grant, until an error.
func (s *Issuer) sendViews(ctx context.Context, m member, send func(*issuerv1.FollowResponse) error) (err error) {
	var sent uint64 // the arrival of the last revocation that was sent
	for {
		v := s.views.get(groupOf(m.ID))
		grant := s.registry.grantOf(m.Holder)
		if sent, err = sendView(send, v, grant, sent); err != nil {
			return err
		}
		if s.registry.member(m.Holder).revocation != nil {
			return errRevoked
		}
		if err := s.waitReplaced(ctx, v, m, grant); err != nil {
			return err
		}
	}
}

// waitReplaced waits for the next view or grant. It returns an error if this node stops serving, so that
// the caller goes to one that still gets revocations.
func (s *Issuer) waitReplaced(ctx context.Context, v *view, m member, grant *issuerv1.Grant) error {
	for {
		select {
		case <-v.replaced:
			return nil
		case <-ctx.Done():
			return status.FromContextError(ctx.Err()).Err()
		case <-beat.Next(readyEvery):
			if err := s.cfg.Ready(); err != nil || s.registry.grantOf(m.Holder) != grant {
				return err
			}
		}
	}
}

// sendView sends a view with the revocations that arrived after sent, and returns the last arrival.
func sendView(send func(*issuerv1.FollowResponse) error, v *view, grant *issuerv1.Grant, sent uint64) (uint64, error) {
	head := v.head
	if grant != nil {
		head = proto.CloneOf(head)
		head.Grant = grant
	}
	next := slices.IndexFunc(v.revoked, func(m member) bool { return m.arrival > sent })
	if next < 0 {
		return sent, send(head)
	}
	for page := range slices.Chunk(v.revoked[next:], revocationsPerMessage) {
		message := proto.CloneOf(head)
		for _, m := range page {
			message.Revocations, sent = append(message.Revocations, m.revocation), m.arrival
		}
		if err := send(message); err != nil {
			return sent, err
		}
	}
	return sent, nil
}
