package core

import (
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/route"
)

// An app is crowded out if it has no route, and claims routes only in regions that have reached MaxForeign.
// A narrowed Core hides it like an app without a claim. Otherwise the private listener would load all apps
// of a flood, although the edge has refused their routes.

// findCrowdedOut must be called after each decision of the routes.
func (s *Scope) findCrowdedOut() {
	c := s.c
	if !s.isNarrowed() || c.MaxForeign == 0 || c.Place.Home == "" {
		return
	}
	routed := map[string]bool{}
	ofRegion := map[string]int{}
	for _, r := range c.Routes.table.All() {
		routed[r.App] = true
		ofRegion[r.Region]++
	}
	hasRoom := func(one route.Claim) bool { return one.Region == c.Place.Home || ofRegion[one.Region] < c.MaxForeign }
	before := s.crowdedOut
	s.crowdedOut = map[string]bool{}
	for app, a := range c.Routes.claims { // in any order
		if !routed[app] && !slices.ContainsFunc(a.claims, hasRoom) {
			s.crowdedOut[app] = true
		}
		if s.crowdedOut[app] != before[app] {
			s.Reconsider(app)
		}
	}
}

func (s *Scope) isCrowdedOut(app string) bool {
	_, atHome := s.homeApps[app]
	return s.crowdedOut[app] && !atHome
}
