package issuer

import (
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

// maxDepartures keeps the status of a global node small. Routers also tell each other of departures.
const maxDepartures = 256

// Departures returns the edges, routers and global nodes that left most recently, unless another
// host has taken their name. The caller must not change them.
func (s *Issuer) Departures() (out []*issuerv1.Member) {
	var left []member
	for _, role := range []identity.Role{identity.Client, identity.Router, identity.Global} {
		for _, m := range s.registry.owners(group{role: role}, s.cfg.Now()) {
			if m.hasLeft() {
				left = append(left, m)
			}
		}
	}
	slices.SortFunc(left, func(a, b member) int { return b.revokedAt.Compare(a.revokedAt) })
	for _, m := range left[:min(len(left), maxDepartures)] {
		out = append(out, m.info)
	}
	return out
}

// hasLeft reports whether an operator has made the member leave, or it has revoked itself.
func (m member) hasLeft() bool {
	return m.revocation != nil && (m.removed || len(m.revocation.GetHostKey()) > 0)
}

// owners returns the host that has each name of a group: a live one, or else the last that joined.
func (r *registry) owners(g group, now time.Time) map[string]member {
	r.mu.Lock()
	defer r.mu.Unlock()
	owners := map[string]member{}
	for _, m := range r.members[g] {
		other := owners[m.ID.Name]
		if m.info != nil && !other.isLive(now) && (m.isLive(now) || byAge(m, other) > 0) {
			owners[m.ID.Name] = m
		}
	}
	return owners
}
