package canary

import (
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

const (
	verdictEvery = 100 * time.Millisecond // while an app waits
	reportJitter = 50 * time.Millisecond  // by which a report of progress may be late, and still follow the one before
)

// Verdicts tells the proxies of one home which changes they must not take from its nodes yet.
// It is never modified.
type Verdicts struct {
	Waiting []fleet.App // a canary is busy with their changes
	Held    []fleet.App // their changes have hurt a canary
	Denied  []Row
}

// IsEmpty reports whether no change is kept back.
func (v *Verdicts) IsEmpty() bool { return len(v.Waiting)+len(v.Held)+len(v.Denied) == 0 }

func (v *Verdicts) equal(o *Verdicts) bool {
	return o != nil && slices.Equal(v.Waiting, o.Waiting) && slices.Equal(v.Held, o.Held) && slices.Equal(v.Denied, o.Denied)
}

// Progress says that a watcher's check has run for a further time.
func (c *Core) Progress(id Watcher, elapsed time.Duration) {
	w := c.watchers[id]
	if w == nil || w.batch == 0 {
		return
	}
	for _, one := range w.has {
		if tr := one.topic.trial; tr != nil && tr.reporter == nil {
			tr.reporter = w
		}
	}
	elapsed = min(elapsed, minLate)
	if c.reached(w.checkingUntil) {
		w.checkingUntil = c.now + reportJitter + elapsed
		c.issueVerdicts()
	} else {
		w.checkingUntil = min(w.checkingUntil+elapsed, c.now+minLate)
	}
}

// Hung says that a watcher's check has had its time, and which apps of its home may be the cause. Their
// untried rows count as tried there, even if the proxy took them from its node.
func (c *Core) Hung(id Watcher, suspects []fleet.App) {
	hung := c.watchers[id]
	if hung == nil || !hung.Checks {
		return
	}
	hung.suspects = map[fleet.App]struct{}{}
	for _, app := range suspects {
		hung.suspects[app] = struct{}{}
	}
	for _, w := range c.allWatchers() {
		if w == hung || w.Part == Abroad && w.Name == hung.Name {
			w.hung = true
			c.ask(w)
		}
	}
	c.reviewSoon()
}

// blameHung adds the proxies that suspect a topic's app to its trial, each of them once.
func (c *Core) blameHung(t *topic) {
	for _, w := range t.watchers {
		if _, suspected := w.suspects[t.App]; !suspected {
			continue
		}
		delete(w.suspects, t.App)
		tr := c.beginTrial(t, true)
		tr.hurt = true
		if tr.tries == 0 {
			tr.rows = t.newest()
			tr.suspects = tr.rows
		}
		if !tr.hasTried(w) {
			tr.tries++
		}
		if !w.holds(t) {
			t.addHolder(w)
		}
	}
}

// noteHurt records that a proxy has failed with some changes in a way that no bad link explains.
func (w *watcher) noteHurt(tries []try) {
	for _, one := range tries {
		if tr := one.topic.trial; tr != nil && one.topic.isHome(w) && slices.Contains(tr.holders, w) {
			tr.hurt = true
		}
	}
}

// isChecking reports whether a proxy is known to be busy with a check. One that sends no reports counts
// as busy while it has changes.
func (c *Core) isChecking(w *watcher) bool {
	if w.Part == AtHome {
		return !c.reached(w.checkingUntil)
	}
	return len(w.has) > 0
}

// isHeldAtHome reports whether the proxies at home must keep a topic's changes back until further notice.
func (t *topic) isHeldAtHome() bool {
	return t.trial != nil && t.trial.hurt && (t.isHeld() || t.trial.state == restored)
}

// waitsAtHome reports whether a canary at home is busy with a topic's changes, or with earlier ones.
// Silence is no such reason: it may be the network's fault.
func (c *Core) waitsAtHome(t *topic) bool {
	if !t.hasRow(func(ch *Change) bool { return !ch.passedAtHome }) {
		return false
	}
	isBusy := func(w *watcher) bool {
		switch {
		case !t.isHome(w) || !c.isChecking(w):
			return false
		case t.trial == nil:
			return c.works(w)
		}
		// A proxy that hangs may still hold the rows of an earlier trial.
		return w.holds(t) && (w == t.trial.reporter || w.Part == Whole && t.trial.hasTried(w))
	}
	return t.trial != nil && t.trial.hurt || slices.ContainsFunc(t.watchers, isBusy)
}

// issueVerdictsSoon must be called after an event that may change a verdict.
func (c *Core) issueVerdictsSoon() {
	if c.homeWatchers > 0 {
		c.verdictsAt = min(c.verdictsAt, c.now+verdictEvery)
	}
}

// issueVerdicts gives each watcher at home its home's verdicts, if they have changed or an app waits.
func (c *Core) issueVerdicts() {
	elapsed := c.now - c.issuedAt
	c.issuedAt = c.now
	c.verdictsAt = never
	byHome := c.verdictsByHome()
	for _, w := range c.allWatchers() {
		if w.Part != AtHome {
			continue
		}
		v := byHome[w.Home]
		if v == nil {
			v = &Verdicts{}
		}
		switch {
		case len(v.Waiting) == 0 && v.equal(w.verdicts):
			continue
		case len(v.Waiting) == 0:
		case w.verdicts != nil && len(w.verdicts.Waiting) > 0:
			w.unsent.Waited += elapsed
		default:
			w.unsent.Waited += verdictEvery
		}
		w.verdicts = v
		w.unsent.Verdicts = v
		c.toWake = append(c.toWake, w.id)
	}
}

// verdictsByHome returns the verdicts of each region with an active topic, and sets the timer for the next ones.
func (c *Core) verdictsByHome() map[fleet.Region]*Verdicts {
	out := map[fleet.Region]*Verdicts{}
	for _, t := range c.active {
		if out[t.Region] == nil {
			out[t.Region] = &Verdicts{}
		}
		v := out[t.Region]
		if t.isHeldAtHome() {
			v.Held = append(v.Held, t.App)
		} else if c.waitsAtHome(t) {
			v.Waiting = append(v.Waiting, t.App)
			c.issueVerdictsSoon()
		}
		for _, h := range t.denials() {
			v.Denied = append(v.Denied, h.Row)
		}
	}
	return out
}
