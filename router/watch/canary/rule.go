package canary

import (
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

const (
	secondAfter = 250 * time.Millisecond // until the next proxy gets the changes too
	firstPause  = 2 * time.Second        // until one of the two tries again
	maxPause    = time.Minute
	otherFactor = 5 // any other proxy waits for so many pauses
	maxHalvings = 4 // of the pause, by failed checks

	maxBatchRows = 1000 // a batch takes no further app of a region that has so many rows in it
	maxAlone     = 32   // apps of a lost batch that always go to the second proxy one at a time
	keepTrial    = 10 * time.Minute
	keepDenial   = time.Hour // of an app that nobody watches
)

// trial is the tries of a topic that no proxy has answered.
type trial struct {
	rows     []Change // of the last try
	suspects []Change // the rows that the first two got, until one of these changes
	holders  []*watcher
	names    []string // of the proxies that were tried
	tries    int
	failed   int // tries that ended with a failed check
	beganAt  time.Duration
	triedAt  time.Duration
	aloneAt  time.Duration // since when no proxy is left to try; never while one is
	overdue  bool          // at some time, every proxy that had its rows was late or gone
	alarmed  bool

	home     fleet.Region // the topic's region if the trial began at home; otherwise empty
	reserves []string     // names of the proxies that rule 7 may spare
	survived bool         // see SeenElsewhere; until the next try

	due time.Duration       // since when it needs a further proxy; never if it needs none
	may func(*watcher) bool // which proxy that may be

	others        int // further proxies that rule 4 has tried
	working       int // proxies that worked before the first of them
	workingAtHome int // those of them whose home is the topic's region
}

// review does for some topics what the rules say now.
func (c *Core) review(topics []*topic) {
	var idle []*watcher
	var seen map[*watcher]bool
	for _, t := range topics {
		if c.off {
			c.passAll(t)
		}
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
		return w.isIdle() || w.Checks && w.failures == 0 && !c.isDue(min(w.askedAt, t.since)+secondAfter)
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
	hasTried, hasOther := slices.ContainsFunc(t.watchers, tried), slices.ContainsFunc(t.watchers, other)
	after := func(d time.Duration, may func(*watcher) bool) {
		if tr.may = may; c.isDue(tr.triedAt + d) {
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
		after(second, other)
	case tr.tries == 1 && hasTried:
		after(second, tried)
	case hasTried:
		after(tr.pause(), tried)
	case tr.tries > 1 && len(tr.holders) > 0 && !t.hasChanged(tr.rows):
		tr.due, tr.aloneAt = never, never
	case hasOther:
		after(tr.otherPause(), other)
	default: // tr.due stays, so that a late answer to its ping counts
		c.giveUp(t)
	}
}

// pause is the time until a proxy tries again. It doubles with each further try. A failed check
// costs no proxy, and some checks fail by chance, so each of the first few halves it.
func (tr *trial) pause() time.Duration {
	return doubledPause(max(tr.tries-2, 0) - min(tr.failed, maxHalvings))
}

// otherPause is the time until a further proxy tries. That proxy may be lost, so this pause
// doubles with each further proxy, even if checks have failed.
func (tr *trial) otherPause() time.Duration {
	return otherFactor * max(tr.pause(), doubledPause(tr.others))
}

// doubledPause returns firstPause, doubled n times. A negative n halves it.
func doubledPause(n int) time.Duration {
	if n < 0 {
		return firstPause >> -n
	}
	return min(firstPause<<min(n, 8), maxPause)
}

func (w *watcher) holds(t *topic) bool {
	return slices.ContainsFunc(w.has, func(one try) bool { return one.topic == t })
}

func (t *topic) hasChanged(rows []Change) bool {
	return slices.ContainsFunc(rows, func(ch Change) bool { return !t.isNewest(ch) })
}
