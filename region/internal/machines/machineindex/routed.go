package machineindex

import "github.com/firebreak-dev/firebreak/internal/fleet"

// AppSet is a set of apps. It is never modified.
type AppSet struct{ Has map[fleet.App]bool }

// markRouted notes that a claim has a route, until its row is replaced.
func (x *Index) markRouted(e *entry) {
	x.routed.add(e.app.Value(), e)
	if x.routedApps != nil && !x.routedApps.Has[e.app.Value()] {
		x.routedApps = nil
	}
}

// RoutedApps returns the apps that have a row with a route. It returns the same pointer until they change.
func (x *Index) RoutedApps() *AppSet {
	if x.routedApps == nil || len(x.routedApps.Has) != len(x.routed) {
		x.routedApps = &AppSet{Has: make(map[fleet.App]bool, len(x.routed))}
		for app := range x.routed { // in any order
			x.routedApps.Has[app] = true
		}
	}
	return x.routedApps
}
