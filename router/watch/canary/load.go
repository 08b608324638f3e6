package canary

import (
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// Region has the settings of a region that decide which proxies use its machines.
type Region struct {
	Locality string
	HomeOnly bool
	Draining bool
}

// SetRegions replaces the settings of all regions. The caller must not modify them afterwards.
func (c *Core) SetRegions(regions map[fleet.Region]Region) { c.regions = regions }

// isHome reports whether the topic's region is the home of w.
func (t *topic) isHome(w *watcher) bool { return w.Home == t.Region }

// loaders returns a test for the proxies that would load a topic's untried rows. It follows the
// order of regions in package endpoint. It assumes that each region with machines of the app is
// healthy, so a proxy that only spills into the topic's region does not count.
func (c *Core) loaders(t *topic) func(*watcher) bool {
	own := c.regions[t.Region]
	if own.HomeOnly || !t.hasRow(func(ch *Change) bool { return !ch.HomeOnly }) {
		return t.isHome
	}
	return func(w *watcher) bool {
		switch {
		case w.Home == "" || t.isHome(w) || t.triesRoute && t.takesRoutes(w):
			return true
		case c.serves(w.Home, t.App):
			return false
		case w.Failover != nil:
			i := slices.Index(w.Failover, t.Region)
			return i >= 0 && !slices.ContainsFunc(w.Failover[:i], func(r fleet.Region) bool { return c.exports(r, t.App) })
		}
		near := c.regions[w.Home].Locality
		return near == "" || near == own.Locality || !c.localityExports(near, t.App)
	}
}

// addsRoute reports whether an untried row may give the proxies of other regions a new route.
func (t *topic) addsRoute() bool {
	return t.hasRow(func(ch *Change) bool { return ch.AddsRoute && !ch.HomeOnly })
}

// takesRoutes reports whether a foreign proxy loads the routes of the topic's region.
func (t *topic) takesRoutes(w *watcher) bool {
	return w.Routes && (w.Failover == nil || slices.Contains(w.Failover, t.Region))
}

// serves reports whether a region may have machines of an app that take traffic.
func (c *Core) serves(region fleet.Region, app fleet.App) bool {
	t := c.topics[Topic{region, app}]
	return t != nil && len(t.watchers) > 0 && !t.empty && !c.regions[region].Draining
}

// exports is like serves, for the proxies of other regions.
func (c *Core) exports(region fleet.Region, app fleet.App) bool {
	return c.serves(region, app) && !c.regions[region].HomeOnly
}

func (c *Core) localityExports(locality string, app fleet.App) bool {
	for name, region := range c.regions { // in any order
		if region.Locality == locality && c.exports(name, app) {
			return true
		}
	}
	return false
}
