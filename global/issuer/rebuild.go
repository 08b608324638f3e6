package issuer

import (
	"context"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	"github.com/firebreak-dev/firebreak/internal/serve/join/signed"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

// rebuildRow exists from the loss of all global disks until an operator finishes the rebuild. No
// process can tell when that is: only the lost disks listed all regions and drains.
var rebuildRow = Row{Kind: kindRebuild}

// HasLostKey reports whether the fleet has no issuing key, although one has signed the certificate of
// this node or of a caller. It is false until this node has caught up with its peers.
func (s *Issuer) HasLostKey() bool {
	if s.cfg.Ready() != nil || s.registry.currentAuthority().key != nil {
		return false
	}
	hasJoined := func(g group) bool {
		return slices.ContainsFunc(s.registry.group(g, time.Time{}), func(m member) bool { return m.Host != "" })
	}
	return s.cfg.Identity.Holder().Host != "" || slices.ContainsFunc(s.registry.groups(), hasJoined)
}

// IsRebuilding reports whether the global nodes have lost their data, and no operator has finished
// the rebuild. It is false until this node has caught up with its peers.
func (s *Issuer) IsRebuilding() bool {
	return s.HasLostKey() || s.cfg.Ready() == nil && s.registry.has(rebuildRow)
}

// BeginRebuild records that the global nodes have lost data. Without an issuing key it stores nothing:
// a peer with all the data may still return, and otherwise SetAuthority stores the row.
func (s *Issuer) BeginRebuild(ctx context.Context) error {
	if s.registry.currentAuthority().key == nil || s.registry.has(rebuildRow) {
		return nil
	}
	return s.put(ctx, rebuildRow)
}

// NoteEmptyList must be called if the list of regions is empty at the start. If region nodes have
// joined, the list was lost.
func (s *Issuer) NoteEmptyList(ctx context.Context) {
	hasNodes := func(g group) bool {
		now := s.cfg.Now()
		return g.region != "" && slices.ContainsFunc(s.registry.group(g, now), func(m member) bool { return m.isLive(now) })
	}
	if !slices.ContainsFunc(s.registry.groups(), hasNodes) {
		return
	}
	if err := s.BeginRebuild(ctx); err != nil { // the first report of a region tries again
		s.cfg.Logger.Warn("cannot record that the list of regions was lost", "err", err)
	}
}

// ReturnRevocations implements issuerv1.IssuerServiceServer. A process can invent no operator's signature,
// but it could sign for invented hosts. A revoked operator's key may be stolen, so only the roles that
// a region cannot influence may return what that operator has signed.
func (s *Issuer) ReturnRevocations(ctx context.Context, in *issuerv1.ReturnRevocationsRequest) (*issuerv1.ReturnRevocationsResponse, error) {
	caller, err := s.joinedCaller(ctx)
	if err != nil || !s.IsRebuilding() {
		return &issuerv1.ReturnRevocationsResponse{}, err
	}
	if len(in.GetRevocations()) > renewal.MaxReturned {
		return nil, status.Errorf(codes.InvalidArgument, "the request has more than %d revocations", renewal.MaxReturned)
	}
	isCentral := caller.ID.Role == identity.Global || caller.ID.Role == identity.Router
	var rows []Row
	for _, one := range in.GetRevocations() {
		h, _ := signed.Subject(one) // checkRevocationRow reports the error
		if len(one.GetHostKey()) > 0 || s.registry.member(h).isRevokedByOperator() || !isCentral && s.revokedSigner(one) != "" {
			continue
		}
		if row := newRow(kindRevocation, keyOf(h), one); s.checkRevocationRow(row) == nil {
			rows = append(rows, row)
		}
	}
	if len(rows) > 0 {
		err = s.put(ctx, rows...)
	}
	return &issuerv1.ReturnRevocationsResponse{}, err
}

// FinishRebuild implements issuerv1.IssuerServiceServer.
func (s *Issuer) FinishRebuild(ctx context.Context, _ *issuerv1.FinishRebuildRequest) (*issuerv1.FinishRebuildResponse, error) {
	if _, err := s.caller(ctx); err != nil {
		return nil, err
	}
	if s.HasLostKey() {
		return nil, errNoKey
	}
	if !s.registry.has(rebuildRow) {
		return &issuerv1.FinishRebuildResponse{}, nil
	}
	return &issuerv1.FinishRebuildResponse{Changed: true}, s.put(ctx, Row{Kind: kindRebuild, Deleted: true})
}
