package canary

import (
	"maps"
	"slices"
	"time"
)

const (
	giveUpAfter     = 10 * time.Second // without a working canary, until waiting changes go to all
	subscribeWithin = 2 * time.Second  // from the first watcher of a topic until all others have subscribed
)

// expectsReturn reports whether a topic without a working canary waits for those that are late or
// have just left. A bad row costs two proxies. If more are missing, the cause is probably a slow
// host or the network, and they will be back soon.
func (c *Core) expectsReturn(t *topic) bool {
	var names []string // three at most
	var since time.Duration
	missing := func(name string, at time.Duration) {
		if len(names) < 3 && !slices.Contains(names, name) {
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
			missing(w.Name, w.leftAt)
		}
	}
	return len(names) == 3 && !c.hasWaited(min(since, t.since), giveUpAfter)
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
	if w.isCanary() && (w.AllApps || len(w.apps) > 0) {
		c.left[w.Name] = &watcher{Hello: w.Hello, apps: w.apps, leftAt: c.now}
	}
}

// forgetLeft drops the canaries that have had their time to return.
func (c *Core) forgetLeft() {
	maps.DeleteFunc(c.left, func(_ string, w *watcher) bool { return c.hasWaited(w.leftAt, giveUpAfter) })
}

// hasWaited is isDue for a timeout that sends untried rows to all. It starts again after a time in
// which the router did not run, because the answers of that time are still unread.
func (c *Core) hasWaited(since, timeout time.Duration) bool {
	return c.isDue(max(since, c.resumedAt) + timeout)
}
