package issuer

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

const (
	keepExpired = 30 * 24 * time.Hour // a member stays for so long after its last certificate
	dropEvery   = time.Hour           // at most; the jitter keeps global nodes from doing the same work
	dropAtOnce  = 2000                // members in one round
)

// dropExpired deletes the rows of members whose certificates have long expired, until ctx ends.
func (s *Issuer) dropExpired(ctx context.Context) {
	for backoff.Wait(ctx, dropEvery/2+rand.N(dropEvery/2)) == nil {
		if s.cfg.Ready() != nil {
			continue
		}
		if err := s.dropRound(ctx); err != nil && ctx.Err() == nil {
			s.cfg.Logger.Warn("cannot remove hosts with expired certificates from the member list", "err", err)
		}
	}
}

func (s *Issuer) dropRound(ctx context.Context) error {
	expired := s.longExpired()
	if len(expired) == 0 {
		return nil
	}
	used := s.registry.tokensByUser()
	limited := s.limitedTokens()
	expired = slices.DeleteFunc(expired, func(m member) bool {
		return slices.ContainsFunc(used[keyOf(m.Holder)], func(id string) bool { return limited[id] })
	})
	for _, m := range expired[:min(len(expired), dropAtOnce)] {
		if err := s.drop(ctx, m, used[keyOf(m.Holder)]); err != nil {
			return err
		}
	}
	return nil
}

// longExpired returns the members that can be dropped. Global nodes and reported gateways stay, because
// the directory still names them.
//
// By a clock that has jumped ahead, all members have expired. So there are none unless a process with a
// valid certificate follows this node.
func (s *Issuer) longExpired() (out []member) {
	now := s.cfg.Now()
	ttl := s.registry.currentAuthority().ttl
	clockAgrees := false
	for _, g := range s.registry.groups() {
		if g.role == identity.Global {
			continue
		}
		gateways := addresses(s.views.gatewaysOf(g), nameOf)
		for _, m := range s.registry.group(g, time.Time{}) {
			clockAgrees = clockAgrees || m.isLive(now) && s.quotas.follows(m)
			if m.expiredBefore(now.Add(-keepExpired), ttl) && !slices.Contains(gateways, m.ID.Name) {
				out = append(out, m)
			}
		}
	}
	if !clockAgrees {
		return nil
	}
	return out
}

// expiredBefore reports whether all certificates of a member had expired at a time. A revoked one may have
// renewed without a record just before. The end of a hand-made certificate is unknown. The revocation of
// a permanent worker lasts until it leaves, because it keeps the traffic from its machines.
func (m member) expiredBefore(t time.Time, ttl time.Duration) bool {
	mayHaveMachines := m.ID.Role == identity.Node && m.isRevokedByOperator() && !m.removed && !m.shortLived
	return !mayHaveMachines && m.Host != "" && m.info.GetExpiresUnixMs() < t.UnixMilli() && m.revokedAt.Add(ttl).Before(t)
}

// limitedTokens returns the ids of the tokens whose uses still decide who may join. Their rows stay: the
// count of deleted uses may be off if two nodes drop members at once.
func (s *Issuer) limitedTokens() map[string]bool {
	ids := map[string]bool{}
	for _, t := range slices.Concat(s.tokens()) {
		ids[t.GetId()] = t.GetMaxUses() > 0 && t.GetState() != stateRevoked && t.GetExpiresUnixMs() > s.cfg.Now().UnixMilli()
	}
	return ids
}

// drop deletes all rows of a member in one transaction. used has the ids of the tokens that it has used.
func (s *Issuer) drop(ctx context.Context, m member, used []string) error {
	release, err := s.takeTurn(ctx)
	if err != nil {
		return err
	}
	defer release()
	if s.registry.member(m.Holder) != m { // it has joined again, or another node has dropped it
		return nil
	}
	var rows []Row
	for _, kind := range []string{kindMember, kindGrant, kindRevocation, kindDeparture} {
		rows = append(rows, Row{Kind: kind, Key: keyOf(m.Holder), Deleted: true})
	}
	for _, id := range used {
		use := useRow(id, m.Holder)
		use.Deleted = true
		rows = append(rows, use, newRow(kindPastUses, id, &issuerv1.Token{Uses: s.registry.pastUsesOf(id) + 1}))
	}
	return s.cfg.Put(ctx, rows...)
}

// tokensByUser returns the ids of the tokens that each holder has used, by the holder's key.
func (r *registry) tokensByUser() map[string][]string {
	r.mu.Lock()
	defer r.mu.Unlock()
	out := map[string][]string{}
	for key := range r.ranks {
		if key[0] == kindUse {
			id, holder, _ := strings.Cut(key[1], " ")
			out[holder] = append(out[holder], id)
		}
	}
	return out
}

func (r *registry) pastUsesOf(id string) uint32 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.pastUses[id]
}
