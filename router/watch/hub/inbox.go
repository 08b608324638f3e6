package hub

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// maxNewApps is the number of waiting changes from which on new apps are noted as a change
// of their whole region. It bounds the changes of a client that watches all apps and reads
// nothing.
const maxNewApps = 1000

// directoryChange says that a region's status for an app may have changed; an empty app
// means any app.
type directoryChange struct {
	region fleet.Region
	app    fleet.App
}

// inbox collects the work that others have for one client. The changes are a set, so their
// number is bounded. Safe for concurrent use.
type inbox struct {
	wake    func()
	allApps bool // the client watches every app

	mu      Locker // guards the fields below
	apps    map[fleet.App]struct{}
	changes map[directoryChange]struct{}
	regions []fleet.Region            // that have events for the client, in the order of their turns
	release []*routerv1.WatchResponse // orders to try a withheld row again
	proxy   Proxy                     // as the client has last described itself
}

func (in *inbox) addApp(app fleet.App) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.apps[app] = struct{}{}
}

func (in *inbox) removeApp(app fleet.App) {
	in.mu.Lock()
	defer in.mu.Unlock()
	delete(in.apps, app)
}

func (in *inbox) appCount() int {
	in.mu.Lock()
	defer in.mu.Unlock()
	return len(in.apps)
}

// addChange adds a change if it concerns a watched app.
func (in *inbox) addChange(p directoryChange) {
	in.mu.Lock()
	_, watched := in.apps[p.app]
	if !watched && in.allApps && len(in.changes) >= maxNewApps {
		p.app = ""
	}
	wanted := watched || in.allApps || p.app == ""
	if wanted {
		in.changes[p] = struct{}{}
	}
	in.mu.Unlock()
	if wanted {
		in.wake()
	}
}

func (in *inbox) takeChanges() []directoryChange {
	in.mu.Lock()
	defer in.mu.Unlock()
	if len(in.changes) == 0 {
		return nil
	}
	defer clear(in.changes)
	return slices.SortedFunc(maps.Keys(in.changes), func(a, b directoryChange) int {
		return cmp.Or(cmp.Compare(a.region, b.region), cmp.Compare(a.app, b.app))
	})
}

// addRegion notes that a region has events.
func (in *inbox) addRegion(region fleet.Region) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if !slices.Contains(in.regions, region) {
		in.regions = append(in.regions, region)
	}
}

// takeRegions takes the first n regions, and reports whether there are more.
func (in *inbox) takeRegions(n int) (regions []fleet.Region, more bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if len(in.regions) <= n {
		regions, in.regions = in.regions, nil
		return regions, false
	}
	regions, in.regions = in.regions[:n], in.regions[n:]
	return regions, true
}

func (in *inbox) addRelease(release *routerv1.WatchResponse) {
	in.mu.Lock()
	if in.proxy.State != nil && len(in.release) < maxWithheld {
		in.release = append(in.release, release)
	}
	in.mu.Unlock()
	in.wake()
}

func (in *inbox) takeReleases() []*routerv1.WatchResponse {
	in.mu.Lock()
	defer in.mu.Unlock()
	out := in.release
	in.release = nil
	return out
}

func (in *inbox) setProxy(p Proxy, now time.Duration) {
	in.mu.Lock()
	defer in.mu.Unlock()
	p.BrokenSince = now
	if in.proxy.IsBroken() {
		p.BrokenSince = in.proxy.BrokenSince
	}
	in.proxy = p
}

func (in *inbox) getProxy() Proxy {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.proxy
}
