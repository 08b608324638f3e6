package alarm

import (
	"cmp"
	"slices"
)

// byHarm orders the causes that hurt traffic, the worst first. All others come after them.
var byHarm = []Cause{
	ClockRejects, CertificateRevoked, // they put every other alarm in doubt

	// Requests fail.
	RegionDown, RegionQuiet, RegionHostsGone, RegionHostSilent, ProxyAbsent,
	MachinesEnded, AppsUnroutable, MoreUnroutable, RouteVacant, XDSSettings,

	// A proxy keeps old machines.
	TemplateFails, XDSRefused, MachineHeld, MachinesHeld, ProxyHangs, ProxyFails, EdgeGone,
	EdgeHasNoRouter, TemplateWaits, XDSNoClusters, XDSWaits, TemplateIncomplete,

	// Machines lose their traffic, or get none.
	NodesDown, DiskUnwritable, NodeDown, NodeQuiet, NodeStopped, NodeLockedOut, NodeIsolated, NodeCutOff, DaemonGone, SourceUnasked,
	MachineLeftOut, RouteTaken, RouteHostOfHome, RouteServices, RoutesOverLimit,
}

// harm returns the position of an alarm in byHarm, or that of its worst effect.
func (a Alarm) harm() int {
	harm := slices.Index(byHarm, a.row().Cause)
	carriesNoTraffic := a.Role == RoleGlobal || a.Role == RoleRouter && a.Kind != Held
	if harm < 0 || a.Stale || carriesNoTraffic && a.Cause != ClockRejects {
		harm = len(byHarm)
	}
	for _, effect := range a.Effects {
		harm = min(harm, effect.harm())
	}
	return harm
}

func (s Severity) rank() int { return slices.Index(severities, s) }

// worstFirst sorts alarms by their severity, and then by their harm to traffic.
func worstFirst(all []Alarm) []Alarm {
	type ranked struct {
		Alarm
		harm int
	}
	sorted := make([]ranked, len(all))
	for i, t := range all {
		sorted[i] = ranked{t, t.harm()}
	}
	slices.SortStableFunc(sorted, func(a, b ranked) int {
		return cmp.Or(cmp.Compare(a.Severity.rank(), b.Severity.rank()), cmp.Compare(a.harm, b.harm))
	})
	for i, t := range sorted {
		all[i] = t.Alarm
	}
	return all
}
