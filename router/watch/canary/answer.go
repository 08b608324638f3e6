package canary

import (
	"cmp"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// Answer processes a watcher's answer to a batch. failure is empty if its check has passed.
func (c *Core) Answer(id Watcher, batch uint64, failure string) {
	w := c.watchers[id]
	if w == nil || batch == 0 || batch != w.batch || w.unsent.End != 0 {
		return
	}
	if w.Home != "" && (!w.hasAnswered() || w.failures > 0) {
		c.reviewSoon() // it may take over trials
	}
	took := max(c.now-w.askedAt, 1)
	w.pace = (3*cmp.Or(w.pace, took) + took) / 4
	wasLate := c.isLate(w)
	w.hung = false
	w.suspects = nil
	w.checkingUntil = 0
	if failure != "" {
		c.failed(w, failure)
		return
	}
	if wasLate {
		c.missed(w, "it answered after "+took.Round(time.Millisecond).String())
	}
	if wasLate || !w.isCanary() {
		c.reviewSoon()
	}
	passed := c.endSoaks(w)
	for _, one := range w.takeAnswered() {
		switch t := one.topic; {
		case t.isOutdated(w, one.rows):
			continue
		case t.isHome(w):
			c.passAtHomeFirst(t, one.rows)
		default:
			c.pass(t, one.rows)
		}
		passed = append(passed, one.topic)
	}
	w.batch = 0
	w.failure = ""
	w.failures = 0
	w.answeredAt = c.now
	w.owesSince = never
	w.provenAt, c.provenAt = w.askedAt, max(c.provenAt, w.askedAt)
	c.deactivate(passed) // their later changes go behind those of other apps
	c.review(passed)
	c.fill(w)
}

// Skip must be called before Answer if the proxy has not loaded all changes of some apps, because its
// node has later ones. Its answer then clears no rows that another proxy has left unanswered.
func (c *Core) Skip(id Watcher, apps []fleet.App) {
	w := c.watchers[id]
	if w == nil || len(apps) == 0 {
		return
	}
	skipped := map[fleet.App]bool{}
	for _, app := range apps {
		skipped[app] = true
	}
	w.has = slices.DeleteFunc(w.has, func(one try) bool {
		tr := one.topic.trial
		if !skipped[one.topic.App] || tr == nil || tr.tries < 2 && !one.retry {
			return false
		}
		tr.noteFailed(one)
		c.takeBack(w, []try{one})
		c.reviewSoon()
		return true
	})
}

// isOutdated reports whether an answer is about an earlier trial. It must not end the present one,
// or a bad row would get two more proxies.
func (t *topic) isOutdated(w *watcher, rows []Change) bool {
	return t.trial != nil && !slices.Contains(t.trial.holders, w) && !slices.ContainsFunc(rows, t.isNewest)
}

// failed takes back the changes of a proxy whose check has failed, and asks it whether that helped.
func (c *Core) failed(w *watcher, failure string) {
	c.missed(w, "its check failed: "+failure)
	blamed := w.takeAnswered()
	if len(blamed) == 0 || w.failures > 0 { // only early rows can be the cause
		blamed = append(blamed, w.has...)
		w.has = nil
		w.unsent.Changes = nil
	}
	for _, one := range blamed {
		if tr := one.topic.trial; tr != nil && slices.Contains(tr.holders, w) {
			tr.noteFailed(one)
		}
	}
	w.noteHurt(blamed)
	w.noteLossInSoaks()
	c.takeBack(w, blamed)
	w.batch = 0
	w.failure = failure
	if w.failures++; w.failures == 1 {
		c.ask(w)
	}
	c.reviewSoon()
}

func (c *Core) takeBack(w *watcher, tries []try) {
	for _, one := range tries {
		for _, ch := range one.rows {
			c.order(Order{Kind: TakeBack, Change: ch, Watcher: w.id})
		}
	}
}

func (c *Core) missed(w *watcher, why string) {
	if len(w.has) > 0 {
		c.events = append(c.events, Event{Missed: w.Name, Why: why})
	}
}

// takeAnswered removes the tries that an answer of w covers. The early ones stay for its next batch.
func (w *watcher) takeAnswered() []try {
	all := w.has
	w.has = nil
	w.earlyRows = 0
	for _, one := range all {
		if one.early {
			w.has = append(w.has, try{topic: one.topic, rows: one.rows})
		}
	}
	return slices.DeleteFunc(all, func(one try) bool { return one.early })
}
