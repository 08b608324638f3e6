package cli

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
	"github.com/firebreak-dev/firebreak/router/overview"
)

// findAttention collects the problems that keep traffic away. If the fleet already has a
// trouble about the place, it uses that one, which names the remedy.
func (x *explanation) findAttention(around overview.Fleet, holds []hold) {
	about := map[string]bool{around.Router.Name: !x.Complete}
	for _, r := range x.Regions {
		about["region "+r.Region] = x.explainRegion(r, around, holds)
	}
	for _, m := range x.Machines {
		if m.Routable && m.Suspect && !m.Draining {
			about[trouble.NodePath(m.Region, m.Worker)] = true
		}
	}
	x.explainIdle()
	x.explainLackingService()
	x.explainContested()
	for _, a := range around.Alarms {
		if a.Kind != trouble.Held && isAt(a, func(place string) bool { return about[place] }) { // explainHolds adds those
			x.Attention = append(x.Attention, a)
		}
	}
	x.explainHolds(holds)
}

func (x *explanation) add(cause trouble.Cause, where []string, args trouble.Args) {
	x.Attention = append(x.Attention, trouble.New(cause, slices.Compact(slices.Sorted(slices.Values(where))), args))
}

// explainRegion adds the problems of a region's answer. It reports whether the fleet's troubles
// about the region explain why the answer is not complete.
func (x *explanation) explainRegion(r explainedRegion, around overview.Fleet, holds []hold) (byFleet bool) {
	c, where := x.Coverage[r.Region], []string{"region " + r.Region}
	isHeld := slices.ContainsFunc(holds, func(h hold) bool { return h.Region == r.Region && x.affectedBy(h) })
	switch {
	case c.State == "held":
		x.add(trouble.AppWithdrawalHeld, where, trouble.Args{"region": r.Region})
	case c.Covered():
	case alarmOf(around, where[0]) != nil:
		byFleet = true
	case !isHeld:
		x.add(trouble.AppNotCovered, where, trouble.Args{"region": r.Region, "detail": strings.Trim(r.Because+"; "+c.Detail, "; ")})
	}
	if c.Withheld > 0 {
		x.add(trouble.AppRowsWithheld, where, trouble.Args{"count": strconv.FormatUint(uint64(c.Withheld), 10)})
	}
	return byFleet
}

// explainIdle adds the machines that are started and get no traffic, by reason.
func (x *explanation) explainIdle() {
	var reasons []string
	ids, places := map[string][]string{}, map[string][]string{}
	for _, m := range x.Machines {
		if m.Contested || m.State != "started" || m.Routable && (m.Traffic || m.lacksService) {
			continue
		}
		if ids[m.Because] == nil {
			reasons = append(reasons, m.Because)
		}
		ids[m.Because] = append(ids[m.Because], m.ID)
		places[m.Because] = append(places[m.Because], trouble.NodePath(m.Region, m.Worker))
	}
	for _, reason := range reasons {
		x.add(trouble.MachineIdle, places[reason], trouble.Args{"machines": trouble.Abbreviate(ids[reason]), "machine": ids[reason][0], "reason": reason})
	}
}

// explainContested adds the machines that run more than once.
func (x *explanation) explainContested() {
	copies := map[string][]string{} // REGION/WORKER by id
	for _, m := range x.Machines {
		if m.Contested {
			copies[m.ID] = append(copies[m.ID], trouble.NodePath(m.Region, m.Worker))
		}
	}
	for _, id := range slices.Sorted(maps.Keys(copies)) {
		places := slices.Sorted(slices.Values(copies[id]))
		first, last := places[0], places[len(places)-1]
		args := trouble.Args{"machine": id, "workers": trouble.JoinNames(places)}
		region, worker, _ := strings.Cut(first, "/")
		other, sameRegion := strings.CutPrefix(last, region+"/")
		switch {
		case len(places) == 1: // the other copy belongs to another app
			x.add(trouble.MachineIdle, places, trouble.Args{"machines": id, "machine": id, "reason": "another worker runs a machine with this id"})
		case sameRegion:
			args["region"], args["worker"], args["other"] = region, worker, other
			x.add(trouble.MachineContested, places, args)
		default:
			args["worker"], args["other"] = first, last
			x.add(trouble.MachineInRegions, places, args)
		}
	}
}

// isAt reports whether a trouble, or one that follows from it, is at a place that matches.
func isAt(t trouble.Trouble, match func(place string) bool) bool {
	return slices.ContainsFunc(t.Where, match) || slices.ContainsFunc(t.Effects, func(e trouble.Trouble) bool { return isAt(e, match) })
}

// alarmOf returns the fleet's first trouble that concerns a place, or nil.
func alarmOf(f overview.Fleet, where string) *trouble.Trouble {
	for i, t := range f.Alarms {
		if isAt(t, func(place string) bool { return place == where }) {
			return &f.Alarms[i]
		}
	}
	return nil
}
