package tokenadmin

import (
	"context"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/statussurvey"
	"github.com/firebreak-dev/firebreak/internal/serve/join/signed"
	globalpb "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	issuerpb "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

// Revoked is the answer of revoke.
type Revoked struct {
	Name     string   `json:"name"` // with its region or role
	Identity string   `json:"identity"`
	Already  bool     `json:"already"`       // nothing was left to revoke
	HandMade bool     `json:"hand_made"`     // it is revoked by its identity, for good
	Known    bool     `json:"known"`         // if false, nobody could check the spelling
	Expected bool     `json:"expected"`      // it is still in the roster
	Tokens   []string `json:"active_tokens"` // ids of the active tokens that it has joined with, or has created
	Unaware  []string `json:"unaware"`       // processes that have not joined, and do not report that they follow revocations
	OnlySelf bool     `json:"only_itself"`   // no global node but the revoked one has stored the revocation
}

// RevokeConfig describes a revocation.
type RevokeConfig struct {
	Force    bool // also revoke the last of a kind, the caller itself, and a process that nobody knows
	HandMade bool // for a host that has joined: also revoke its certificates that the issuer did not make

	AutoscalingTokens string // for an operator who has some: end or keep
}

// Revoke revokes all certificates of a name.
func Revoke(ctx context.Context, c *client.Client, name string, cfg RevokeConfig) (Revoked, error) {
	s, err := findSubject(ctx, c, name, cfg.Force)
	if err != nil {
		return Revoked{}, err
	}
	if s.keyLost {
		return Revoked{}, notFound(keyLostText, s.path)
	}
	s.handMade = s.handMade || cfg.HandMade
	if s.Role == identity.Operator {
		if err := s.decideAutoscalingTokens(ctx, c, cfg); err != nil {
			return Revoked{}, err
		}
	}
	out, err := s.revoke(ctx, c, &issuerpb.RevokeRequest{Force: cfg.Force})
	if err == nil && s.Role == identity.Global && !out.OnlySelf {
		s.awaitShunned(ctx, c)
	}
	return out, err
}

// awaitShunned waits a while until the router no longer reaches a revoked global node. The next
// command gets its global nodes from the router, and must not store anything at that one.
func (s subject) awaitShunned(ctx context.Context, c *client.Client) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout())
	defer cancel()
	answers := func(e statussurvey.Entry) bool { return e.ID == s.ID && e.Answers && !e.Revoked }
	for roster := s.roster; slices.ContainsFunc(roster, answers) && backoff.Wait(ctx, 200*time.Millisecond) == nil; {
		roster, _ = statussurvey.Roster(ctx, c) // without a router, commands name their global node
	}
}

// RevokeAgain signs the revocations of members once more. Processes accept a revocation only while
// they trust the authority of its signer.
func RevokeAgain(ctx context.Context, conn *client.Conn, operator *identity.Source, members []Member) error {
	return RevokeHolders(ctx, conn, operator, revokedByOperators(operator, members))
}

// RevokeHolders is RevokeAgain for revocations that the caller has verified by other means.
func RevokeHolders(ctx context.Context, conn *client.Conn, operator *identity.Source, holders []identity.Holder) error {
	return revoke(ctx, conn, operator, holders, &issuerpb.RevokeRequest{Force: true})
}

// revokedByOperators returns the holders whose revocation an operator has signed, unless their
// certificates have expired. The word of a global node counts for nothing here.
func revokedByOperators(self *identity.Source, members []Member) (holders []identity.Holder) {
	for _, m := range members {
		if len(m.proof.GetCertificates()) == 0 || m.HasJoined() && m.Expires.Before(time.Now()) {
			continue
		}
		if h, err := signed.CheckRevocation(m.proof, self); err == nil && h == m.Holder && len(m.proof.GetHostKey()) == 0 {
			holders = append(holders, h)
		}
	}
	return holders
}

func (s subject) revoke(ctx context.Context, c *client.Client, options *issuerpb.RevokeRequest) (Revoked, error) {
	holders := s.holders()
	out := Revoked{
		Name: s.path, Identity: s.ID.String(), Already: len(holders) == 0, HandMade: s.handMade,
		Known: s.listed, Expected: s.process.ID == s.ID, Tokens: []string{}, Unaware: []string{},
	}
	// The issuer stores a departure only with a revocation. A thief's revocation of its own host takes no traffic.
	if n := len(s.members); n > 0 && s.members[n-1].Revoked && (options.GetLeave() || len(s.members[n-1].proof.GetHostKey()) > 0) {
		holders = append(holders, s.members[n-1].Holder)
	}
	for _, e := range s.roster {
		if e.Answers && !e.Joined && !e.Certificate.GetFollowsRevocations() && e.ID != s.ID && signed.Concerns(e.ID, identity.Holder{ID: s.ID}) {
			out.Unaware = append(out.Unaware, statussurvey.Path(e.ID))
		}
	}
	operator, err := c.Operator()
	if err != nil {
		return out, err
	}
	err = c.AskIssuerBesides(ctx, s.Name, func(ctx context.Context, conn *client.Conn) error {
		tokens, err := listTokens(ctx, conn)
		if err != nil {
			return err
		}
		out.Tokens, out.OnlySelf = s.activeTokens(tokens), s.Role == identity.Global && conn.At.Name == s.Name
		return revoke(ctx, conn, operator, holders, options)
	})
	return out, err
}

// activeTokens returns the ids of the tokens that the subject has joined with, and that still admit hosts.
func (s subject) activeTokens(tokens []Token) []string {
	ids := []string{}
	members := slices.DeleteFunc(slices.Clone(s.members), func(m Member) bool { return m.Revoked }) // not its predecessors
	if len(members) == 0 {
		members = s.members // the revocation is repeated
	}
	for _, t := range tokens {
		if t.State == stateActive && slices.ContainsFunc(members, func(m Member) bool { return m.Token == t.ID }) {
			ids = append(ids, t.ID)
		}
	}
	return ids
}

func unrevoked(members []Member) (out []identity.Holder) {
	for _, m := range members {
		if !m.Revoked {
			out = append(out, m.Holder)
		}
	}
	return out
}

// checkOthersRemain returns the issuer's objection if the holders include all gateways of a region, all
// routers or all global nodes. The issuer judges one call at a time, so those must fit into one.
func checkOthersRemain(ctx context.Context, c *client.Client, holders []identity.Holder) error {
	operator, err := c.Operator()
	if err != nil {
		return err
	}
	return c.AskIssuer(ctx, func(ctx context.Context, conn *client.Conn) error {
		list, err := conn.Directory().ListRegions(ctx, &globalpb.ListRegionsRequest{})
		if err != nil {
			return err
		}
		gateways := map[[2]string]bool{}
		for _, r := range list.GetRegions() {
			for _, g := range r.GetRecord().GetGateways() {
				gateways[[2]string{r.GetRegion(), g.GetNode()}] = true
			}
		}
		needed := slices.DeleteFunc(slices.Clone(holders), func(h identity.Holder) bool {
			return h.ID.Role == identity.Client || h.ID.Role == identity.Node && !gateways[[2]string{h.ID.Region, h.ID.Name}]
		})
		return revoke(ctx, conn, operator, needed, &issuerpb.RevokeRequest{DryRun: true})
	})
}

// perCall is the number of revocations that an issuer accepts in one call.
const perCall = 64

// revoke signs the revocations of holders, and sends them with the options of a request.
func revoke(
	ctx context.Context, conn *client.Conn, operator *identity.Source,
	holders []identity.Holder, options *issuerpb.RevokeRequest,
) error {
	for some := range slices.Chunk(holders, perCall) {
		request := &issuerpb.RevokeRequest{Force: options.GetForce(), DryRun: options.GetDryRun(), Leave: options.GetLeave()}
		for _, h := range some {
			s, err := signed.Revoke(h, operator)
			if err != nil {
				return err
			}
			request.Revocations = append(request.Revocations, s)
		}
		if _, err := conn.Issuer().Revoke(ctx, request); err != nil {
			return err
		}
	}
	return nil
}
