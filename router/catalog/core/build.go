package core

import (
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// Ready returns the apps that changed since the last call. The value is nil if nothing is
// known of the app any more.
func (c *Core) Ready() map[string]*App {
	c.Home.update()
	c.work = c.Probes.work
	c.Probes.work = 0
	if len(c.dirty) == 0 {
		return nil
	}
	out := make(map[string]*App, len(c.dirty))
	for name := range c.dirty { // in any order
		out[name] = c.build(name)
		c.Trials.PoolChanged(name, c.now)
	}
	if clear(c.dirty); len(out) > 8 {
		c.dirty = map[string]struct{}{} // a map keeps its size, and each later call would read all of it
	}
	if all := c.apps[fleet.AllApps]; all != nil && !all.wasCovered && all.announced && all.announcedComplete && c.Home.hasApps() && c.everyAppWasCovered() {
		all.wasCovered = true
		out[fleet.AllApps] = c.build(fleet.AllApps)
	}
	return c.Scope.filter(out)
}

// Work returns how many apps, parts of apps and claims the last call of Ready has read.
// It includes the unconfirmed machines that Probes has reviewed since the call before.
func (c *Core) Work() int { return c.work }

// everyAppWasCovered reports whether every announced app has had an answer of all regions.
// The list of all apps counts as covered only from then on: a region may report its apps to
// the global nodes, and yet not answer the router.
func (c *Core) everyAppWasCovered() bool {
	for name, a := range c.apps { // in any order
		if name != fleet.AllApps && a.everAnnounced && !a.wasCovered {
			return false
		}
	}
	return true
}

func (c *Core) build(name string) *App {
	a := c.apps[name]
	if a == nil {
		return nil
	}
	out := &App{Whole: a.everAnnounced, StaleSince: a.home.staleSince}
	claims, current := 0, a.chosen.regionsVersion == c.regions.version
	for region, p := range a.parts { // in any order
		if region != c.Place.Home {
			out.StaleSince = earlier(out.StaleSince, p.staleSince)
		}
		if p.held > 0 && c.mayUse(region) && !c.Home.takesFromNode(region) {
			out.Idle += p.held
		}
		claims += len(p.claims)
		current = current && (len(p.claims) == 0 || p.isChosen && p.contact == c.contactOf(a, region))
	}
	c.work += 1 + len(a.parts)
	if !current || claims != a.chosen.claims { // without a new claim, only their number shows that one has gone
		chooser{c, name, a, claims}.choose()
	}
	out.Endpoints, out.Unhealthy, out.Candidates = a.chosen.endpoints, a.chosen.unhealthy, a.chosen.candidates
	out.Asleep = a.chosen.asleep
	out.Idle += a.chosen.idle
	out.Covered = c.complete(a, false) || name == fleet.AllApps && a.wasCovered && a.announced && a.announcedComplete
	if len(out.Endpoints) == 0 && name != fleet.AllApps {
		out.ComingSince = a.comingSince(c.Home)
		if !out.Covered {
			out.StaleSince = earlier(out.StaleSince, c.unprovenSince(a))
		}
	}
	a.wasCovered = a.wasCovered || out.Covered || c.complete(a, true) // one app's wait must not keep a new edge from starting
	out.WasCovered, out.Complete = a.wasCovered, out.Covered && (len(out.Endpoints) > 0 || out.Idle == 0)
	return out
}

func sameSlice(a, b []Endpoint) bool { return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0]) }

// shrink returns s without much spare capacity, because most apps change rarely.
func shrink[T any](s []T) []T {
	if 4*len(s) < 3*cap(s) {
		return slices.Clone(s)
	}
	return s
}

// AfterRoutes completes a result of Ready with the apps that the next call of Routes.Table has hidden or shown.
// So a proxy never gets a route without its app.
func (c *Core) AfterRoutes(ready map[string]*App) map[string]*App {
	if len(c.dirty) == 0 {
		return ready
	}
	before := c.work
	more := c.Ready()
	c.work += before // the caller paces itself by the cost of all three calls
	if ready == nil {
		return more
	}
	maps.Copy(ready, more)
	return ready
}
