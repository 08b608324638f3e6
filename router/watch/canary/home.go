package canary

import "slices"

// homeHasCanary reports whether a canary at home works, or is expected soon.
func (c *Core) homeHasCanary(t *topic) bool {
	return c.hasHomes && (c.anyWorks(t, t.isHome) || c.expects(t, t.isHome))
}

// reviewHome is rule 8: it keeps the proxies at home from waiting for other proxies.
func (c *Core) reviewHome(t *topic) {
	if !c.hasHomes || !slices.ContainsFunc(t.watchers, t.isHome) {
		return
	}
	tr := t.trial
	switch {
	case tr != nil && tr.home != "":
	case !c.homeHasCanary(t):
		c.passAtHome(t, anyChange)
		return
	case tr != nil && c.anyWorks(t, func(w *watcher) bool { return t.isHome(w) && w.hasAnswered() && w.failures == 0 }):
		c.endTrial(t, nil) // the trial begins anew, at home
	}
	if c.reached(t.since+withdrawWithin) && t.mayOvertake() {
		stopsWait := c.expectsReplacement(t)
		c.passAtHome(t, func(ch *Change) bool { return ch.Withdraws && !(ch.Stops && stopsWait) })
	}
}

func anyChange(*Change) bool { return true }

// passAtHome sends some untried rows to all proxies at home. Their trial goes on for the others.
func (c *Core) passAtHome(t *topic, which func(*Change) bool) {
	rows := t.selectRows(func(ch *Change) bool { return !ch.passedAtHome && which(ch) })
	if len(rows) == 0 {
		return
	}
	for _, ch := range rows {
		t.rows[ch.name()].passedAtHome = true
		c.order(Order{Kind: PassAtHome, Change: ch})
	}
	// The answer of a proxy at home now says nothing about earlier versions of these rows.
	replaced := func(ch Change) bool {
		newest := t.rows[ch.name()]
		return newest != nil && newest.passedAtHome && newest.Version > ch.Version
	}
	if t.trial != nil && slices.ContainsFunc(t.trial.rows, replaced) {
		t.forgot = true
	}
	for _, w := range t.watchers {
		for i, one := range w.has {
			if one.topic == t && t.isHome(w) {
				w.has[i].rows = slices.DeleteFunc(slices.Clone(one.rows), replaced)
			}
		}
	}
}

// giveEarly begins a trial at a busy canary at home, which may be busy with another region's
// changes. The canary gets the rows now, and answers for them with its next batch.
func (c *Core) giveEarly(t *topic) (given bool) {
	var best *watcher
	working := 0
	for _, w := range c.expectedWatchers(t) {
		if !t.isHome(w) || !c.works(w) {
			continue
		}
		working++
		if _, subscribed := w.topics[t]; subscribed && w.batch != 0 && w.hasAnswered() && w.earlyRows < maxBatchRows && !w.holds(t) && (best == nil || w.answeredAt > best.answeredAt) {
			best = w
		}
	}
	if best == nil || working > 1 && !c.reached(t.since+earlyAfter) {
		return false
	}
	c.give(best, t)
	best.has[len(best.has)-1].early = best.unsent.End == 0
	best.earlyRows += len(t.rows)
	c.toWake = append(c.toWake, best.id)
	return true
}

// giveUp is called while no proxy is left to try a topic's rows. After giveUpAfter, it sends them to
// the proxies that no rule spares.
func (c *Core) giveUp(t *topic) {
	tr := t.trial
	tr.aloneAt = min(tr.aloneAt, c.now)
	if tr.home != "" && t.suspectsRemain() {
		if c.anyWorks(t, t.isHome) {
			tr.aloneAt = never
		} else if c.reached(c.timeout(tr.aloneAt, giveUpAfter)) && slices.ContainsFunc(t.watchers, func(w *watcher) bool { return t.isHome(w) && !w.holds(t) }) {
			c.passAtHome(t, anyChange)
		}
		return
	}
	if c.anyWorks(t, c.spared(t)) {
		tr.aloneAt = never
	} else if c.reached(c.timeout(tr.aloneAt, giveUpAfter)) {
		c.pass(t, t.newest())
	}
}

// Goodbye says that a proxy stops in good order. If it has a home and is not late, its trials begin
// anew, so that its restart delays no change.
func (c *Core) Goodbye(id Watcher) {
	if w := c.watchers[id]; w != nil && w.Home != "" && c.works(w) {
		w.saidGoodbye = true
	}
}
