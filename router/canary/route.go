package canary

import (
	"cmp"
	"container/list"
	"slices"
)

// route queues a row for the watcher that tries it next, or parks it if there is none.
func (c *Core) route(r *row) {
	if r.done || r.dormant {
		return
	}
	if r.hold != nil {
		c.tell(r, Held)
	} else if r.isSuspect() {
		c.tell(r, Suspect)
	}
	if r.holder != nil {
		return // its next version waits for the answer, which would say nothing of a version that was replaced
	}
	if r.reverts && (r.hold != nil || !r.isSuspect()) {
		c.pass(r, r.Change)
		return
	}
	switch w := c.choose(r); {
	case r.done:
	case w != nil:
		r.moveTo(w.queueFor(r))
		c.wake(w)
	case r.hold != nil:
		r.moveTo(&r.hold.parked)
	default:
		r.moveTo(&r.topic.parked)
	}
}

// tell gives a row's region the order Suspect or Held, unless it knows as much.
func (c *Core) tell(r *row, kind OrderKind) {
	if r.told < kind {
		r.told = kind
		c.order(Order{Kind: kind, Change: r.Change})
	}
}

// choose returns the watcher that should try a row now, or nil. If the row has no canary, choose
// shows it to the present watchers without a trial, or passes it if it reverts. A row that was
// shown counts as survived only once a proxy says so.
func (c *Core) choose(r *row) *watcher {
	t := r.topic
	if r.hold != nil {
		return c.chooseHeld(r)
	}
	w := t.first(func(p *proxy) bool { return p.barredUntil == 0 && p.name != r.avoid })
	if w == nil {
		if len(t.watchers) == 0 || r.hasHope() {
			return nil
		}
		if r.reverts {
			c.pass(r, r.Change)
			return nil
		}
		c.show(r)
		w = t.first(func(p *proxy) bool { return p.barredUntil == 0 })
	}
	if t.inHand > 0 && (t.canary != w || t.parked.Len() > 0) {
		return nil // a topic has one canary at a time, and the next one waits for its answer
	}
	return w
}

// show sends a row to its present watchers. The order names them, as others may join before
// the region carries it out.
func (c *Core) show(r *row) {
	o := Order{Kind: Show, Change: r.Change}
	for _, w := range r.topic.watchers {
		if w.proxy != nil {
			o.Watchers = append(o.Watchers, w.id)
		}
	}
	r.shown, r.told = r.Version, min(r.told, Suspect)
	c.order(o)
}

// first returns the first ready watcher in the order whose proxy may try a row, or nil.
func (t *topic) first(may func(*proxy) bool) (best *watcher) {
	for _, w := range t.watchers {
		if w.ready() && (best == nil || compareWatchers(w, best) < 0) && may(w.proxy) {
			best = w
		}
	}
	return best
}

// hasHope reports whether a row without a canary should wait for a proxy to recover: all
// are late together when the router is overloaded. A single watcher has nobody to protect.
func (r *row) hasHope() bool {
	return len(r.topic.watchers) > 1 && slices.ContainsFunc(r.topic.watchers, func(w *watcher) bool {
		return w.hopeUntil != 0 && w.proxy.barredUntil == 0 && w.proxy.name != r.avoid
	})
}

// queueFor returns the list in which a row waits for w.
func (w *watcher) queueFor(r *row) *list.List {
	if r.isSuspect() && (r.avoid != w.proxy.name || r.hold != nil) {
		return &w.suspects
	}
	for _, q := range w.queues {
		if q.region == r.Region {
			return &q.rows
		}
	}
	q := &regionQueue{region: r.Region}
	w.queues = append(w.queues, q)
	return &q.rows
}

// retry routes the rows of a list anew.
func (c *Core) retry(l *list.List) {
	for _, r := range takeAll(l) {
		c.route(r)
	}
}

func takeAll(l *list.List) (out []*row) {
	for l.Len() > 0 {
		r := l.Front().Value.(*row)
		r.moveTo(nil)
		out = append(out, r)
	}
	return out
}

// retryTopicsOf routes the parked rows of w's topics anew.
func (c *Core) retryTopicsOf(w *watcher) {
	var topics []*topic
	for t := range w.topics { // in any order
		if t.parked.Len() > 0 {
			topics = append(topics, t)
		}
	}
	slices.SortFunc(topics, func(a, b *topic) int { return cmp.Or(cmp.Compare(a.Region, b.Region), cmp.Compare(a.App, b.App)) })
	for _, t := range topics {
		c.retry(&t.parked)
	}
}
