package core

import (
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// noteSpill stores how much of an app's traffic leaves the home, where it goes, and why. It must be called
// after each choice.
func (c *Core) noteSpill(name string, a *app, r roster) {
	home := r.regions.of(c.Place.Home)
	percent := 0
	if a.ranAtHome {
		percent = worstSpill(a.chosen.endpoints, r, home)
	}
	c.noteDestinations(name, a, a.chosen.endpoints, percent)
	c.setSpill(name, percent)
	var fault spillFault
	if percent > 0 {
		fault = spillFault{withdrawn: home.current == 0, failing: anyFails(endpoint.HomeOf(r.candidates))}
	}
	c.reportChanged = c.reportChanged || fault != a.spillFault
	a.spillFault = fault
}

// setSpill stores which percentage of an app's traffic leaves the home.
func (c *Core) setSpill(name string, percent int) {
	if c.spills[name] == percent {
		return
	}
	c.reportChanged = true
	if percent == 0 {
		delete(c.spills, name)
	} else {
		c.spills[name] = percent
	}
}

// minShareChange is by how many points a region's share of a spill must change to be reported. Otherwise each
// machine that starts abroad would cause a report.
const minShareChange = 5

// noteDestinations stores the percentage of an app's traffic that each other region gets. It must be called
// before setSpill.
func (c *Core) noteDestinations(name string, a *app, offered []Endpoint, percent int) {
	if percent == 0 {
		a.spillsTo = nil
		return
	}
	to := endpoint.Destinations(offered, percent)
	isNear := func(x, y int) bool { return max(x-y, y-x) < minShareChange }
	if percent != c.spills[name] || !maps.EqualFunc(to, a.spillsTo, isNear) {
		a.spillsTo = to
		c.reportChanged = true
	}
}

// spillFault tells a spill that follows from a fault from one that follows from a drain or a deploy.
type spillFault struct {
	withdrawn bool // the home has no machine of the app
	failing   bool // a machine in the home fails its checks or the probes
}

// noteLeftHome must be called after each decision of the routes.
func (c *Core) noteLeftHome() {
	left := map[string]bool{}
	for _, r := range c.routes.table.All() {
		if !r.LeftHome.IsZero() {
			left[r.App] = true
		}
	}
	for name := range c.spills { // in any order
		c.reportChanged = c.reportChanged || left[name] != c.routes.leftHome[name]
	}
	c.routes.leftHome = left
}

// faultOf returns the fault to report for an app that spills. A withdrawal counts only for the day in which
// a route remembers it. After that the app has moved, and without a route it may be a job.
func (c *Core) faultOf(name string) spillFault {
	fault := c.apps[name].spillFault
	fault.withdrawn = fault.withdrawn && c.routes.leftHome[name]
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

// Spilling returns how many apps of the home send traffic to other regions, as of the last Ready.
func (c *Core) Spilling() int { return len(c.spills) }

// TakeReportChanged reports whether the result of Describe has changed since the last call.
func (c *Core) TakeReportChanged() bool {
	changed := c.reportChanged
	c.reportChanged = false
	return changed
}

// Describe adds the proxy's place, its spills, the source of its home's machines and the findings of its probes to a report.
func (c *Core) Describe(report *routerv1.EdgeReport) {
	report.Place = c.place().Proto()
	report.HomeFallback = c.Home.fallback
	c.probes.describe(report)
	c.regions.describe(report)
	apps := c.spillsByUrgency()
	for _, app := range apps[:min(len(apps), endpoint.MaxSpills)] {
		report.Spills = append(report.Spills, c.describeSpill(app))
	}
}

func (c *Core) describeSpill(name string) *routerv1.Spill {
	a := c.apps[name]
	fault := c.faultOf(name)
	out := &routerv1.Spill{
		App: name, Percent: uint32(c.spills[name]), Withdrawn: fault.withdrawn, Failing: fault.failing,
		Moved: a.spillFault.withdrawn && !fault.withdrawn,
	}
	for _, region := range slices.Sorted(maps.Keys(a.spillsTo)) {
		out.To = append(out.To, &routerv1.SpillShare{Region: region, Percent: uint32(a.spillsTo[region])})
	}
	return out
}

// spillsByUrgency returns the apps that spill, those with a fault first: ended jobs must not fill the report.
func (c *Core) spillsByUrgency() []string {
	var faulty, others []string
	for _, name := range slices.Sorted(maps.Keys(c.spills)) {
		if c.faultOf(name) == (spillFault{}) {
			others = append(others, name)
		} else {
			faulty = append(faulty, name)
		}
	}
	return append(faulty, others...)
}
