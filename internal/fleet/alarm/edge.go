package alarm

import (
	"slices"
	"strings"
)

// addBrokenCheck adds an alarm if a proxy has told its router that its check is broken.
func (f *finder) addBrokenCheck(p Process) {
	if !p.Answers || p.Check.BrokenFor == 0 {
		return
	}
	cause := ProxyHangs
	if p.Check.Failure != "" {
		cause = ProxyFails
	}
	f.add(alarmAt(p, cause, Args{"error": strings.TrimSuffix(p.Check.Failure, "."), "home": p.Home}), p.Check.BrokenFor)
}

// blameHolds makes a broken proxy follow a hold of a change that it has received. The hold names the machine.
func (f *finder) blameHolds() {
	var holds []Alarm
	for _, t := range f.out {
		if t.Kind == Held && !t.Stale {
			holds = append(holds, t)
		}
	}
	for i, t := range f.out {
		if t.Kind != ProxyBroken {
			continue
		}
		for _, hold := range holds {
			sameHome := hold.Args["home"] != "" && hold.Args["home"] == t.Args["home"]
			if sameHome || listsName(hold.Args["proxies"], t.Where[0]) {
				f.follow(i, hold.ID)
			}
		}
	}
}

// fallbackCauses has the cause for each value of Report.HomeFallback.
var fallbackCauses = map[string]Cause{"no-node": HomeNotReached, "no-ready-node": HomeNotReady}

// addHomeFallback adds an alarm if a proxy takes its home from a router, although the home could serve it.
func (f *finder) addHomeFallback(p Process) {
	cause, known := fallbackCauses[p.Report.HomeFallback]
	couldServe := func(n Process) bool { return n.Gateway && n.IsReady() && !hasJustStarted(n) }
	if known && p.Answers && slices.ContainsFunc(f.clusters[regionPlace(p.Home)], couldServe) {
		f.add(alarmAt(p, cause, Args{"home": p.Home}), 0)
	}
}

// isHomeCutOff reports whether the observer gets no answer from the hosts of an edge's home. The edge may
// then be running, and serve that region.
func (f *finder) isHomeCutOff(edge Process) bool {
	i, ok := f.index[silenceID(regionPlace(edge.Home))]
	return ok && (f.out[i].Cause == RegionQuiet || f.out[i].Cause == RegionCutOff)
}

// addHomeArgs adds the home of a silent edge. If the home is cut off too, it drops the arguments of the
// commands that take the edge out.
func (f *finder) addHomeArgs(args Args, edge Process) {
	args["home"] = edge.Home
	if f.isHomeCutOff(edge) {
		args["silent_home"] = edge.Home
		delete(args, "member")
		delete(args, RoleEdge)
	}
}
