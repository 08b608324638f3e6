package canary

import "slices"

// fall makes the rows in w's hand suspect, and finds other watchers for them and for those in
// its queues. The rows of its open batch stay in its hand, because a late answer counts.
func (c *Core) fall(w *watcher, why string) {
	var mine []given
	for _, g := range slices.Concat(w.asked, w.sent) {
		if g.row.holder == w && !g.row.done {
			mine = append(mine, g)
		}
	}
	all := slices.Concat(w.asked, w.sent)
	w.letGo(w.asked)
	w.letGo(w.sent)
	w.unasked = slices.DeleteFunc(append(w.unasked, w.sent...), func(g given) bool { return g.row.done })
	w.unasked, w.sent, w.again = w.unasked[max(0, len(w.unasked)-maxHand):], nil, false
	waiting := takeAll(&w.suspects)
	for _, q := range w.queues {
		waiting = append(waiting, takeAll(&q.rows)...)
	}
	if len(mine)+len(waiting) > 0 {
		w.proxy.pace, w.proxy.fasterAt = fallenPace, c.now+probeEvery
		c.probeAll()
	}
	if len(mine) > 0 {
		c.events = append(c.events, Event{Fell: w.proxy.name, Why: why, Rows: len(mine)})
	}
	urgent := len(mine) > 0 && !w.alone && slices.ContainsFunc(waiting, (*row).isSuspect) // bad rows keep coming
	for _, g := range mine {
		g.row.urgent = g.row.urgent || urgent
		c.blame(w, g)
	}
	for _, r := range waiting {
		r.urgent = r.urgent || urgent && r.isSuspect()
		r.passOver(w)
	}
	c.routeAgain(all)
	for _, r := range waiting {
		c.route(r)
	}
}

// blame makes a row suspect. If it was suspect already and alone in w's hand, it is held.
func (c *Core) blame(w *watcher, g given) {
	r, name := g.row, w.proxy.name
	first, again := r.avoid, w.alone && r.isSuspect()
	r.suspect, r.fellAt, r.avoid = g.Change, c.lastBatch, name
	switch {
	case !again:
	case r.hold != nil && r.hold.has(name):
		c.pauseHold(r.hold, r)
	case first != name:
		c.beginHold(r, first, name)
	}
}

// probeAll asks all ready proxies whether they live. One cause may have ended many of them, and
// they would otherwise be found out one after the other.
func (c *Core) probeAll() {
	for _, w := range c.allWatchers() {
		if w.ready() {
			c.sendProbe(w)
		}
	}
}

// takeBack sends w the survived versions in place of those that it has tried. A proxy that is
// only late keeps them: it may be well, and need them.
func (c *Core) takeBack(w *watcher) {
	for _, g := range slices.Concat(w.asked, w.sent, w.unasked) {
		if !g.row.done {
			c.order(Order{Kind: TakeBack, Change: g.Change, Watchers: []Watcher{w.id}})
		}
	}
}

// forgive takes the rows out of the hand of a watcher that has said goodbye, but each row only
// once: a bad row may make one proxy after the other shut down in good order.
func (c *Core) forgive(w *watcher) {
	c.retry(&w.suspects)
	for _, q := range w.queues {
		c.retry(&q.rows)
	}
	c.giveUp(w, func(g given) bool {
		first := !g.row.forgiven
		g.row.forgiven = true
		return first
	})
}
