package bootstrap

import (
	"context"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/access/tokenadmin"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
)

// Rejoin lists processes that must move to a new authority, and can share a token.
type Rejoin struct {
	Names   []string `json:"names"`
	Command string   `json:"command"` // creates the token
}

// takeOverMembers finds the members that must join again. It also signs again the revocations that the
// global node has verified, because the signatures of the old authority's operators no longer count.
func (h *first) takeOverMembers(ctx context.Context, conn *client.Conn) error {
	members, err := tokenadmin.Members(ctx, conn, "")
	if err != nil {
		return err
	}
	operator, err := identity.Load(h.operator)
	if err != nil {
		return err
	}
	remaining := map[identity.Holder]bool{}
	for _, m := range members {
		remaining[m.Holder] = true
	}
	learned, _ := renewal.ReadLearned(h.global.File.Shared().TLS.Files()) // the new authority alone shuts the revoked out
	var revoked []identity.Holder
	for _, r := range learned.Revoked {
		holder, err := identity.ParseHolder(r.Identity, r.Host)
		if err == nil && !r.Left && (remaining[holder] || holder.Host == "") {
			revoked = append(revoked, holder)
			delete(remaining, holder)
		}
	}
	h.rejoin = groupByToken(slices.DeleteFunc(members, func(m tokenadmin.Member) bool {
		return m.Revoked || m.ID.IsReader() || !remaining[m.Holder] || h.enrolls(m.ID)
	}))
	return tokenadmin.RevokeHolders(ctx, conn, operator, revoked)
}

// enrolls reports whether Init itself gives a process its certificate.
func (h *first) enrolls(id identity.ID) bool {
	return id.Name == h.global.File.Shared().Node && id.Role != identity.Client && (id.Region == "" || id.Region == h.Region)
}

// groupByToken puts each role after those that it calls.
func groupByToken(members []tokenadmin.Member) (all []Rejoin) {
	for _, role := range []identity.Role{identity.Global, identity.Router, identity.Node, identity.Client} {
		for _, m := range members {
			if m.ID.Role != role {
				continue
			}
			command := tokenCommand(m.ID)
			i := slices.IndexFunc(all, func(r Rejoin) bool { return r.Command == command })
			if i < 0 {
				i = len(all)
				all = append(all, Rejoin{Command: command})
			}
			all[i].Names = append(all[i].Names, m.ID.Name)
		}
	}
	return all
}

func tokenCommand(id identity.ID) string {
	switch id.Role {
	case identity.Node:
		return fleet.Command("token", "create", "--region", id.Region)
	case identity.Client:
		return fleet.Command("token", "create", "--role", "edge")
	}
	return fleet.Command("token", "create", "--role", id.Role.String())
}
