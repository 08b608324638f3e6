package issuer

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

// namesOf returns the DNS names for a member's next certificate. Without a grant, it keeps those that it
// has: init may have issued them, or the global nodes may have lost their disks.
func (s *Issuer) namesOf(m member) []string {
	if grant := s.registry.grantOf(m.Holder); grant != nil {
		return grant.GetDnsNames()
	}
	if m.presented != nil {
		return m.presented.DNSNames
	}
	return m.info.GetDnsNames()
}

// changedNames returns the DNS names of a member after a change. Its error is a gRPC status.
func (s *Issuer) changedNames(m member, add, remove []string) (*issuerv1.Grant, error) {
	remove, errRemove := identity.CleanDNSNames(remove)
	kept := slices.DeleteFunc(slices.Clone(s.namesOf(m)), func(name string) bool {
		return slices.Contains(remove, strings.ToLower(name))
	})
	names, err := identity.CleanDNSNames(append(kept, add...))
	if err := cmp.Or(errRemove, err); err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	return &issuerv1.Grant{DnsNames: names}, nil
}

// GrantNames implements issuerv1.IssuerServiceServer.
func (s *Issuer) GrantNames(ctx context.Context, in *issuerv1.GrantNamesRequest) (*issuerv1.GrantNamesResponse, error) {
	if _, err := s.caller(ctx); err != nil {
		return nil, err
	}
	h, err := identity.ParseHolder(in.GetIdentity(), in.GetHost())
	if err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	release, err := s.takeTurn(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	m := s.registry.member(h)
	if m.info == nil {
		return nil, status.Errorf(codes.NotFound, "this global node does not list %s: start that process, and try again", h.ID.Name)
	}
	grant, err := s.changedNames(m, in.GetAdd(), in.GetRemove())
	if err == nil && len(in.GetAdd())+len(in.GetRemove()) > 0 {
		err = s.put(ctx, newRow(kindGrant, keyOf(h), grant))
	}
	return &issuerv1.GrantNamesResponse{Grant: grant}, err
}

// grantOf returns the grant of a holder, or nil.
func (r *registry) grantOf(h identity.Holder) *issuerv1.Grant {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.grants[h]
}
