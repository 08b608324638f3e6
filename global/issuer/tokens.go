package issuer

import (
	"cmp"
	"context"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

// The states of a token.
const (
	stateActive  = "active"
	stateExpired = "expired"
	stateUsed    = "used"
	stateRevoked = "revoked" // it may be stored; the others are computed
)

const (
	maxTokenLife    = 10 * 365 * 24 * time.Hour
	maxActiveTokens = 10_000
	listedInactive  = 100
)

// stateOf returns the state of a token. No token outlasts its authority, because the thief of a global
// node may have stored one.
func (s *Issuer) stateOf(t *issuerv1.Token, a authority, now time.Time) string {
	switch {
	case t.GetState() == stateRevoked:
		return stateRevoked
	case now.UnixMilli() >= t.GetExpiresUnixMs(), t.GetAuthority() != a.issuing:
		return stateExpired
	case s.hasLostCreator(t):
		return stateRevoked
	case t.GetMaxUses() > 0 && t.GetUses() >= t.GetMaxUses():
		return stateUsed
	}
	return stateActive
}

// hasLostCreator reports whether a token has ended with its operator. The token of an autoscaling group
// has not, unless a global node made it after the revocation, of which it had not heard yet.
func (s *Issuer) hasLostCreator(t *issuerv1.Token) bool {
	m := s.registry.member(identity.Holder{ID: identity.ID{Fleet: s.fleet(), Role: identity.Operator, Name: t.GetCreatedBy()}})
	return m.revocation != nil && (!t.GetShortLived() || t.GetCreatedUnixMs() > m.revokedAt.UnixMilli())
}

// CreateToken implements issuerv1.IssuerServiceServer.
func (s *Issuer) CreateToken(ctx context.Context, in *issuerv1.CreateTokenRequest) (*issuerv1.CreateTokenResponse, error) {
	operator, err := s.caller(ctx)
	if err != nil {
		return nil, err
	}
	a := s.registry.currentAuthority()
	if a.key == nil {
		return nil, errNoKey
	}
	if a.issuing == "" {
		return nil, errNoTrust
	}
	globals := s.views.directions(group{}).GetGlobals()
	t := token.Token{
		Fleet: s.fleet(), Role: config.Role(in.GetRole()), Region: in.GetRegion(), Home: in.GetHome(), Name: in.GetName(),
		Globals: s.ownFirst(globals)[:min(len(globals), token.MaxGlobals)], Pins: s.pins(a), Secret: token.NewSecret(),
		ShortLived: in.GetShortLived(), ReadsTables: in.GetReadsTables(),
	}
	names, err := identity.CleanDNSNames(in.GetDnsNames())
	if err := cmp.Or(err, t.Check()); err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	if ms := in.GetTtlMs(); ms <= 0 || ms > maxTokenLife.Milliseconds() {
		return nil, status.Error(codes.InvalidArgument, "a token must expire within ten years")
	}
	if active, _ := s.tokens(); len(active) >= maxActiveTokens {
		return nil, status.Errorf(codes.ResourceExhausted,
			"token limit reached (%d active): revoke some with 'firebreak revoke ID'", len(active))
	}
	if t.Region != "" {
		if err := s.addRegion(ctx, t.Region); err != nil {
			return nil, err
		}
	}
	now := s.cfg.Now().UnixMilli()
	info := &issuerv1.Token{
		Id: t.Secret.ID(), Role: in.GetRole(), Region: t.Region, Name: t.Name, MaxUses: in.GetMaxUses(), Globals: t.Globals,
		CreatedUnixMs: now, ExpiresUnixMs: now + in.GetTtlMs(), CreatedBy: operator.ID.Name, Authority: a.issuing,
		ShortLived: t.ShortLived, DnsNames: names, Home: t.Home, ReadsTables: t.ReadsTables,
	}
	if err := s.put(ctx, newRow(kindToken, t.Secret.Hash(), info)); err != nil {
		return nil, err
	}
	info.State = stateActive
	return &issuerv1.CreateTokenResponse{Token: info, Text: t.Text()}, nil
}

// addRegion adds a region to the list, unless it runs and has yet to report. That is so after the loss of
// all global disks, and a new host would then start a second generation beside its nodes.
func (s *Issuer) addRegion(ctx context.Context, name string) error {
	now := s.cfg.Now()
	runs := slices.ContainsFunc(s.registry.group(group{identity.Node, name}, now), func(m member) bool {
		return m.isLive(now)
	})
	if runs && s.cfg.Directory.Region(name).Generation.Number == 0 {
		return status.Errorf(codes.Unavailable,
			"region %s has nodes, but has not reported to this global node yet: start its gateways, and try again", name)
	}
	return s.cfg.Directory.AddRegion(ctx, name)
}

// ownFirst moves this node's address to the front: it knows a new token before the others do.
func (s *Issuer) ownFirst(globals []string) []string {
	met, _ := s.cfg.Directory.Globals()
	if i := slices.Index(globals, met[0].GRPC); i > 0 {
		globals[0], globals[i] = globals[i], globals[0]
	}
	return globals
}

// pins returns the fingerprints of the authorities that a joining host may meet: that of the issuing
// key, and that of this node's certificate, which may not be renewed yet.
func (s *Issuer) pins(a authority) []string {
	pins := []string{a.issuing, s.cfg.Identity.Facts("").GetAuthority()}
	return slices.Compact(slices.DeleteFunc(pins, func(pin string) bool { return pin == "" }))
}

// tokens returns all tokens with their states, the oldest first.
func (s *Issuer) tokens() (active, others []*issuerv1.Token) {
	a, now := s.registry.currentAuthority(), s.cfg.Now()
	for _, hash := range s.registry.tokenHashes() {
		t := s.registry.token(hash)
		if t.State = s.stateOf(t, a, now); t.GetState() == stateActive {
			active = append(active, t)
		} else {
			others = append(others, t)
		}
	}
	slices.SortFunc(active, byCreation)
	slices.SortFunc(others, byCreation)
	return active, others
}

func byCreation(a, b *issuerv1.Token) int {
	return cmp.Or(cmp.Compare(a.GetCreatedUnixMs(), b.GetCreatedUnixMs()), cmp.Compare(a.GetId(), b.GetId()))
}

// ListTokens implements issuerv1.IssuerServiceServer.
func (s *Issuer) ListTokens(ctx context.Context, _ *issuerv1.ListTokensRequest) (*issuerv1.ListTokensResponse, error) {
	if _, err := s.caller(ctx); err != nil {
		return nil, err
	}
	active, others := s.tokens()
	s.markStranded(active)
	all := append(active, others[max(0, len(others)-listedInactive):]...)
	slices.SortFunc(all, byCreation)
	return &issuerv1.ListTokensResponse{Tokens: all}, nil
}

// RevokeToken implements issuerv1.IssuerServiceServer.
func (s *Issuer) RevokeToken(ctx context.Context, in *issuerv1.RevokeTokenRequest) (*issuerv1.RevokeTokenResponse, error) {
	if _, err := s.caller(ctx); err != nil {
		return nil, err
	}
	for _, hash := range s.registry.tokenHashes() {
		if t := s.registry.token(hash); t.GetId() == in.GetId() {
			t.State, t.Uses = stateRevoked, 0
			return &issuerv1.RevokeTokenResponse{}, s.put(ctx, newRow(kindToken, hash, t))
		}
	}
	// The id is not repeated, because it may be a whole token that was pasted here.
	return nil, status.Error(codes.NotFound, "no token has this id: run 'firebreak token list' to see the ids")
}
