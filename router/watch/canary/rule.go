package canary

import (
	"slices"
	"time"
)

// review does for some topics what the rules say now.
func (c *Core) review(topics []*topic) {
	var idle []*watcher
	var seen map[*watcher]bool
	for _, t := range topics {
		if c.off {
			c.passAll(t)
		}
		c.reviewSoaks(t)
		c.passReverts(t)
		for _, w := range c.candidates(t) {
			if w.isIdle() && !seen[w] {
				if seen == nil {
					seen = map[*watcher]bool{}
				}
				idle, seen[w] = append(idle, w), true
			}
		}
		if len(t.rows) == 0 {
			c.retire(t)
		}
		if !t.isActive && !t.isQuiet() {
			t.isActive, c.active = true, append(c.active, t)
		}
	}
	for _, w := range idle {
		c.fill(w)
	}
	for _, t := range topics {
		c.schedule(t)
		c.issueVerdictsSoon()
	}
}

// deactivate takes some topics, and the quiet ones, out of c.active. A review appends them again.
func (c *Core) deactivate(topics []*topic) {
	for _, t := range topics {
		t.isActive = false
	}
	c.active = slices.DeleteFunc(c.active, func(t *topic) bool {
		t.isActive = t.isActive && !t.isQuiet()
		return !t.isActive
	})
}

// candidates returns the proxies that may get a topic's rows next. If no proxy is left to try
// them, it passes them.
func (c *Core) candidates(t *topic) []*watcher {
	if len(t.rows) == 0 || len(t.watchers) == 0 {
		return nil
	}
	c.blameHung(t)
	c.reviewHome(t)
	if t.trial == nil {
		return c.chooseFirst(t)
	}
	c.reviewWait(t)
	if c.planNextTry(t); t.trial == nil || t.trial.due == never {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(t.watchers), func(w *watcher) bool { return !t.trial.may(w) })
}

// chooseFirst is rule 1. Changes wait for a busy proxy for 250 ms, and then take any.
func (c *Core) chooseFirst(t *topic) []*watcher {
	soonFree := func(w *watcher) bool {
		return w.isIdle() || w.Checks && w.failures == 0 && !c.reached(min(w.askedAt, t.since)+secondAfter)
	}
	t.first = nil
	t.group = c.firstGroup(t)
	for _, w := range t.watchers {
		if (t.first == nil || compareWatchers(w, t.first) < 0) && t.group(w) && soonFree(w) {
			t.first = w
		}
	}
	if c.hasHomes && (t.first == nil || !t.first.isIdle()) && c.giveEarly(t) {
		return nil
	}
	if t.first != nil {
		c.pingPair(t, t.first)
		return []*watcher{t.first}
	}
	switch {
	case c.anyWorks(t, t.group):
	case c.expects(t, t.group):
		c.beginWait(t)
	default:
		c.pass(t, t.newest())
	}
	return nil
}

// planNextTry is rules 2 to 4: it sets when a trial goes on, and at which proxy.
func (c *Core) planNextTry(t *topic) {
	tr := t.trial
	tr.holders = slices.DeleteFunc(tr.holders, func(w *watcher) bool { return !w.holds(t) })
	t.group = c.nextGroup(t)
	tried := func(w *watcher) bool { return tr.hasTried(w) && c.works(w) && !w.holds(t) && t.group(w) }
	other := func(w *watcher) bool { return !tr.hasTried(w) && c.works(w) && t.group(w) }
	stillHangs := func(w *watcher) bool {
		return slices.Contains(tr.holders, w) || tr.saved != nil && tr.hasTried(w) && w.batch != 0
	}
	hasTried, hasOther := slices.ContainsFunc(t.watchers, tried), slices.ContainsFunc(t.watchers, other)
	after := func(d time.Duration, may func(*watcher) bool) {
		tr.may = may
		if c.reached(tr.triedAt + d) {
			tr.due = min(tr.due, c.now)
		} else {
			tr.due = never
		}
	}
	if hasTried || hasOther {
		tr.aloneAt = never
	}
	second := secondAfter
	if len(tr.holders) == 0 {
		second = 0
	}
	switch {
	case len(tr.names) == 1 && hasOther:
		after(second, func(w *watcher) bool { return other(w) || tr.mayRetry(w) && tried(w) })
	case tr.tries == 1 && hasTried && tr.retry != retryUsed:
		after(second, tried)
	case hasTried:
		after(tr.pause(), tried)
	case tr.tries > 1 && slices.ContainsFunc(t.watchers, stillHangs) && !t.hasChanged(tr.rows):
		tr.due, tr.aloneAt = never, never
	case hasOther:
		after(tr.otherPause(), other)
	default: // tr.due stays, so that a late answer to its ping counts
		c.giveUp(t)
	}
}

func (w *watcher) holds(t *topic) bool {
	if t.foundAt < len(w.has) && w.has[t.foundAt].topic == t {
		return true
	}
	i := slices.IndexFunc(w.has, func(one try) bool { return one.topic == t })
	if i >= 0 {
		t.foundAt = i
	}
	return i >= 0
}

func (t *topic) hasChanged(rows []Change) bool {
	return slices.ContainsFunc(rows, func(ch Change) bool { return !t.isNewest(ch) })
}
