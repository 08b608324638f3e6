package alarm

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// addRegion adds an alarm if answers do not cover a region, and one for its nodes that are down.
func (f *finder) addRegion(r Region) {
	place := regionPlace(r.Name)
	nodes := f.clusters[place]
	runs := r.Answers || slices.ContainsFunc(nodes, func(p Process) bool { return p.Answers })
	cause := f.regionCause(r, runs)
	switch {
	case !runs, cause == RegionHostsGone, slices.Contains(replacingCauses, cause): // the region's alarm covers its nodes
	default:
		f.addNodesDown(nodes, f.lossArgs(r, nodes))
	}
	if r.LostTables {
		t := New(RegionLostTables, []string{place}, Args{"region": r.Name})
		t.ID = place + ":tables"
		t.Region = r.Name
		f.add(t, 0)
	}
	if cause == "" {
		if old := f.before[silenceID(place)]; old.Cause == RegionNotReporting && r.Reports == ReportsUnknown {
			old.Stale, old.Follows = true, ""
			f.add(old, 0)
		}
		return
	}
	age := r.Quiet
	if runs || !r.Known && r.Reports == ReportsMissing {
		age = r.ReportAge
	}
	t := New(cause, []string{place}, f.regionArgs(r, nodes))
	t.ID, t.Region = silenceID(place), r.Name
	if beginsPhase(f.before[t.ID].Cause, cause) {
		delete(f.before, t.ID)
		age = r.Quiet // the last report may be from hosts that ended long ago
	}
	f.add(t, age)
}

// lossArgs says what the loss of several nodes means for their region.
func (f *finder) lossArgs(r Region, nodes []Process) Args {
	switch {
	case f.isSilent(r.Name):
		outage := f.regionArgs(r, nodes)
		return Args{"silent": r.Name, "others": outage["others"], "drain": outage["drain"], "undrainable": outage["undrainable"]}
	case r.Stale != "":
		return Args{"answering": r.Name, "stale": r.Name}
	}
	return Args{"answering": r.Name}
}

// isSilent reports whether the observer has asked the gateways of a region in vain.
func (f *finder) isSilent(region string) bool {
	return slices.ContainsFunc(f.Regions, func(r Region) bool { return r.Name == region && r.Asked && !r.Answers })
}

// regionCause returns what the facts show of a region, or "" if it is covered. runs says whether
// any of its nodes answers.
func (f *finder) regionCause(r Region, runs bool) Cause {
	cause := f.outageCause(r, runs)
	if cause == "" || cause == RegionNotHeard {
		return cause
	}
	return cmp.Or(f.groupCause(r, runs), cause)
}

// outageCause is regionCause for a region of permanent hosts.
func (f *finder) outageCause(r Region, runs bool) Cause {
	nodes := f.clusters[regionPlace(r.Name)]
	switch {
	case !r.Asked && r.Reports == ReportsMissing:
		return RegionNotHeard
	case !r.Asked:
		return ""
	case runs && r.Reports == ReportsMissing && f.onlyNewHostsRun(nodes):
		return RegionHostsGone
	case r.Answers && r.Stale != "":
		return RegionNotReady
	case r.Answers && r.Reports == ReportsMissing && !f.isBriefLapse(r):
		return RegionNotReporting
	case r.Answers:
		return ""
	case runs:
		return RegionNoGateway
	case r.Reports == ReportsArrive && r.Quiet-r.ReportAge > noticeWithin:
		return RegionCutOff
	case !r.Known && f.Observer.Role == RoleRouter:
		return RegionNeverSeen
	case len(nodes) > 0 && !slices.ContainsFunc(nodes, func(p Process) bool { return p.Reach != Closed }):
		return RegionDown
	}
	return RegionQuiet
}

// onlyNewHostsRun reports whether nodes are down, and all others have joined with an empty disk and wait for them.
func (f *finder) onlyNewHostsRun(nodes []Process) bool {
	mayHaveData := func(p Process) bool { return !f.isDown(p) && !p.WaitsForRows() && !p.Report.Newcomer }
	return f.Observer.Role == RoleRouter && slices.ContainsFunc(nodes, f.isDown) && !slices.ContainsFunc(nodes, mayHaveData)
}

// maxLapse is how old the last confirmed report of a region that answers may be. While its apps come
// and go quickly, several confirmations in a row can miss the list that the router has.
const maxLapse = 30 * time.Second

// isBriefLapse reports whether a region's reports have only just stopped to count, for no known reason.
func (f *finder) isBriefLapse(r Region) bool {
	return r.Detail == "" && r.ReportAge > 0 && r.ReportAge < maxLapse && !f.had(silenceID(regionPlace(r.Name)))
}

func (f *finder) regionArgs(r Region, nodes []Process) Args {
	var names, others []string
	for _, p := range nodes {
		if !p.Answers {
			names = append(names, p.Name)
		}
	}
	for _, o := range f.Regions {
		if o.Answers && o.Stale == "" && o.Reports != ReportsMissing {
			others = append(others, o.Name)
		}
	}
	args := Args{
		"region": r.Name, "observer": f.observerName(), "nodes": JoinNames(names), "others": JoinNames(others),
		"reason": strings.TrimSuffix(cmp.Or(r.Stale, r.Detail), "."),
	}
	if i := slices.IndexFunc(nodes, func(p Process) bool { return p.Reach == Stalled }); i >= 0 {
		args["stalled"] = nodes[i].Address
	}
	if r.OnlyApps > 0 {
		args["apps"] = strconv.Itoa(r.OnlyApps)
	}
	if r.Machines > 0 {
		args["machines"] = strconv.FormatUint(r.Machines, 10)
	}
	if r.Machines > 0 && len(others) > 0 && !r.Drained {
		args["drain"] = r.Name
		if f.has(silenceID(RoleGlobal)) {
			args["undrainable"] = r.Name
		}
	}
	if r.Known && (r.Reports != ReportsArrive || f.outageCause(r, false) == RegionDown) {
		args["remove"] = r.Name
	}
	// Perhaps only a token has created the region. But a dead one looks the same to a new router after
	// the global nodes have lost their disks, so the alarm stays critical.
	if !r.Known && r.Reports != ReportsArrive && r.Machines == 0 && r.OnlyApps == 0 {
		args["unused"] = r.Name
	}
	return args
}
