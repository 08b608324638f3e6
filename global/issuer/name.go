package issuer

import (
	"slices"
	"strconv"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

const (
	maxLive    = 10_000    // members of one region, or of one other role
	countedFor = time.Hour // a short-lived member counts for so long after its join
)

// checkShortLived returns a refusal unless the token and the name agree on whether the host is
// short-lived. A short-lived host that has joined before, or that the token names, may use any token.
func checkShortLived(t *issuerv1.Token, m member) *issuerv1.JoinResponse {
	shortLived := fleet.IsShortLived(m.ID.Name)
	switch {
	case t.GetShortLived() && !shortLived:
		return refuse(issuerv1.Refusal_REFUSAL_INVALID,
			"the token is for short-lived hosts, but %s is a permanent host: join again with a token from: %s",
			m.ID.Name, tokenCommand(t))
	case t.GetShortLived(), !shortLived, m.info != nil, t.GetName() != "":
		return nil
	case !mayBeShortLived(m):
		return refuse(issuerv1.Refusal_REFUSAL_INVALID,
			"%s is the name of a short-lived host: choose another with --name", m.ID.Name)
	}
	return refuse(issuerv1.Refusal_REFUSAL_INVALID,
		"the token is for permanent hosts, but %s is the name of a short-lived host: join again with a token from: %s",
		m.ID.Name, tokenCommand(t, "--short-lived"))
}

func mayBeShortLived(m member) bool {
	return roleOf(m.ID) == config.RoleRegion || roleOf(m.ID) == config.RoleEdge
}

// checkName returns a refusal if one of the other live members of its group has the member's name. The
// issuer cannot tell a dead host from one that is cut off, so only an operator may pass a name on.
func (s *Issuer) checkName(t *issuerv1.Token, m member, others []member) *issuerv1.JoinResponse {
	i := slices.IndexFunc(others, func(o member) bool { return o.ID == m.ID })
	if i < 0 {
		return nil
	}
	advice := ""
	if roleOf(m.ID) == config.RoleEdge {
		advice = " All regions share the names of edges."
	}
	if mayBeShortLived(m) && !fleet.IsShortLived(m.ID.Name) {
		advice += " If names repeat, as in an autoscaling group or with pods that lose their disks, use a token from '" +
			tokenCommand(t, "--short-lived") + "'."
	}
	return refuse(issuerv1.Refusal_REFUSAL_NAME_IN_USE,
		"%s already has the name %s. Choose another name, for example with --name %s.%s "+
			"Only if that host is permanently gone, replace it with a token from: %s",
		s.describeOwner(others[i]), m.ID.Name, freeName(m.ID.Name, others), advice,
		tokenCommand(t, "--replace", m.ID.Name))
}

// describeOwner says which host has a name. It may run although it follows another global node, or none.
func (s *Issuer) describeOwner(m member) string {
	text := map[config.Role]string{
		config.RoleRegion: "node of region " + m.ID.Region, config.RoleGlobal: "global node",
		config.RoleRouter: "router", config.RoleEdge: "edge",
	}[roleOf(m.ID)]
	if s.quotas.follows(m) {
		text = "running " + text
	}
	if at := m.info.GetAddresses().GetGrpc(); at != "" {
		text += " at " + at
	}
	return "the " + text + ", which joined at " + time.UnixMilli(m.info.GetJoinedUnixMs()).UTC().Format(time.RFC3339) + ","
}

// freeName returns a name like a taken one that none of the others has.
func freeName(taken string, others []member) string {
	used := map[string]bool{}
	for _, o := range others {
		used[o.ID.Name] = true
	}
	for n := 2; ; n++ {
		suffix := "-" + strconv.Itoa(n)
		if name := taken[:min(len(taken), fleet.MaxNodeName-len(suffix))] + suffix; !used[name] {
			return name
		}
	}
}

// countRunning counts the live members, without the short-lived ones that are neither new nor follow this
// node: their certificates outlast most of those by months.
func (s *Issuer) countRunning(live []member) (n int) {
	newSince := s.cfg.Now().Add(-countedFor).UnixMilli()
	for _, m := range live {
		if m.info.GetJoinedUnixMs() > newSince || !fleet.IsShortLived(m.ID.Name) || s.quotas.follows(m) {
			n++
		}
	}
	return n
}

// checkRoom returns a refusal if a group with so many running members is full.
func checkRoom(running int) *issuerv1.JoinResponse {
	if running >= maxLive {
		return refuse(issuerv1.Refusal_REFUSAL_INVALID,
			"member limit reached for this region or role (%d): remove unused hosts or users with 'firebreak leave NAME'",
			running)
	}
	return nil
}
