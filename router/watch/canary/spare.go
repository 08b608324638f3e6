package canary

import (
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/router/watch/packed"
)

// firstGroup returns a test for the proxies that may begin a topic's trial. It takes the first of
// these groups in which a canary works: proxies at home, proxies without a home, proxies whose home
// has another canary, and all that load the change. If no canary would load the machine of a new
// route, those count that load only the route.
func (c *Core) firstGroup(t *topic) func(*watcher) bool {
	t.triesRoute = false
	if c.homeHasCanary(t) {
		return t.isHome
	}
	loads := c.loaders(t)
	t.triesRoute = !c.anyWorks(t, loads) && t.addsRoute() && !c.expects(t, loads) // this widens loads
	homeless := func(w *watcher) bool { return w.Home == "" && loads(w) }
	if c.anyWorks(t, homeless) {
		return homeless
	}
	safe := c.countSafe(t)
	hasPeer := func(w *watcher) bool { return safe[w.Home] > 1 && loads(w) }
	if c.anyWorks(t, hasPeer) {
		return hasPeer
	}
	return loads
}

// nextGroup returns a test for the proxies that may continue a topic's trial.
func (c *Core) nextGroup(t *topic) func(*watcher) bool {
	tr := t.trial
	loads := c.loaders(t)
	spared := c.spared(t)
	allowed := func(w *watcher) bool { return loads(w) && !spared(w) }
	isNext := func(w *watcher) bool { return !w.holds(t) && (tr.tries == 1 || !tr.hasTried(w)) }
	if tr.home == "" {
		if c.anyWorks(t, func(w *watcher) bool { return w.Home == "" && !tr.hasTried(w) }) {
			return func(w *watcher) bool { return w.Home == "" && allowed(w) }
		}
		return allowed
	}
	atHome := func(w *watcher) bool { return t.isHome(w) && allowed(w) }
	// While no further proxy at home may be risked, only a proxy that has tried before can end the wait.
	braked := c.anyWorks(t, func(w *watcher) bool { return w.Home == "" && tr.hasTried(w) }) && c.brakes(tr.home)
	switch {
	case !tr.isOverdue(),
		tr.afterAnswer && t.suspectsRemain(),
		!braked && c.anyWorks(t, func(w *watcher) bool { return atHome(w) && isNext(w) }),
		t.hasRow(func(ch *Change) bool { return ch.HomeOnly && ch.Machine != packed.None }): // an end has nothing to load
		return atHome
	case c.anyWorks(t, t.isHome):
		return func(w *watcher) bool { return atHome(w) || w.Home == "" && allowed(w) }
	}
	return allowed
}

// spared returns a test for the proxies that a trial must not risk: rules 6 and 7.
func (c *Core) spared(t *topic) func(*watcher) bool {
	if !c.hasHomes {
		return func(*watcher) bool { return false }
	}
	tr := t.trial
	safe := c.countSafe(t)
	changed := t.hasChanged(tr.suspects)
	remain := t.suspectsRemain()
	return func(w *watcher) bool {
		tried := tr.hasTried(w)
		switch {
		case w.Home == "", !remain, tried && changed:
			return false
		case !t.isHome(w) && (tr.home != "" || tr.lost() > 1 || !tried && len(tr.names) > 1):
			return true
		}
		return safe[w.Home] < 2 && tr.lost() > 0 && slices.Contains(tr.reserves, w.Name)
	}
}

// noteReserve is called before w gets a topic's rows. If w has answered since they changed, and its
// home has exactly one other working canary, that one becomes a reserve of the trial.
func (c *Core) noteReserve(t *topic, w *watcher) {
	if w.Home == "" || w.answeredAt < t.since || c.countSafe(t)[w.Home] != 2 {
		return
	}
	for _, o := range c.expectedWatchers(t) {
		if o.Home == w.Home && o.Name != w.Name && c.works(o) && !slices.Contains(t.trial.reserves, o.Name) {
			t.trial.reserves = append(t.trial.reserves, o.Name)
		}
	}
}

// SeenElsewhere names the proxies that follow other routers now. A proxy that has only changed its
// router will not return, and the rows that it had are probably harmless. So one more proxy may try them.
func (c *Core) SeenElsewhere(names map[string]bool) {
	for _, t := range c.active {
		tr := t.trial
		if tr == nil || c.now < tr.triedAt+giveUpAfter { // the names may be older than the try
			continue
		}
		some := slices.ContainsFunc(tr.names, func(name string) bool { return names[name] })
		all := !slices.ContainsFunc(tr.names, func(name string) bool { return !names[name] })
		if all && tr.others > 0 { // rule 4 has lost none of them: see brakes
			tr.others = 0
			c.reviewSoon()
		}
		if all && tr.lost() <= len(tr.names) || some && t.hasChanged(tr.suspects) {
			tr.survived = true
			c.reviewSoon()
		}
	}
}

// pingPair pings both canaries of a home that has two, before first gets a topic's rows. If first
// were dead already, the router would blame the rows, and keep them from the other canary.
func (c *Core) pingPair(t *topic, first *watcher) {
	if first.Home == "" || first.answeredAt >= t.since || c.countSafe(t)[first.Home] != 2 {
		return
	}
	for _, w := range c.expectedWatchers(t) {
		if w.Home == first.Home && w.isIdle() && w.answeredAt < t.since {
			c.ask(w)
		}
	}
	c.reviewBy(max(t.since+secondAfter, c.now+secondAfter/2))
}

// countSafe counts, for each home, the canaries of a topic that work and do not have its rows.
func (c *Core) countSafe(t *topic) (safe map[fleet.Region]int) {
	for _, w := range c.expectedWatchers(t) {
		if w.Home == "" || !c.works(w) || t.trial != nil && w.holds(t) {
			continue
		}
		if safe == nil {
			safe = map[fleet.Region]int{}
		}
		safe[w.Home]++
	}
	return safe
}

// expectedWatchers returns a topic's watchers. While the topic is new, it adds those at home that are about
// to subscribe: each does so only when its own node has the app.
func (c *Core) expectedWatchers(t *topic) []*watcher {
	if c.homeWatchers == 0 || c.reached(c.timeout(t.watchedAt, subscribeWithin)) {
		return t.watchers
	}
	var coming []*watcher
	for _, w := range c.watchers { // in any order
		if _, subscribed := w.topics[t]; !subscribed && w.Part == AtHome && w.wants(t) {
			coming = append(coming, w)
		}
	}
	slices.SortFunc(coming, compareIDs)
	return slices.Concat(t.watchers, coming)
}

// suspectsRemain reports whether a machine that may have hurt a proxy still has an untried version.
// A dying host often takes a proxy and machines with it, so a withdrawal counts only if it has
// cost two proxies itself.
func (t *topic) suspectsRemain() bool {
	return !t.trial.survived && slices.ContainsFunc(t.trial.suspects, func(ch Change) bool {
		newest := t.rows[ch.name()]
		return newest != nil && (!newest.Withdraws || t.isNewest(ch) && t.trial.lost() > 1)
	})
}

func (c *Core) anyWorks(t *topic, among func(*watcher) bool) bool {
	return slices.ContainsFunc(t.watchers, func(w *watcher) bool { return among(w) && c.works(w) })
}
