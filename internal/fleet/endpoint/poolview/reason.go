package poolview

import (
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
)

// regionReason says why a region has its share. m is one of its machines.
func (q Query) regionReason(r Region, m endpoint.Machine) string {
	home := r.Region == q.Place.Home
	switch {
	case r.probed && r.Healthy == 0 && r.Share == 0:
		return "it has no healthy machine that the edge can reach"
	case home && m.Silent && !m.Drained && !r.probed:
		return "home, as last known to the router; an edge that still reaches its nodes may have another pool"
	case r.Healthy == 0 && r.Share > 0:
		return "last resort: the edge has no healthy machine in a region that answers"
	case m.Drained && r.Share > 0:
		return "last resort: it is being drained, but no other region can take the traffic"
	case m.Drained:
		return "it is being drained"
	case r.Healthy == 0:
		return "it has no healthy machine"
	case q.Place.Home == "":
		return "the edge has no home, so the best machines of all regions share its traffic"
	case home && 2*r.Healthy < r.Started:
		return "home, but fewer than half of its machines are healthy"
	case home:
		return "home, and at least half of its machines are healthy"
	case m.PortsAnswer && r.Share > 0:
		return "it does not answer, but its ports do, so it takes traffic that the home cannot serve"
	case m.Silent:
		return "it does not answer, so it comes last"
	case r.Share > 0:
		return "it takes traffic that the home cannot serve"
	case r.listed:
		return "it is the next region, so it is the backup"
	}
	return "it is not needed"
}

// machineReason says what a machine gets, and why it gets no traffic.
func (q Query) machineReason(m endpoint.Machine, listed bool, r Region) string {
	e, _ := m.Endpoint()
	switch {
	case m.Share > 0 && e.Failing:
		return Percent(m.Share) + ", as a last resort: " + flaw(m, "")
	case m.Share > 0:
		return Percent(m.Share)
	case listed:
		return "backup: " + flaw(m, "other regions come first")
	case q.whyBarred(m) != "":
		return "none: " + q.whyBarred(m)
	case !r.listed && !e.Failing:
		return "none: its region is not needed"
	}
	return "none: " + flaw(m, "another machine has its address and port")
}

// flaw returns the worst condition of a machine, or otherwise if it has none.
func flaw(m endpoint.Machine, otherwise string) string {
	e, _ := m.Endpoint()
	sent := evidence.Of(m.Machine)
	found := evidence.Judge(sent)
	switch {
	case m.Probed > found:
		return m.Probed.String()
	case found.Verdict() >= evidence.LastResort:
		return evidence.Reason(sent)
	case e.Terminating:
		return "it got its stop signal"
	case e.Failing:
		return "its health checks fail"
	case m.Drained:
		return "its region is being drained"
	case m.GetDraining():
		return "its worker is being drained"
	case found != evidence.None:
		return evidence.Reason(sent)
	case e.Warning:
		return "its health checks give a warning"
	}
	return otherwise
}
