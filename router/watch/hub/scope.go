package hub

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/router/watch"
)

// scope narrows a watch of all apps to those of the home, and those with a route. The router keeps no
// history for this: a client adds by name each app that it still serves.
type scope struct {
	states    map[fleet.Region]watch.RoutedState // of the lists that the client watches, as last seen
	waitUntil time.Duration                      // end of patience.RoutedApps, by the monotonic clock
}

// newScope returns nil unless the client asks for a scope.
func newScope(conn Connection) *scope {
	hello := conn.Hello
	if !hello.GetAllApps() || !hello.GetServedOnly() {
		return nil
	}
	return &scope{states: map[fleet.Region]watch.RoutedState{}}
}

// updateScope follows the regions' lists of routed apps. It reports whether the client has all routed
// apps, and whether its list of apps should wait for them.
func (c *Client) updateScope(regions []fleet.Region) (complete, wait bool) {
	s := c.scope
	if s == nil {
		return true, false
	}
	now := c.hub.cfg.Now().Mono
	s.waitUntil = cmp.Or(s.waitUntil, now+patience.RoutedApps)
	complete = true
	for _, region := range slices.Concat(regions, slices.Sorted(maps.Keys(s.states))) { // some may have been removed
		if state := c.followRouted(region); state != 0 && !c.takesAll(region) {
			complete = complete && state == watch.RoutedCurrent
			wait = wait || state == watch.RoutedAwaited && now < s.waitUntil
		}
	}
	return complete, wait
}

// followRouted watches a region's list for as long as the client needs it. It returns the list's state, or zero.
func (c *Client) followRouted(region fleet.Region) (state watch.RoutedState) {
	states := c.scope.states
	before := states[region]
	if c.mayUse(region) && c.hub.cfg.Directory.AppCount(region) > 0 {
		f := c.feed(region)
		if before == 0 {
			f.exchange(func(core *watch.Region) { core.Routed.Watch(c.id) })
			c.untold = append(c.untold, f)
		}
		state = f.routedState()
		states[region] = state
	} else if before != 0 {
		c.feeds[region].Update(func(core *watch.Region) { core.Routed.Unwatch(c.id) })
		delete(states, region)
	}
	if state != before {
		delete(c.leftOut, region)
		c.recheck(directoryChange{region: region})
	}
	return state
}

// mayUse is safe for concurrent use.
func (c *Client) mayUse(region fleet.Region) bool {
	return c.place.MayUse(string(region), c.appStatus(region, "").HomeOnly)
}

// takesAll reports whether a client that watches all apps gets every app of a region.
func (c *Client) takesAll(region fleet.Region) bool {
	return c.scope == nil || region == c.home || c.scope.states[region] == watch.RoutedUnlisted
}

// needsAll is takesAll for other goroutines.
func (c *Client) needsAll(region fleet.Region) bool {
	return c.scope == nil || region == c.home || c.mayUse(region) && c.hub.cfg.Feed(region).routedState() == watch.RoutedUnlisted
}

// hasRoute reports whether an app has a route in a region that the client may use. The directory need not
// have the app, so routes also arrive while the global nodes are down.
func (c *Client) hasRoute(region fleet.Region, app fleet.App) (has bool) {
	if c.scope.states[region] == 0 {
		return false
	}
	if st := c.appStatus(region, app); st.Class > 0 || !st.MayPrune() {
		c.feeds[region].Read(func(core *watch.Region) { has = core.Routed.Has(app) })
	}
	return has
}

// inScope reports whether some region gives the client a reason to watch an app.
func (c *Client) inScope(app fleet.App) bool {
	return slices.ContainsFunc(c.regions(), func(region fleet.Region) bool {
		return c.takesAll(region) && c.appStatus(region, app).Class > 0 || c.scope != nil && c.hasRoute(region, app)
	})
}

// addRoutedApps starts to watch the routed apps that a change concerns, however many other apps the region has.
func (c *Client) addRoutedApps(p directoryChange) {
	if c.scope == nil || c.scope.states[p.region] == 0 {
		return
	}
	apps := []fleet.App{p.app}
	if p.app == "" {
		c.feeds[p.region].Read(func(core *watch.Region) { apps = core.Routed.Apps() })
	}
	apps = slices.DeleteFunc(apps, func(app fleet.App) bool { return c.session.Watches(app) || !c.hasRoute(p.region, app) })
	c.addImplicit(p.region, apps...)
}

func (f *Feed) routedState() (state watch.RoutedState) {
	f.Read(func(core *watch.Region) { state = core.Routed.State() })
	return state
}
