package watch

import (
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// Unproven holds the watched apps that the directory does not have in a region but cannot
// rule out there either.
type Unproven struct {
	regions map[fleet.Region]*unprovenRegion
}

type unprovenRegion struct {
	apps  map[fleet.App]*unprovenApp
	queue []fleet.App // apps to subscribe when the region's limit allows it; some may be resolved already
}

type unprovenApp struct {
	told   bool // the client was told that the region may run the app
	queued bool // in queue
	asked  bool // no proof of the directory rules it out: see Session.AskRegions
}

func newUnproven() *Unproven { return &Unproven{regions: map[fleet.Region]*unprovenRegion{}} }

func (d *Unproven) add(app fleet.App, region fleet.Region) *unprovenApp {
	r := d.regions[region]
	if r == nil {
		r = &unprovenRegion{apps: map[fleet.App]*unprovenApp{}}
		d.regions[region] = r
	}
	if r.apps[app] == nil {
		r.apps[app] = &unprovenApp{}
	}
	return r.apps[app]
}

// enqueue adds an app to the region's queue, unless it is there already.
func (d *Unproven) enqueue(app fleet.App, region fleet.Region) {
	if one := d.add(app, region); !one.queued {
		one.queued = true
		d.regions[region].queue = append(d.regions[region].queue, app)
	}
}

// remove removes an app, and reports whether the client was told about it.
func (d *Unproven) remove(app fleet.App, region fleet.Region) (told bool) {
	r := d.regions[region]
	if r == nil || r.apps[app] == nil {
		return false
	}
	told = r.apps[app].told
	if delete(r.apps, app); len(r.apps) == 0 {
		delete(d.regions, region)
	}
	return told
}

// Regions returns the regions, sorted.
func (d *Unproven) Regions() []fleet.Region { return slices.Sorted(maps.Keys(d.regions)) }

// Apps returns the apps that a proof of the directory would rule out in a region, sorted.
func (d *Unproven) Apps(region fleet.Region) (apps []fleet.App) {
	if r := d.regions[region]; r != nil {
		for app, one := range r.apps { // in any order
			if !one.asked {
				apps = append(apps, app)
			}
		}
	}
	slices.Sort(apps)
	return apps
}

// Next removes the first app from a region's queue and returns it.
func (d *Unproven) Next(region fleet.Region) (fleet.App, bool) {
	r := d.regions[region]
	for r != nil && len(r.queue) > 0 {
		app := r.queue[0]
		r.queue = r.queue[1:]
		if one := r.apps[app]; one != nil && one.queued {
			one.queued = false
			return app, true
		}
	}
	return "", false
}
