package canary

import (
	"maps"
	"slices"
	"time"
)

// soakStep rounds the end of a soak up, so that a busy app has few soaks.
const soakStep = 100 * time.Millisecond

// soak is changes that the proxies at home have, and that go abroad after a second answer from there.
type soak struct {
	due  time.Duration // an answer counts if it was asked for at this time or later
	rows map[rowName]Change
}

// passAtHomeFirst ends a trial that a canary at home has answered. All proxies at home get the rows.
// They begin to soak, unless foreign proxies need them at once, or have nothing new to load.
func (c *Core) passAtHomeFirst(t *topic, rows []Change) {
	var atOnce []Change
	for _, ch := range rows {
		if ch.Withdraws || ch.Reverts || ch.HomeOnly || ch.TakesOver {
			atOnce = append(atOnce, ch)
			continue
		}
		c.order(Order{Kind: PassAtHome, Change: ch})
		t.soakUntil((c.now + soakTime + soakStep - 1).Truncate(soakStep)).rows[ch.name()] = ch
	}
	c.export(t, atOnce)
	c.endTrial(t, rows)
}

func (t *topic) soakUntil(due time.Duration) soak {
	if len(t.soaks) == 0 {
		t.lostInSoak = nil
	}
	if len(t.soaks) == 0 || t.soaks[len(t.soaks)-1].due != due {
		t.soaks = append(t.soaks, soak{due: due, rows: map[rowName]Change{}})
	}
	return t.soaks[len(t.soaks)-1]
}

// soakingRows returns the rows of all soaks, the oldest soak first.
func (t *topic) soakingRows() (out []Change) {
	for _, s := range t.soaks {
		out = append(out, slices.SortedFunc(maps.Values(s.rows), servingFirst)...)
	}
	return out
}

// dropFromSoaks removes the versions of a row up to ch, which has passed.
func (t *topic) dropFromSoaks(ch Change) {
	t.soaks = slices.DeleteFunc(t.soaks, func(s soak) bool {
		if s.rows[ch.name()].Version <= ch.Version {
			delete(s.rows, ch.name())
		}
		return len(s.rows) == 0
	})
}

// export sends changes to all proxies. If they withdraw the last machine that foreign proxies use, the
// region sends the soaking rows too: see Withdraw.
func (c *Core) export(t *topic, rows []Change) {
	for _, ch := range rows {
		t.dropFromSoaks(ch)
	}
	var withdrawals []Change
	for _, ch := range rows {
		if ch.Serves || len(t.soaks) == 0 {
			c.order(Order{Kind: Pass, Change: ch})
		} else {
			withdrawals = append(withdrawals, ch)
		}
	}
	if len(withdrawals) > 0 {
		c.order(Order{Kind: Withdraw, Change: t.about(), Withdrawals: withdrawals, Replacements: t.soakingRows()})
	}
}

// canProve reports whether w could end the topic's first soak by an answer that was asked for at a time.
// A proxy that has just restarted may not have had the rows for long enough.
func (t *topic) canProve(w *watcher, askedAt time.Duration) bool {
	subscribedAt, watches := w.topics[t]
	return watches && t.isHome(w) && w.Checks && len(t.soaks) > 0 && askedAt >= max(t.soaks[0].due, subscribedAt+soakTime)
}

// endSoaks exports the rows that w has survived. Call it when w has passed a check.
func (c *Core) endSoaks(w *watcher) (ended []*topic) {
	for _, t := range c.active {
		if t.canProve(w, w.askedAt) {
			ended = append(ended, t)
		}
		for t.canProve(w, w.askedAt) {
			c.export(t, slices.SortedFunc(maps.Values(t.soaks[0].rows), servingFirst))
		}
	}
	return ended
}

// noteLossInSoaks records that a canary has failed or vanished while rows of its home were soaking.
func (w *watcher) noteLossInSoaks() {
	for t := range w.topics { // in any order
		if len(t.soaks) > 0 && t.isHome(w) && w.isCanary() && !slices.Contains(t.lostInSoak, w.Name) {
			t.lostInSoak = append(t.lostInSoak, w.Name)
		}
	}
}

// reviewSoaks asks for the second answer, and decides about rows for which none can come.
func (c *Core) reviewSoaks(t *topic) {
	if len(t.soaks) == 0 {
		return
	}
	isLate := func(w *watcher) bool { return t.isHome(w) && w.isCanary() && c.isLate(w) }
	switch due := t.soaks[0].due; {
	case c.anyWorks(t, t.isHome) && !c.reached(c.timeout(due, TroubleAfter)):
		c.askAgain(t, c.reached(due+secondAfter))
	case len(t.lostInSoak) > 0 || slices.ContainsFunc(t.watchers, isLate):
		c.holdSoaks(t, isLate)
	default: // the canaries at home have left in good order
		c.export(t, t.soakingRows())
	}
}

// askAgain asks the quickest idle canary at home for the second answer, or all of them.
func (c *Core) askAgain(t *topic, all bool) {
	var idle []*watcher
	for _, w := range t.watchers {
		if !all && w.batch != 0 && t.canProve(w, w.askedAt) {
			return
		}
		if w.isIdle() && t.canProve(w, c.now) {
			idle = append(idle, w)
		}
	}
	if !all && len(idle) > 1 {
		idle = []*watcher{slices.MinFunc(idle, compareWatchers)}
	}
	for _, w := range idle {
		c.ask(w)
	}
}

// holdSoaks makes the soaking rows untried again, in an overdue trial at home. The late canaries hold
// them, so a late answer still counts.
func (c *Core) holdSoaks(t *topic, isLate func(*watcher) bool) {
	suspects := map[rowName]Change{}
	for _, ch := range t.soakingRows() {
		ch.passedAtHome = true
		suspects[ch.name()] = ch
	}
	if len(t.rows) == 0 {
		t.rows = map[rowName]*Change{}
	}
	for name, ch := range suspects { // in any order
		if t.rows[name] == nil && t.denied[ch.Row] == nil {
			t.rows[name] = &ch
		}
	}
	tr := c.beginTrial(t, true)
	t.since = t.soaks[0].due - soakTime
	tr.state = max(tr.state, overdue)
	tr.afterAnswer = true
	tr.suspects = slices.SortedFunc(maps.Values(suspects), servingFirst)
	tr.rows = tr.suspects
	for _, name := range t.lostInSoak {
		if !slices.Contains(tr.names, name) {
			tr.names = append(tr.names, name)
		}
	}
	for _, w := range t.watchers {
		if isLate(w) && !w.holds(t) {
			t.addHolder(w)
		}
	}
	tr.tries = max(tr.tries, 2)
	t.soaks = nil
}
