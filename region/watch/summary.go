package watch

import (
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/region/internal/machines/machineindex"
)

// maxTouchedApps bounds the set of touched apps on a node that no longer takes them.
const maxTouchedApps = 20_000

// Summarize describes the current machines of an app, from memory.
func (x *index) Summarize(app fleet.App) machineindex.Summary {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.machineIndex.Summarize(app, x.hostOf)
}

// TakeTouchedApps returns the apps whose summary may have changed since its last call. If all is set,
// that may be true of any app, and the list has those that have rows.
func (x *index) TakeTouchedApps() (apps []fleet.App, all bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	touched := x.touchedApps
	x.touchedApps = map[fleet.App]bool{}
	if touched == nil {
		return x.machineIndex.Apps(), true
	}
	return slices.Collect(maps.Keys(touched)), false
}

// touchApp notes an app for TakeTouchedApps. x.mu must be held.
func (x *index) touchApp(app fleet.App) {
	if len(x.touchedApps) >= maxTouchedApps {
		x.touchedApps = nil
	}
	if x.touchedApps != nil {
		x.touchedApps[app] = true
	}
}
