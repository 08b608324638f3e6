package explain

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/ops/steer/canaryadmin"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

// findAttention collects the problems that keep traffic away. If the fleet already has an
// alarm about the place, it uses that one, which names the remedy.
func (a *Answer) findAttention(around overview.Fleet, holds []canaryadmin.Hold) {
	about := map[string]bool{around.Router.Name: !a.Complete}
	for _, r := range a.Regions {
		about["region "+r.Region] = a.explainRegion(r, around, holds)
	}
	unconfirmed := map[string]bool{} // regions in which no replica of a cluster is current
	for _, m := range a.Machines {
		if m.Routable && m.Suspect && !m.Draining {
			about[alarm.NodePath(m.Region, m.Worker)] = true
		}
		if m.Worker == trait.SharedWorker && m.Unconfirmed {
			unconfirmed[m.Region] = true
		}
	}
	for _, n := range around.Nodes {
		if unconfirmed[n.Region] {
			about[alarm.NodePath(n.Region, n.Name)] = true
		}
	}
	a.explainIdle()
	a.explainLackingService()
	a.explainContested()
	for _, t := range around.Alarms { // without those of holds, which explainHolds adds
		mayHideApp := a.isUnknown() && (t.Kind == alarm.LeftOut || t.Kind == alarm.Source) // they name no app
		if mayHideApp || t.Kind != alarm.Held && isAt(t, func(place string) bool { return about[place] }) {
			a.Attention = append(a.Attention, t)
		}
	}
	a.explainHolds(holds)
}

// findWarnings picks the fleet's warnings that name the app. It drops their step that leads to this answer.
func (a *Answer) findWarnings(all []alarm.Alarm) {
	leadsHere := func(s alarm.Step) bool { return slices.Equal(s.Command, []string{"firebreak", "explain", a.App}) }
	for _, w := range all {
		if slices.Contains(w.Apps(), a.App) {
			w.Steps = slices.DeleteFunc(slices.Clone(w.Steps), leadsHere)
			a.AppWarnings = append(a.AppWarnings, w)
		}
	}
}

func (a *Answer) add(cause alarm.Cause, where []string, args alarm.Args) {
	a.Attention = append(a.Attention, alarm.New(cause, slices.Compact(slices.Sorted(slices.Values(where))), args))
}

// explainRegion adds the problems of a region's answer. It reports whether the fleet's alarms
// about the region explain why the answer is not complete.
func (a *Answer) explainRegion(r Region, around overview.Fleet, holds []canaryadmin.Hold) (byFleet bool) {
	c, where := a.Coverage[r.Region], []string{"region " + r.Region}
	isHeld := slices.ContainsFunc(holds, func(h canaryadmin.Hold) bool {
		return h.Region == r.Region && h.App == a.App
	})
	switch {
	case c.State == "held":
		a.add(alarm.AppWithdrawalHeld, where, alarm.Args{"region": r.Region})
	case c.Covered():
	case alarmOf(around, where[0]) != nil:
		byFleet = true
	case !isHeld:
		detail := strings.Trim(r.Because+"; "+c.Detail, "; ")
		a.add(alarm.AppNotCovered, where, alarm.Args{"region": r.Region, "detail": detail})
	}
	if c.Withheld > 0 {
		a.add(alarm.AppRowsWithheld, where, alarm.Args{"count": strconv.FormatUint(c.Withheld, 10)})
	}
	return byFleet
}

// explainIdle adds the machines that are started and get no traffic, or get it as a last resort, by
// reason. Those that are meant to get none count only if no machine gets any.
func (a *Answer) explainIdle() {
	var reasons []string
	ids, places := map[string][]string{}, map[string][]string{}
	causes := map[string]alarm.Cause{}
	served := slices.ContainsFunc(a.Machines, func(m Machine) bool { return m.Traffic })
	for _, m := range a.Machines {
		fine := m.Routable && (m.Traffic || m.lacksService) || m.meantIdle && served
		if fine || m.Held || m.Contested || m.State != "started" {
			continue
		}
		if ids[m.Because] == nil {
			reasons = append(reasons, m.Because)
		}
		causes[m.Because] = alarm.MachineIdle
		if m.Traffic {
			causes[m.Because] = alarm.MachineLastResort
		}
		ids[m.Because] = append(ids[m.Because], m.ID)
		places[m.Because] = append(places[m.Because], alarm.NodePath(m.Region, m.Worker))
	}
	for _, reason := range reasons {
		a.add(causes[reason], places[reason], alarm.Args{
			"machines": alarm.Abbreviate(ids[reason]), "machine": ids[reason][0], "reason": reason,
		})
	}
}

// explainLackingService adds a problem if machines are routable, and none has the service.
func (a *Answer) explainLackingService() {
	var places []string
	other := ""
	for _, m := range a.Machines {
		if m.Traffic && a.Service != "" {
			return
		}
		if m.lacksService || m.Traffic {
			places = append(places, alarm.NodePath(m.Region, m.Worker))
			e, _ := m.listed.Endpoint()
			if other == "" && len(e.Services) > 0 {
				other = endpoint.Format(e.Services[0])
			}
		}
	}
	switch {
	case len(places) == 0:
	case a.Service == "":
		a.add(alarm.AppHasNoPort, places, nil)
	default:
		a.add(alarm.AppLacksService, places, alarm.Args{"app": a.App, "service": a.Service, "other": other})
	}
}

// explainContested adds the machines that run more than once.
func (a *Answer) explainContested() {
	copies := map[string]map[string]uint64{} // epochs by id and REGION/WORKER
	for _, m := range a.Machines {
		if !m.Contested {
			continue
		}
		if copies[m.ID] == nil {
			copies[m.ID] = map[string]uint64{}
		}
		copies[m.ID][alarm.NodePath(m.Region, m.Worker)] = m.Epoch
	}
	for _, id := range slices.Sorted(maps.Keys(copies)) {
		places := claim.OldestFirst(copies[id])
		first, last := places[0], places[len(places)-1]
		args := alarm.Args{"machine": id, "workers": alarm.JoinNames(places)}
		region, worker, _ := strings.Cut(first, "/")
		other, sameRegion := strings.CutPrefix(last, region+"/")
		switch {
		case len(places) == 1: // the other copy belongs to another app
			a.add(alarm.MachineIdle, places, alarm.Args{
				"machines": id, "machine": id, "reason": "another worker runs a machine with this id",
			})
		case sameRegion:
			args["region"], args["worker"], args["other"] = region, worker, other
			a.add(alarm.MachineContested, places, args)
		default:
			args["worker"], args["other"] = first, last
			a.add(alarm.MachineInRegions, places, args)
		}
	}
}

// explainHolds adds the holds that keep changes of the app from the router's proxies. These
// may then route differently than the list of machines says.
func (a *Answer) explainHolds(holds []canaryadmin.Hold) {
	for i, h := range holds {
		sameWait := func(o canaryadmin.Hold) bool { return !o.Denied && o.App == h.App && o.Region == h.Region }
		if h.App != a.App || !h.Denied && slices.ContainsFunc(holds[:i], sameWait) {
			continue
		}
		cause, args := alarm.AppChangesWait, alarm.Args{
			"subject": "app " + h.App + " in region " + h.Region, "proxies": cmp.Or(alarm.JoinNames(h.Proxies), "proxies"), "rows": h.RowText(),
		}
		if h.Denied {
			cause, args = alarm.MachineDenied, alarm.Args{"row": h.RowText()}
		} else if slices.ContainsFunc(holds[i+1:], sameWait) {
			args["rows"] = "some of them"
		}
		t := alarm.New(cause, []string{a.Router}, args)
		t.SinceMS = h.Since
		a.Attention = append(a.Attention, t)
	}
}

// explainBrokenProxies adds the proxies whose check hangs or fails. They may not route as the answer says.
// With the pool of one edge, only that edge counts.
func (a *Answer) explainBrokenProxies(lines []alarm.Alarm) {
	for _, line := range lines {
		for _, t := range append([]alarm.Alarm{line}, line.Effects...) {
			names := slices.DeleteFunc(slices.Clone(t.Where), func(name string) bool {
				return a.Pool != nil && name != a.Pool.Edge || slices.Contains(a.brokenProxies, name)
			})
			if t.Kind != alarm.ProxyBroken || len(names) == 0 {
				continue
			}
			a.brokenProxies = append(a.brokenProxies, names...)
			if !slices.ContainsFunc(a.Attention, func(o alarm.Alarm) bool { return o.ID == t.ID }) {
				t.Effects = nil
				a.Attention = append(a.Attention, t)
			}
		}
	}
}

// isAt reports whether an alarm, or one that follows from it, is at a place that matches.
func isAt(t alarm.Alarm, match func(place string) bool) bool {
	return slices.ContainsFunc(t.Where, match) ||
		slices.ContainsFunc(t.Effects, func(e alarm.Alarm) bool { return isAt(e, match) })
}

// alarmOf returns the fleet's first alarm that concerns a place, or nil.
func alarmOf(f overview.Fleet, where string) *alarm.Alarm {
	for i, t := range f.Alarms {
		if isAt(t, func(place string) bool { return place == where }) {
			return &f.Alarms[i]
		}
	}
	return nil
}
