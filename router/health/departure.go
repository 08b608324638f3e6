package health

import (
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
)

// departingRoles maps the role in a certificate to the role in the roster.
var departingRoles = map[identity.Role]string{
	identity.Client: alarm.RoleEdge, identity.Router: alarm.RoleRouter, identity.Global: alarm.RoleGlobal,
}

// applyDepartures removes the processes that have left the fleet. A process stays while it answers,
// or while a global node lists it as a peer or follower.
func (c *Collector) applyDepartures(now time.Time) {
	for _, d := range c.departures {
		id, err := identity.Parse(d.GetIdentity())
		role, known := departingRoles[id.Role]
		if err != nil || !known {
			continue // a role of a later release
		}
		p := c.processes[key{role, "", id.Name}]
		if p != nil && p.expected() && !p.Answers && p.Peers == "" && !p.isSuccessorOf(d) {
			p.leave(now)
		}
	}
}

// isSuccessorOf reports whether the process has shown a certificate that the departed host never
// had. No global node knows of a manually issued one, and a lagging node may not know of a new host.
func (p *Process) isSuccessorOf(d *globalv1.Departure) bool {
	manual := p.CertificateEnds != 0 && !p.Joined
	return manual || p.CertificateEnds > d.GetCertificateEndsUnixMs()
}
