package core

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

const (
	homeMemory  = 24 * time.Hour // for how long an app is served after its last machine at home
	maxDeparted = 10_000         // apps that are served for that reason; the latest stay
)

// scope decides which apps a narrowed Core shows. A router may send others: see watch.RoutedUnlisted.
type scope struct {
	asked   func(app string) bool // nil unless Narrow was called
	filters bool                  // false until the first stream, so that the whole last-good file can be looked up

	homeApps map[string]time.Time // since when each has no machine at home; zero while it has one
	hidden   map[string]bool
	served   map[string]bool // see TakeServed

	crowdedOut map[string]bool // see findCrowdedOut
}

// Narrow limits Ready and Append to the apps that the Core Serves, and those for which asked returns
// true. It needs KeepRoutes. Call it after LoadRoutes, and before Load. It reports whether the loaded
// routes come from a Core that was narrowed too.
func (c *Core) Narrow(asked func(app string) bool) (wasNarrowed bool) {
	s := &c.scope
	s.asked = asked
	s.hidden = map[string]bool{}
	s.served = map[string]bool{}
	if s.homeApps != nil {
		return true
	}
	s.homeApps = map[string]time.Time{}
	return false
}

// isNarrowed reports whether Narrow was called.
func (c *Core) isNarrowed() bool { return c.scope.asked != nil }

// Serves reports whether an app claims a route, or ran at home in the last day, as of the last Ready.
func (c *Core) Serves(app string) bool {
	_, atHome := c.scope.homeApps[app]
	return atHome || len(c.routes.claims[app].claims) > 0
}

// HomeApps returns the apps that ran at home in the last day, sorted.
func (c *Core) HomeApps() []string { return slices.Sorted(maps.Keys(c.savedHomeApps())) }

func (c *Core) savedHomeApps() map[string]time.Time {
	if !c.isNarrowed() {
		return nil
	}
	return c.scope.homeApps
}

// TakeServed returns the served apps that have changed since the last call, sorted.
func (c *Core) TakeServed() []string {
	s := &c.scope
	if len(s.served) == 0 {
		return nil
	}
	apps := slices.Sorted(maps.Keys(s.served))
	s.served = map[string]bool{} // a cleared map would keep its size
	return apps
}

// Reconsider must be called when the function of Narrow may have changed its answer about an app.
func (c *Core) Reconsider(app string) {
	if c.isNarrowed() && c.apps[app] != nil && c.scope.hidden[app] != c.hides(app) {
		c.dirty[app] = struct{}{}
	}
}

func (c *Core) hides(app string) bool {
	return c.scope.filters && app != fleet.AllApps && (!c.Serves(app) || c.isCrowdedOut(app)) && !c.scope.asked(app)
}

func (c *Core) isAtHome(app string) bool {
	a := c.apps[app]
	return a != nil && a.parts[c.Place.Home] != nil && len(a.parts[c.Place.Home].claims) > 0
}

// narrow takes the hidden apps out of a result of Ready. It returns nil if nothing is left.
func (c *Core) narrow(ready map[string]*App) map[string]*App {
	if !c.isNarrowed() {
		return ready
	}
	s := &c.scope
	for name, app := range ready { // in any order
		if left, known := s.homeApps[name]; c.isAtHome(name) && (!known || !left.IsZero()) && fleet.App(name).Check() == nil {
			s.homeApps[name] = time.Time{}
			c.routes.encoded = nil
		}
		if delete(s.served, name); c.Serves(name) {
			s.served[name] = true
		}
		wasHidden := s.hidden[name]
		if delete(s.hidden, name); app != nil && c.hides(name) {
			s.hidden[name] = true
			ready[name] = nil
		}
		if wasHidden && ready[name] == nil {
			delete(ready, name)
		}
	}
	if len(ready) == 0 {
		return nil
	}
	return ready
}

// ExpireHomeApps notes which apps have left the home, and forgets them a day later. Call it regularly.
func (c *Core) ExpireHomeApps(now time.Time) {
	apps := c.savedHomeApps()
	var departed []string
	for name, left := range apps { // in any order
		if c.isAtHome(name) {
			continue
		}
		if left.IsZero() || left.After(now) { // the clock may have been set back
			apps[name] = now
			c.routes.encoded = nil
		}
		departed = append(departed, name)
	}
	if len(departed) > maxDeparted {
		slices.SortFunc(departed, func(a, b string) int { return cmp.Or(apps[b].Compare(apps[a]), cmp.Compare(a, b)) })
	}
	for i, name := range departed {
		if i >= maxDeparted || now.Sub(apps[name]) >= homeMemory {
			delete(apps, name)
			c.routes.encoded = nil
			c.Reconsider(name)
		}
	}
}
