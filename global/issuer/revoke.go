package issuer

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/join/signed"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

const (
	maxRevocations = 64 // in one call
	membersPerPage = revocationsPerMessage
)

// Revoke implements issuerv1.IssuerServiceServer. An operator may revoke anybody, a process only itself.
func (s *Issuer) Revoke(ctx context.Context, in *issuerv1.RevokeRequest) (*issuerv1.RevokeResponse, error) {
	caller, err := s.caller(ctx)
	if err == nil && caller.ID.Role != identity.Operator {
		caller, err = s.joinedCaller(ctx)
	}
	if err != nil {
		return nil, err
	}
	if s.registry.currentAuthority().key == nil {
		return nil, errNoKey
	}
	holders, rows, err := s.revocationRows(caller.Holder, in.GetRevocations())
	if err != nil {
		return nil, err
	}
	if in.GetLeave() {
		for _, h := range holders {
			rows = append(rows, Row{Kind: kindDeparture, Key: keyOf(h)})
		}
	}
	release, err := s.takeTurn(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	if !in.GetForce() {
		if err := s.checkOthersRemain(caller.Holder, holders); err != nil {
			return nil, err
		}
	}
	if !in.GetDryRun() {
		err = s.put(ctx, rows...)
	}
	return &issuerv1.RevokeResponse{}, err
}

// revocationRows checks the revocations of a call, and returns their rows. A second revocation of a
// holder replaces the first, whose signer may be of an authority that is being retired.
func (s *Issuer) revocationRows(
	caller identity.Holder, all []*issuerv1.Signed,
) (holders []identity.Holder, rows []Row, _ error) {
	if len(all) == 0 || len(all) > maxRevocations {
		return nil, nil, status.Errorf(codes.InvalidArgument, "the request has %d revocations, want 1 to %d", len(all), maxRevocations)
	}
	for _, one := range all {
		h, err := signed.CheckRevocation(one, s.cfg.Identity)
		switch {
		case err != nil:
			return nil, nil, status.Errorf(codes.InvalidArgument, "invalid revocation: %v", err)
		case caller.ID.Role != identity.Operator && h != caller:
			return nil, nil, status.Error(codes.PermissionDenied, "only an operator may revoke another host's or user's certificate")
		}
		if name := s.revokedSigner(one); name != "" {
			return nil, nil, status.Errorf(codes.PermissionDenied, "the revocation is signed by %s, who was revoked: sign it as another operator", name)
		}
		if len(one.GetHostKey()) > 0 { // the signature does not cover the rest
			one = &issuerv1.Signed{Statement: one.GetStatement(), Signature: one.GetSignature(), HostKey: one.GetHostKey()}
		}
		if size := proto.Size(one); size > maxRevocationBytes {
			return nil, nil, status.Errorf(codes.InvalidArgument,
				"a certificate revocation of %d bytes is over the limit of %d", size, maxRevocationBytes)
		}
		holders, rows = append(holders, h), append(rows, newRow(kindRevocation, keyOf(h), one))
	}
	return holders, rows, nil
}

// checkRevocationRow checks the signature in a stored row, which a broken peer may have written.
func (s *Issuer) checkRevocationRow(row Row) error {
	var one issuerv1.Signed
	if err := proto.Unmarshal(row.Data, &one); err != nil {
		return err
	}
	h, err := signed.CheckRevocation(&one, s.cfg.Identity)
	if err == nil && (keyOf(h) != row.Key || len(row.Data) > maxRevocationBytes) {
		return errors.New("a stored certificate revocation is invalid: its database row has the wrong key or is too large")
	}
	return err
}

// checkOthersRemain returns an error if the revocation of holders would leave a region without a
// gateway, or the fleet without a router or a global node, or would lock the calling operator out.
func (s *Issuer) checkOthersRemain(caller identity.Holder, holders []identity.Holder) error {
	const force = "add --force to do it anyway"
	for _, h := range holders {
		if h == caller && h.ID.Role == identity.Operator {
			return status.Errorf(codes.FailedPrecondition,
				"%s is your own name, so you would lock yourself out permanently: %s", h.ID.Name, force)
		}
		if s.registry.member(h).revocation != nil {
			continue
		}
		needed, what := s.neededOf(h.ID)
		members := s.registry.group(groupOf(h.ID), time.Time{})
		remains := func(name string) bool { return !isOut(members, name, holders, s.cfg.Now()) }
		if slices.Contains(needed, h.ID.Name) && !slices.ContainsFunc(needed, remains) {
			return status.Errorf(codes.FailedPrecondition,
				"%s is the last %s: let another host join first, or %s", h.ID.Name, what, force)
		}
	}
	return nil
}

// neededOf returns the names in an identity's group of which one must remain, and what these are.
func (s *Issuer) neededOf(id identity.ID) (names []string, what string) {
	var all []Process
	switch id.Role {
	case identity.Node:
		all = s.cfg.Directory.Region(id.Region).Gateways
		what = "gateway of region " + id.Region + ", and without it routers cannot reach the region"
	case identity.Router:
		all, _ = s.views.routers()
		what = "router, and without it edges get no updates"
	case identity.Global:
		all, _ = s.views.globals()
		what = "global node, and without it no certificate can be renewed"
	}
	return addresses(all, nameOf), what
}

// ListMembers implements issuerv1.IssuerServiceServer.
func (s *Issuer) ListMembers(
	in *issuerv1.ListMembersRequest, stream grpc.ServerStreamingServer[issuerv1.ListMembersResponse],
) error {
	if _, err := s.caller(stream.Context()); err != nil {
		return err
	}
	var all []member
	for _, g := range s.registry.groups() {
		all = append(all, s.registry.group(g, time.Time{})...)
	}
	all = slices.DeleteFunc(all, func(m member) bool { return in.GetName() != "" && m.ID.Name != in.GetName() })
	if id := in.GetToken(); id != "" {
		all = slices.DeleteFunc(all, func(m member) bool { return m.info.GetToken() != id && !s.registry.has(useRow(id, m.Holder)) })
	}
	slices.SortStableFunc(all, byAge)
	admitters := s.registry.admitters()
	for page := range slices.Chunk(all, membersPerPage) {
		out := &issuerv1.ListMembersResponse{}
		for _, m := range page {
			info := &issuerv1.Member{
				Identity: m.ID.String(), Host: m.Host, Revoked: m.revocation != nil, Revocation: m.revocation,
			}
			if m.info != nil {
				proto.Merge(info, m.info)
			}
			info.AdmittedBy = admitters[keyOf(m.Holder)]
			info.Token = cmp.Or(in.GetToken(), info.GetToken())
			out.Members = append(out.Members, info)
		}
		if err := stream.Send(out); err != nil {
			return err
		}
	}
	return nil
}
