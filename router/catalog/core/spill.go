package core

import (
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// spills records the apps of the home that send traffic to other regions.
type spills struct {
	c        *Core
	byApp    map[string]spill
	leftHome map[string]bool // the apps with a route that the home has stopped claiming within a day
}

// spill says how much of an app's traffic leaves the home, where it goes, and why.
type spill struct {
	percent int
	to      map[string]int // the percentage of the app's traffic that each other region gets
	fault   spillFault
}

// spillFault tells a spill that follows from a fault from one that follows from a drain or a deploy.
type spillFault struct {
	withdrawn bool // the home has no machine of the app
	failing   bool // a machine in the home fails its checks or the probes
}

// minShareChange is by how many points a region's share of a spill must change to be reported. Otherwise each
// machine that starts abroad would cause a report.
const minShareChange = 5

// note must be called after each choice of an app's endpoints.
func (s *spills) note(name string, a *app, r roster) {
	home := r.regions.of(s.c.Place.Home)
	percent := 0
	if a.ranAtHome {
		percent = worstSpill(a.chosen.endpoints, r, home)
	}
	if percent == 0 {
		s.end(name)
		return
	}
	before := s.byApp[name]
	next := spill{
		percent: percent, to: endpoint.Destinations(a.chosen.endpoints, percent),
		fault: spillFault{withdrawn: home.current == 0, failing: anyFails(endpoint.HomeOf(r.candidates))},
	}
	isNear := func(x, y int) bool { return max(x-y, y-x) < minShareChange }
	if next.percent != before.percent || next.fault != before.fault || !maps.EqualFunc(next.to, before.to, isNear) {
		s.byApp[name] = next
		s.c.reportChanged = true
	}
}

// end notes that no traffic of an app leaves the home.
func (s *spills) end(name string) {
	if _, spilled := s.byApp[name]; spilled {
		delete(s.byApp, name)
		s.c.reportChanged = true
	}
}

// noteRoutes must be called after each decision of the routes.
func (s *spills) noteRoutes(table *route.Table) {
	left := map[string]bool{}
	for _, r := range table.All() {
		if !r.LeftHome.IsZero() {
			left[r.App] = true
		}
	}
	for name := range s.byApp { // in any order
		s.c.reportChanged = s.c.reportChanged || left[name] != s.leftHome[name]
	}
	s.leftHome = left
}

// faultOf returns the fault to report for an app that spills. A withdrawal counts only for the day in which
// a route remembers it. After that the app has moved, and without a route it may be a job.
func (s *spills) faultOf(name string) spillFault {
	fault := s.byApp[name].fault
	fault.withdrawn = fault.withdrawn && s.leftHome[name]
	return fault
}

// anyFails reports whether a started machine of the home fails. Such machines are last.
func anyFails(atHome []Endpoint) bool {
	for i := len(atHome) - 1; i >= 0 && atHome[i].Failing; i-- {
		if endpoint.Started(&atHome[i]) {
			return true
		}
	}
	return false
}

// describe adds the spills to a report.
func (s *spills) describe(report *routerv1.EdgeReport) {
	apps := s.byUrgency()
	for _, name := range apps[:min(len(apps), endpoint.MaxSpills)] {
		one := s.byApp[name]
		fault := s.faultOf(name)
		out := &routerv1.Spill{
			App: name, Percent: uint32(one.percent), Withdrawn: fault.withdrawn, Failing: fault.failing,
			Moved: one.fault.withdrawn && !fault.withdrawn,
		}
		for _, region := range slices.Sorted(maps.Keys(one.to)) {
			out.To = append(out.To, &routerv1.SpillShare{Region: region, Percent: uint32(one.to[region])})
		}
		report.Spills = append(report.Spills, out)
	}
}

// byUrgency returns the apps that spill, those with a fault first: ended jobs must not fill the report.
func (s *spills) byUrgency() []string {
	var faulty, others []string
	for _, name := range slices.Sorted(maps.Keys(s.byApp)) {
		if s.faultOf(name) == (spillFault{}) {
			others = append(others, name)
		} else {
			faulty = append(faulty, name)
		}
	}
	return append(faulty, others...)
}
