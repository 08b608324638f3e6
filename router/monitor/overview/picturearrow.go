package overview

import (
	"cmp"
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// Arrow is traffic that leaves a home for one region, or a closed path between two regions.
type Arrow struct {
	From     string      `json:"from" doc:"the home of the edges"`
	To       string      `json:"to" doc:"empty if the traffic goes to more than four regions, or if the edge does not say where it goes"`
	Closed   bool        `json:"closed" doc:"an edge cannot reach the region; the arrow then has no share"`
	Level    alarm.Level `json:"level" doc:"of the app's problem in the home; empty if it has none, as in a drain or a deploy"`
	App      string      `json:"app" doc:"the worst app that takes this way"`
	Percent  int         `json:"percent" doc:"the share of the app's traffic that the edge's weights send this way; it is no count of requests"`
	MoreApps int         `json:"more_apps" doc:"how many other apps are known to take this way"`
	Edge     string      `json:"edge" doc:"the edge that reports it; of several, the one with the largest spill"`

	leaves int // percent of the app's traffic, to all regions
}

// maxArrows keeps the picture readable. A region's apps and closed paths also say what its arrows do.
const maxArrows = 12

// spill is the largest spill of an app among the edges of one home.
type spill struct {
	*routerv1.Spill
	edge string
}

// spillsByHome returns the spills that the connected edges report. An app that has moved away has no home to leave.
func (f *Fleet) spillsByHome() map[string][]spill {
	type key struct{ home, app string }
	largest := map[key]spill{}
	known := f.regionNames()
	for _, e := range f.Edges {
		if e.State != alarm.Alive || !known[e.Home] {
			continue
		}
		for _, s := range e.Report.GetSpills() {
			k := key{e.Home, s.GetApp()}
			if !s.GetMoved() && s.GetPercent() > largest[k].GetPercent() && fleet.App(k.app).Check() == nil {
				largest[k] = spill{s, e.Name}
			}
		}
	}
	out := map[string][]spill{}
	for k, s := range largest { // in any order
		if slices.ContainsFunc(s.GetTo(), func(to *routerv1.SpillShare) bool { return !known[to.GetRegion()] }) {
			s.Spill = &routerv1.Spill{App: k.app, Percent: s.GetPercent()} // the picture lacks a destination
		}
		out[k.home] = append(out[k.home], s)
	}
	return out
}

// closedArrows returns an arrow for each closed path of each edge. It is from "" if the edge has no home.
func (f *Fleet) closedArrows() (out []Arrow) {
	known := f.regionNames()
	for _, e := range f.Edges {
		for _, path := range e.ClosedPaths {
			a := Arrow{To: path.Region, Closed: true, App: path.App, Edge: e.Name}
			if known[e.Home] {
				a.From = e.Home
			}
			out = append(out, a)
		}
	}
	return out
}

func (f *Fleet) regionNames() map[string]bool {
	names := map[string]bool{}
	for _, r := range f.Regions {
		names[r.Name] = true
	}
	return names
}

// arrowsOf returns the arrows between regions, those from the worst regions first.
// All apps that take the same way share one.
func arrowsOf(spills map[string][]spill, byRegion map[string]problems, closed []Arrow) []Arrow {
	all := slices.DeleteFunc(slices.Clone(closed), func(a Arrow) bool { return a.From == "" || a.From == a.To })
	for _, home := range slices.Sorted(maps.Keys(spills)) {
		all = append(all, spillArrows(home, spills[home], byRegion[home])...)
	}
	slices.SortStableFunc(all, func(a, b Arrow) int {
		return cmp.Or(byRegion[a.From].level().Rank()-byRegion[b.From].level().Rank(), compareArrows(a, b))
	})
	out := []Arrow{}
	index := map[Arrow]int{}
	for _, a := range all {
		way := Arrow{From: a.From, To: a.To, Closed: a.Closed}
		if i, ok := index[way]; !ok {
			index[way] = len(out)
			out = append(out, a)
		} else if !a.Closed {
			out[i].MoreApps++
		}
	}
	return out
}

// spillArrows returns an arrow for each app and destination.
func spillArrows(home string, spills []spill, own problems) (out []Arrow) {
	apps := own.apps()
	for _, s := range spills {
		a := Arrow{From: home, Level: apps[s.GetApp()].Level, App: s.GetApp(), Percent: int(s.GetPercent()), Edge: s.edge}
		a.leaves = a.Percent
		if len(s.GetTo()) == 0 {
			out = append(out, a)
		}
		for _, to := range s.GetTo() {
			a.To = to.GetRegion()
			a.Percent = int(to.GetPercent())
			out = append(out, a)
		}
	}
	return out
}

// compareArrows puts closed paths first, and then the worst and largest spills. It ignores the share of
// a destination, so that the arrows of one home name the same app, and their shares add up.
func compareArrows(a, b Arrow) int {
	rank := func(a Arrow) int {
		if a.Closed {
			return -1
		}
		return a.Level.Rank()
	}
	return cmp.Or(rank(a)-rank(b), b.leaves-a.leaves, cmp.Compare(a.From, b.From), CompareNames(a.App, b.App), cmp.Compare(a.To, b.To))
}
