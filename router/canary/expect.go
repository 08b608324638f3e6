package canary

import (
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

const (
	giveUpAfter     = 10 * time.Second // without a working canary, until waiting changes go to all
	subscribeWithin = 2 * time.Second  // from the first watcher of a topic until all others have subscribed
	waitForAtLeast  = 3                // canaries that are missing; a bad row may have cost two

	maxPauseCredit = time.Minute // by which pauses of the router can extend a timeout
	maxKnownVisits = 100_000     // apps of canaries that Known looks at, so that it is quick
)

// expectsReturn reports whether a topic without a working canary waits for those that are late or
// have just left. A bad row costs two proxies. If more are missing, the cause is probably a slow
// host or the network, and they will be back soon.
func (c *Core) expectsReturn(t *topic) bool {
	var names []string
	var since time.Duration
	missing := func(name string, at time.Duration) {
		if len(names) < waitForAtLeast && !slices.Contains(names, name) {
			names = append(names, name)
		}
		since = max(since, at)
	}
	for _, w := range t.watchers {
		if w.isCanary() {
			missing(w.Name, w.askedAt)
		}
	}
	for _, w := range c.left { // in any order
		if w.wants(t.App) {
			missing(w.Name, w.silentSince)
		}
	}
	return len(names) == waitForAtLeast && !c.hasWaited(min(since, t.since), giveUpAfter)
}

// expectsSubscriber reports whether a new topic waits for a canary that watches its app. When an
// app appears in a region, each connection subscribes there by itself, in any order.
func (c *Core) expectsSubscriber(t *topic) bool {
	if c.hasWaited(t.watchedAt, subscribeWithin) {
		return false
	}
	for _, w := range c.watchers { // in any order
		if _, subscribed := w.topics[t]; !subscribed && w.isCanary() && w.wants(t.App) {
			return true
		}
	}
	return false
}

// rememberLeft keeps a canary whose connection has ended for expectsReturn.
func (c *Core) rememberLeft(w *watcher) {
	if !w.isCanary() || !w.AllApps && len(w.apps) == 0 {
		return
	}
	silentSince := c.now
	if w.batch != 0 {
		silentSince = w.askedAt
	}
	c.left[w.Name] = &watcher{Hello: w.Hello, apps: w.apps, silentSince: silentSince}
}

// forgetLeft drops the canaries that have had their time to return.
func (c *Core) forgetLeft() {
	maps.DeleteFunc(c.left, func(_ string, w *watcher) bool { return c.hasWaited(w.silentSince, giveUpAfter) })
}

// Known is a canary that a router remembers over its restart.
type Known struct {
	Name    string      `json:"name"`
	AllApps bool        `json:"all_apps,omitempty"`
	Apps    []fleet.App `json:"apps,omitempty"` // in any order
}

// Known returns the canaries that are connected or have just left, sorted by name. For each app it
// names only as many as make the app wait.
func (c *Core) Known() (out []Known) {
	byName := maps.Clone(c.left)
	for _, w := range c.allWatchers() {
		if w.isCanary() {
			byName[w.Name] = w
		}
	}
	ofAll, ofApp, visits := 0, map[fleet.App]int{}, 0
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		k := Known{Name: name, AllApps: byName[name].AllApps}
		for app := range byName[name].apps { // in any order
			if ofAll+ofApp[app] < waitForAtLeast {
				k.Apps = append(k.Apps, app)
				ofApp[app]++
			}
		}
		if k.AllApps || len(k.Apps) > 0 {
			out = append(out, k)
		}
		if k.AllApps {
			ofAll++
		}
		visits += len(byName[name].apps)
		if ofAll == waitForAtLeast || visits >= maxKnownVisits {
			break
		}
	}
	return out
}

// Expect treats the canaries of the router's previous run as if they had just left. Otherwise a
// watcher without a check that reconnects before them would let untried rows pass.
func (c *Core) Expect(known []Known) {
	for _, k := range known {
		w := &watcher{Hello: Hello{Name: k.Name, Checks: true, AllApps: k.AllApps}, apps: map[fleet.App]struct{}{}}
		for _, app := range k.Apps {
			w.apps[app] = struct{}{}
		}
		c.rememberLeft(w)
	}
	c.reviewSoon()
}

// hasWaited is isDue for a timeout that sends untried rows to all. It starts again after a time in
// which the router did not run, because the answers of that time are still unread. It ends even if
// the router pauses all the time.
func (c *Core) hasWaited(since, timeout time.Duration) bool {
	return c.isDue(min(max(since, c.resumedAt), since+maxPauseCredit) + timeout)
}
