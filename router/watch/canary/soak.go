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
	if t.holdsSoaks() && len(t.soaks) > 0 && !slices.ContainsFunc(rows, func(ch Change) bool { return !ch.passedAtHome }) {
		return // they still soak, and only a second answer ends their hold
	}
	var atOnce []Change
	for _, ch := range rows {
		if ch.Withdraws || ch.Reverts || ch.HomeOnly || ch.TakesOver {
			atOnce = append(atOnce, ch)
			continue
		}
		if t.soaksNewerThan(ch) { // the answer is late, and the soaks must stay in the order of their versions
			continue
		}
		c.order(Order{Kind: PassAtHome, Change: ch})
		t.soakUntil((c.now + soakTime + soakStep - 1).Truncate(soakStep)).rows[ch.name()] = ch
	}
	c.endTrial(t, rows)
	c.export(t, atOnce)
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

func (t *topic) isSoaking(name rowName) bool {
	return slices.ContainsFunc(t.soaks, func(s soak) bool { return s.rows[name].Version != 0 })
}

func (t *topic) soaksVersion(ch Change) bool {
	return slices.ContainsFunc(t.soaks, func(s soak) bool { return s.rows[ch.name()].Version == ch.Version })
}

func (t *topic) soaksNewerThan(ch Change) bool {
	return slices.ContainsFunc(t.soaks, func(s soak) bool { return s.rows[ch.name()].Version > ch.Version })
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
		if ch.Serves || len(t.soaks) == 0 || t.doubtsSoaks() {
			c.order(Order{Kind: Pass, Change: ch})
		} else {
			withdrawals = append(withdrawals, ch)
		}
	}
	if len(withdrawals) > 0 {
		c.order(Order{Kind: Withdraw, Change: t.about(), Withdrawals: withdrawals, Replacements: t.soakingRows()})
	}
}

// holdsSoaks reports whether the second answer is overdue.
func (t *topic) holdsSoaks() bool { return t.trial != nil && t.trial.afterAnswer }

// doubtsSoaks reports whether the soaking rows may have hurt a canary.
func (t *topic) doubtsSoaks() bool { return len(t.lostInSoak) > 0 || t.holdsSoaks() }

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
			c.endFirstSoak(t)
		}
	}
	return ended
}

func (c *Core) endFirstSoak(t *topic) {
	rows := slices.SortedFunc(maps.Values(t.soaks[0].rows), servingFirst)
	t.soaks = t.soaks[1:]
	if len(t.lostInSoak) > 0 { // a proxy that has restarted has only the newest versions
		rows = slices.DeleteFunc(rows, func(ch Change) bool {
			return t.isSoaking(ch.name()) || t.rows[ch.name()] != nil && !t.isNewest(ch)
		})
	}
	if t.holdsSoaks() {
		c.endSoakHold(t)
	}
	for _, ch := range rows {
		if t.isNewest(ch) {
			delete(t.rows, ch.name())
			t.forgot = true
		}
	}
	c.export(t, rows)
}

// endSoakHold ends the trial of the soaking rows, after their second answer. If it has tried later machines
// too, it goes on for those. A new trial would cost two more proxies.
func (c *Core) endSoakHold(t *topic) {
	tr := t.trial
	later := slices.DeleteFunc(slices.Clone(tr.rows), func(ch Change) bool {
		return ch.passedAtHome || ch.Withdraws || t.rows[ch.name()] == nil
	})
	if len(later) == 0 {
		c.endTrial(t, nil)
		return
	}
	tr.afterAnswer = false
	tr.rows = later
	tr.suspects = later
	t.forgot = true // the next proxy gets the withdrawals too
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
	due := t.soaks[0].due
	works := c.anyWorks(t, t.isHome)
	if works {
		c.askAgain(t, c.reached(due+secondAfter))
	}
	if t.holdsSoaks() || works && !c.reached(c.timeout(due, TroubleAfter)) {
		return
	}
	missing := slices.Clone(t.lostInSoak)
	for _, w := range t.watchers {
		if t.isHome(w) && w.isCanary() && c.isLate(w) {
			missing = append(missing, w.Name)
		}
	}
	if len(missing) > 0 {
		c.holdSoaks(t, missing)
	} else { // the canaries at home have left in good order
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

// holdSoaks makes the soaking rows the suspects of an overdue trial at home, which some proxies have
// failed. They go on soaking, so a late answer still counts.
func (c *Core) holdSoaks(t *topic, names []string) {
	suspects := map[rowName]Change{}
	for _, ch := range t.soakingRows() {
		ch.passedAtHome = true
		suspects[ch.name()] = ch
	}
	if len(t.rows) == 0 {
		t.rows = map[rowName]*Change{}
	}
	for name, ch := range suspects { // in any order
		if t.rows[name] == nil {
			t.rows[name] = &ch
		}
	}
	tr := c.beginTrial(t, true)
	for _, ch := range tr.suspects { // the canary may have been lost with later rows, which it was trying
		if _, soaks := suspects[ch.name()]; !soaks && t.rows[ch.name()] != nil {
			suspects[ch.name()] = ch
		}
	}
	t.since = t.soaks[0].due - soakTime
	tr.state = max(tr.state, overdue)
	tr.afterAnswer = true
	tr.suspects = slices.SortedFunc(maps.Values(suspects), servingFirst)
	tr.rows = tr.suspects
	for _, name := range names {
		if !slices.Contains(tr.names, name) {
			tr.names = append(tr.names, name)
		}
	}
	tr.tries = max(tr.tries, len(tr.names))
}
