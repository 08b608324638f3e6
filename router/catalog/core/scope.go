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

// Scope decides which apps a narrowed Core shows. A router may send others: see watch.RoutedUnlisted.
type Scope struct {
	c       *Core
	asked   func(app string) bool // nil unless Narrow was called
	filters bool                  // false until the first stream, so that the whole last-good file can be looked up

	homeApps map[string]time.Time // since when each has no machine at home; zero while it has one
	hidden   map[string]bool
	served   map[string]bool // see TakeServed

	crowdedOut map[string]bool // see findCrowdedOut
}

// Narrow limits Ready and Append to the apps that the Scope Serves, and those for which asked returns
// true. It needs KeepRoutes. Call it after Routes.Load, and before Core.Load. It reports whether the loaded
// routes come from a Core that was narrowed too.
func (s *Scope) Narrow(asked func(app string) bool) (wasNarrowed bool) {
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
func (s *Scope) isNarrowed() bool { return s.asked != nil }

// Serves reports whether an app claims a route, or ran at home in the last day, as of the last Ready.
func (s *Scope) Serves(app string) bool {
	_, atHome := s.homeApps[app]
	return atHome || len(s.c.Routes.claims[app].claims) > 0
}

// HomeApps returns the apps that ran at home in the last day, sorted.
func (s *Scope) HomeApps() []string { return slices.Sorted(maps.Keys(s.savedHomeApps())) }

func (s *Scope) savedHomeApps() map[string]time.Time {
	if !s.isNarrowed() {
		return nil
	}
	return s.homeApps
}

// TakeServed returns the served apps that have changed since the last call, sorted.
func (s *Scope) TakeServed() []string {
	if len(s.served) == 0 {
		return nil
	}
	apps := slices.Sorted(maps.Keys(s.served))
	s.served = map[string]bool{} // a cleared map would keep its size
	return apps
}

// Reconsider must be called when the function of Narrow may have changed its answer about an app.
func (s *Scope) Reconsider(app string) {
	if s.isNarrowed() && s.c.apps[app] != nil && s.hidden[app] != s.hides(app) {
		s.c.dirty[app] = struct{}{}
	}
}

func (s *Scope) hides(app string) bool {
	return s.filters && app != fleet.AllApps && (!s.Serves(app) || s.isCrowdedOut(app)) && !s.asked(app)
}

// filter takes the hidden apps out of a result of Ready. It returns nil if nothing is left.
func (s *Scope) filter(ready map[string]*App) map[string]*App {
	if !s.isNarrowed() {
		return ready
	}
	for name, app := range ready { // in any order
		if left, known := s.homeApps[name]; s.c.isAtHome(name) && (!known || !left.IsZero()) && fleet.App(name).Check() == nil {
			s.homeApps[name] = time.Time{}
			s.c.Routes.encoded = nil
		}
		if delete(s.served, name); s.Serves(name) {
			s.served[name] = true
		}
		wasHidden := s.hidden[name]
		if delete(s.hidden, name); app != nil && s.hides(name) {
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
func (s *Scope) ExpireHomeApps(now time.Time) {
	apps := s.savedHomeApps()
	var departed []string
	for name, left := range apps { // in any order
		if s.c.isAtHome(name) {
			continue
		}
		if left.IsZero() || left.After(now) { // the clock may have been set back
			apps[name] = now
			s.c.Routes.encoded = nil
		}
		departed = append(departed, name)
	}
	if len(departed) > maxDeparted {
		slices.SortFunc(departed, func(a, b string) int { return cmp.Or(apps[b].Compare(apps[a]), cmp.Compare(a, b)) })
	}
	for i, name := range departed {
		if i >= maxDeparted || now.Sub(apps[name]) >= homeMemory {
			delete(apps, name)
			s.c.Routes.encoded = nil
			s.Reconsider(name)
		}
	}
}
