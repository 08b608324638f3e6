package health

import (
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// applyDeparture removes a process that has left the fleet. It stays while it answers, or while a node
// lists it as a peer or follower.
func (c *Collector) applyDeparture(p *Process, departed host, now time.Time) {
	isIt := func(m *regionv1.Member) bool { return m.GetNode() == p.Name }
	switch {
	case !p.expected() || p.isSuccessorOf(departed):
	case p.Role != alarm.RoleRegion:
		if !p.Answers && p.Peers == "" {
			p.leave(now)
		}
	case p.answeredIn != c.round && !slices.ContainsFunc(c.regions[p.Region].this.view.GetMembers(), isIt):
		c.remove(p)
	}
}

// isSuccessorOf reports whether the process has a certificate that the departed host never had. No
// global node knows of a manually issued one, and a lagging node may not know of a new host.
func (p *Process) isSuccessorOf(departed host) bool {
	if departed.joinedMS == 0 { // all manually issued certificates of the name are revoked
		return p.Joined
	}
	manual := p.CertificateEnds != 0 && !p.Joined
	return manual || p.CertificateEnds > departed.certificateEnds || p.JoinedMS > departed.joinedMS
}
