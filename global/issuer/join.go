package issuer

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/signed"
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

// tokenCommand returns the command that makes a token with the role, place and rights of t.
func tokenCommand(t *issuerv1.Token, more ...string) string {
	flags := []string{"--role", t.GetRole()}
	if t.GetRegion() != "" {
		flags = []string{"--region", t.GetRegion()}
	}
	if t.GetHome() != "" {
		flags = append(flags, "--region", t.GetHome())
	}
	if t.GetReadsTables() {
		flags = append(flags, "--read-tables")
	}
	return fleet.Command(slices.Concat([]string{"token", "create"}, flags, more)...)
}

// another returns the remedy for a token that admits no host any more.
func another(t *issuerv1.Token) string {
	var flags []string
	if t.GetShortLived() {
		flags = []string{"--short-lived"}
	}
	return "create a new token with: " + tokenCommand(t, flags...)
}

func refuse(why issuerv1.Refusal, format string, args ...any) *issuerv1.JoinResponse {
	return &issuerv1.JoinResponse{Refusal: why, Reason: strings.ToValidUTF8(fmt.Sprintf(format, args...), "?")}
}

// refusalOf converts a gRPC status.
func refusalOf(err error) *issuerv1.JoinResponse {
	s := status.Convert(err)
	if s.Code() == codes.InvalidArgument {
		return refuse(issuerv1.Refusal_REFUSAL_INVALID, "%s", s.Message())
	}
	return refuse(issuerv1.Refusal_REFUSAL_UNAVAILABLE, "%s", s.Message())
}

// Join answers a caller without a certificate. One without a token's secret learns nothing, and
// makes nobody wait.
func (s *Issuer) Join(ctx context.Context, in *issuerv1.JoinRequest) *issuerv1.JoinResponse {
	if s.cfg.Ready() != nil {
		return refuse(issuerv1.Refusal_REFUSAL_UNAVAILABLE, "this global node is not ready")
	}
	var hash string
	if len(in.GetSecret()) == len(token.Secret{}) {
		hash = token.Secret(in.GetSecret()).Hash()
	}
	if s.registry.token(hash) == nil {
		return refuse(issuerv1.Refusal_REFUSAL_UNKNOWN_TOKEN,
			"this global node does not know the token: create a new one with 'firebreak token create'")
	}
	release, err := s.takeTurn(ctx)
	if err != nil {
		return refusalOf(err)
	}
	defer release()
	t := s.registry.token(hash)
	response := s.admit(ctx, t, in)
	if response.GetRefusal() != issuerv1.Refusal_REFUSAL_UNSPECIFIED {
		s.cfg.Logger.Info("join request refused", "token", t.GetId(), "err", response.GetReason())
	}
	return response
}

// admit judges the request of a host that has the secret of t. The caller has the turn.
func (s *Issuer) admit(ctx context.Context, t *issuerv1.Token, in *issuerv1.JoinRequest) *issuerv1.JoinResponse {
	id := token.Token{Fleet: s.fleet(), Role: config.Role(t.GetRole()), Region: t.GetRegion()}.Identity(in.GetName())
	if in.GetGatewayRole() && id.Role == identity.Node {
		id.Role = identity.Gateway
	}
	if err := id.Check(); err != nil {
		return refuse(issuerv1.Refusal_REFUSAL_INVALID, "%v", err)
	}
	if err := signed.CheckClaim(in.GetHostKey(), in.GetPublicKey(), in.GetSignature()); err != nil {
		return refuse(issuerv1.Refusal_REFUSAL_INVALID, "host key: %v", err)
	}
	m := s.registry.member(identity.NewHolder(id, identity.HostOf(in.GetHostKey())))
	now := s.cfg.Now()
	others := slices.DeleteFunc(s.registry.group(groupOf(id), now), func(o member) bool {
		return o.Holder == m.Holder || !o.isLive(now)
	})
	if refusal := cmp.Or(s.checkToken(t, m), checkShortLived(t, m), s.checkName(t, m, others), checkRoom(s.countRunning(others))); refusal != nil {
		return refusal
	}
	response := &issuerv1.JoinResponse{}
	var gone []string
	if id.Region != "" {
		region := s.cfg.Directory.Region(id.Region)
		if !region.Listed {
			return refuse(issuerv1.Refusal_REFUSAL_INVALID,
				"region %s was removed: to add it again, %s", id.Region, another(t))
		}
		response.Generation = region.Generation.String()
		response.Gateways, gone = s.gatewaysToAsk(id, region.Gateways, others)
	}
	if err := s.enroll(ctx, t, m, id, in, response); err != nil {
		return refusalOf(err)
	}
	response.Directions.Gone = append(response.Directions.Gone, gone...)
	s.cfg.Logger.Info("host joined", "peer", id.String(), "address", in.GetAddresses().GetGrpc(), "token", t.GetId())
	return response
}

// checkToken returns why a member cannot join with a token, or nil. A host that has used the token
// before does not use it again.
func (s *Issuer) checkToken(t *issuerv1.Token, m member) *issuerv1.JoinResponse {
	a := s.registry.currentAuthority()
	switch state := s.stateOf(t, a, s.cfg.Now()); {
	case state == stateRevoked:
		return refuse(issuerv1.Refusal_REFUSAL_TOKEN_REVOKED, "the token was revoked: %s", another(t))
	case a.issuing == "": // another global node may have the list
		return refusalOf(errNoTrust)
	case t.GetAuthority() != a.issuing:
		return refuse(issuerv1.Refusal_REFUSAL_TOKEN_EXPIRED,
			"the token expired when the fleet's CA was replaced: %s", another(t))
	case state == stateExpired:
		return refuse(issuerv1.Refusal_REFUSAL_TOKEN_EXPIRED, "the token expired at %s (--ttl sets how long one lasts): %s",
			time.UnixMilli(t.GetExpiresUnixMs()).UTC().Format(time.RFC3339), another(t))
	case state == stateUsed && !s.registry.has(useRow(t.GetId(), m.Holder)):
		return refuse(issuerv1.Refusal_REFUSAL_TOKEN_USED,
			"the token is used up (%d of %d uses): %s", t.GetUses(), t.GetMaxUses(), another(t))
	case t.GetName() != "" && t.GetName() != m.ID.Name:
		return refuse(issuerv1.Refusal_REFUSAL_INVALID, "the token is valid only for the name %s: omit --name", t.GetName())
	case t.GetName() == "" && m.ID.IsReader():
		return refuse(issuerv1.Refusal_REFUSAL_INVALID, "names that end in %s are for people: choose another with --name", identity.ReaderSuffix)
	case m.revocation != nil:
		return refuse(issuerv1.Refusal_REFUSAL_HOST_REVOKED, "this host's key was revoked")
	case s.registry.member(m.Widest()).revocation != nil:
		return refuse(issuerv1.Refusal_REFUSAL_INVALID, "this name was revoked permanently: ask an operator to invite you under another name")
	}
	return nil
}

func roleOf(id identity.ID) config.Role {
	switch id.Role {
	case identity.Global:
		return config.RoleGlobal
	case identity.Router:
		return config.RoleRouter
	case identity.Client:
		return config.RoleEdge
	}
	return config.RoleRegion
}

// homeAtJoin returns the home that a token names, or else the one that the host asks for.
func homeAtJoin(t *issuerv1.Token, in *issuerv1.JoinRequest) identity.Home {
	return identity.Home{Certified: t.GetHome() != "" || in.Home != nil, Region: cmp.Or(t.GetHome(), in.GetHome())}
}

// enroll issues the certificate of a member, stores the member, and completes the response.
func (s *Issuer) enroll(
	ctx context.Context, t *issuerv1.Token, m member, id identity.ID, in *issuerv1.JoinRequest,
	response *issuerv1.JoinResponse,
) error {
	response.Directions = s.views.directions(groupOf(id))
	if id.Role == identity.Client && len(response.GetDirections().GetRouters()) == 0 {
		return status.Error(codes.Unavailable,
			"an edge needs a router, and this global node knows none: join a router first")
	}
	grant, err := s.changedNames(m, t.GetDnsNames(), nil)
	if err != nil {
		return err
	}
	order := identity.Order{ID: id, Host: m.Host, Hosts: grant.GetDnsNames(), Home: homeAtJoin(t, in), ReadsTables: t.GetReadsTables()}
	pem, expires, err := s.issue(order, in.GetPublicKey(), in.GetAddresses())
	if err != nil {
		return err
	}
	info := s.describe(m, in.GetAddresses(), expires)
	info.Token = t.GetId()
	info.Unstarted = m.info == nil || m.info.GetUnstarted()
	rows := []Row{newRow(kindMember, keyOf(m.Holder), info)}
	if use := useRow(t.GetId(), m.Holder); !s.registry.has(use) {
		rows = append(rows, use)
	}
	if len(t.GetDnsNames()) > 0 {
		rows = append(rows, newRow(kindGrant, keyOf(m.Holder), grant))
	}
	a := s.registry.currentAuthority()
	response.Certificate = pem
	response.Authorities = identity.EncodeCerts(a.trust.Authorities...)
	response.TrustNumber = a.trust.Number
	response.Trust = a.signed
	own := in.GetAddresses().GetGossip()
	response.Directions.Seeds = slices.DeleteFunc(response.Directions.Seeds, func(seed string) bool { return seed == own })
	return s.put(ctx, rows...)
}
