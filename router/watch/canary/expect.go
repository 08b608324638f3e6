package canary

import (
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

const (
	waitForAtLeast = 3       // canaries that are missing; a bad row may have cost two
	maxKnownVisits = 100_000 // apps of canaries that Known looks at, so that it is quick
)

// expects reports whether a topic waits for a group of proxies in which no canary works.
func (c *Core) expects(t *topic, group func(*watcher) bool) bool {
	return c.expectsReturn(t, group) || c.expectsSubscriber(t, group)
}

// expectsReturn reports whether a topic without a working canary waits for those that are late or
// have just left. A bad row costs two proxies. If more are missing, the cause is probably a slow
// host or the network, and they will be back soon.
func (c *Core) expectsReturn(t *topic, group func(*watcher) bool) bool {
	var names []string
	var since time.Duration
	missing := func(name string, at time.Duration) {
		if len(names) < waitForAtLeast && !slices.Contains(names, name) {
			names = append(names, name)
		}
		since = max(since, at)
	}
	for _, w := range t.watchers {
		if w.isCanary() && group(w) {
			missing(w.Name, w.askedAt)
		}
	}
	for _, w := range c.left { // in any order
		if w.wants(t) && group(w) {
			missing(w.Name, w.silentSince)
		}
	}
	return len(names) == waitForAtLeast && !c.reached(c.timeout(min(since, t.since), giveUpAfter))
}

// expectsSubscriber reports whether a new topic waits for a canary that watches its app. When an
// app appears in a region, each connection subscribes there by itself, in any order.
func (c *Core) expectsSubscriber(t *topic, group func(*watcher) bool) bool {
	if c.reached(c.timeout(t.watchedAt, subscribeWithin)) {
		return false
	}
	for _, w := range c.watchers { // in any order
		if _, subscribed := w.topics[t]; !subscribed && w.isCanary() && w.wants(t) && group(w) {
			return true
		}
	}
	return false
}

// rememberLeft keeps a canary whose connection has ended for expectsReturn. The watch abroad stands
// for both watches of a proxy.
func (c *Core) rememberLeft(w *watcher) {
	if !w.isCanary() || w.Part == AtHome || !w.AllApps && !w.Routes && len(w.apps) == 0 {
		return
	}
	silentSince := c.now
	if w.batch != 0 {
		silentSince = w.askedAt
	}
	c.left[w.Name] = &watcher{Hello: w.Hello, apps: w.apps, silentSince: silentSince}
	c.left[w.Name].Part = Whole
}

// forgetLeft drops the canaries that have had their time to return.
func (c *Core) forgetLeft() {
	for name, w := range c.left { // in any order
		end := c.timeout(w.silentSince, giveUpAfter)
		if c.reached(end) {
			delete(c.left, name)
		}
		c.reviewBy(end)
	}
}

// Known is a canary that a router remembers over its restart.
type Known struct {
	Name    string       `json:"name"`
	Home    fleet.Region `json:"home,omitempty"`
	AllApps bool         `json:"all_apps,omitempty"`
	Routes  bool         `json:"routes,omitempty"`
	Apps    []fleet.App  `json:"apps,omitempty"` // in any order
}

// Known returns the canaries that are connected or have just left, sorted by name. For each app and
// home it names only as many as make the app wait.
func (c *Core) Known() (out []Known) {
	byName := maps.Clone(c.left)
	for _, w := range c.allWatchers() {
		if w.isCanary() && w.Part != AtHome {
			byName[w.Name] = w
		}
	}
	ofAll := map[fleet.Region]int{} // by home
	ofApp := map[Topic]int{}
	visits := 0
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		w := byName[name]
		if ofAll[w.Home] == waitForAtLeast || visits >= maxKnownVisits {
			continue
		}
		k := Known{Name: name, Home: w.Home, AllApps: w.AllApps, Routes: w.Routes}
		for app := range w.apps { // in any order
			if key := (Topic{w.Home, app}); ofAll[w.Home]+ofApp[key] < waitForAtLeast {
				k.Apps = append(k.Apps, app)
				ofApp[key]++
			}
		}
		if k.AllApps || len(k.Apps) > 0 {
			out = append(out, k)
		}
		if k.AllApps {
			ofAll[w.Home]++
		}
		visits += len(w.apps)
	}
	return out
}

// Expect treats the canaries of the router's previous run as if they had just left. Otherwise a
// watcher without a check that reconnects before them would let untried rows pass.
func (c *Core) Expect(known []Known) {
	for _, k := range known {
		w := &watcher{Hello: Hello{Name: k.Name, Checks: true, AllApps: k.AllApps, Routes: k.Routes, Home: k.Home}, apps: map[fleet.App]struct{}{}}
		for _, app := range k.Apps {
			w.apps[app] = struct{}{}
		}
		c.hasHomes = c.hasHomes || k.Home != ""
		c.rememberLeft(w)
	}
	c.reviewSoon()
}
