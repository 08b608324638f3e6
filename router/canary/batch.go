package canary

import (
	"cmp"
	"container/list"
	"iter"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// A hand has at most one row for each millisecond of its watcher's patience, within these limits.
const (
	minHand = 64
	maxHand = 1000
)

// hand is what a watcher has got and not answered for.
type hand struct {
	batch   uint64 // that waits for its answer; 0 for none
	askedAt time.Duration
	asked   []given // the rows of that batch
	sent    []given // rows of the next batch, which it has got already
	alone   bool    // the last batch has nothing but suspects: one, or those of its own lateness
	again   bool    // sent has the rows for which it was late
	passed  uint64  // the last batch that it has survived
}

// given is a change in a hand.
type given struct {
	Change
	row     *row
	counted bool // in inHand of the row's topic
}

// Batch is what a watcher must send to its client.
type Batch struct {
	Changes []Change
	End     uint64 // number of the batch that ends after these changes; 0 if none does
}

// ByRegion returns the changes of each region, in their order.
func (b Batch) ByRegion() iter.Seq2[fleet.Region, []Change] {
	return func(yield func(fleet.Region, []Change) bool) {
		rest := slices.SortedStableFunc(slices.Values(b.Changes), func(x, y Change) int { return cmp.Compare(x.Region, y.Region) })
		for len(rest) > 0 {
			n := slices.IndexFunc(rest, func(c Change) bool { return c.Region != rest[0].Region })
			if n < 0 {
				n = len(rest)
			}
			if !yield(rest[0].Region, rest[:n]) {
				return
			}
			rest = rest[n:]
		}
	}
}

// Take returns what a watcher must send now. Ordinary rows go out at once, also while an
// answer is due: they belong to the next batch.
func (c *Core) Take(id Watcher) (b Batch) {
	w := c.watchers[id]
	if w == nil || w.proxy == nil {
		return b
	}
	w.woken = false
	before, alone := len(w.sent), false
	switch {
	case !w.ready() || w.batch != 0 && w.alone:
	case w.again:
		alone = true
	case w.suspects.Len() == 0:
		c.fill(w)
	case w.batch == 0 && len(w.sent) == 0:
		alone = c.takeSuspect(w)
	}
	for _, g := range w.sent[before:] {
		b.Changes = append(b.Changes, g.Change)
	}
	if w.batch != 0 {
		return b
	}
	if w.deadline = 0; len(w.sent) > 0 || w.probe {
		c.lastBatch++
		w.hand = hand{batch: c.lastBatch, askedAt: c.now, asked: w.sent, alone: alone, passed: w.passed}
		w.probe, b.End = false, c.lastBatch
		if !w.late {
			w.deadline = c.after(w.patience)
		}
	}
	return b
}

// takeSuspect gives w, whose hand is empty, one suspect row in the version that the first proxy
// had. If w has not answered since that fall, it gets an empty batch instead: a proxy that was
// dead already must not count. Between two suspects it gets a batch of other workers' rows.
func (c *Core) takeSuspect(w *watcher) (alone bool) {
	for w.suspects.Len() > 0 {
		r := w.suspects.Front().Value.(*row)
		if c.choose(r) != w {
			c.route(r)
			continue
		}
		if w.passed <= r.fellAt {
			w.probe = true
			return false
		}
		if w.alone && !r.urgent {
			c.fill(w)
		}
		if len(w.sent) > 0 {
			return false
		}
		if r.hold == nil && r.suspect.Version >= r.shown {
			w.give(r, r.suspect)
		} else {
			w.give(r, r.Change)
		}
		return true
	}
	c.fill(w)
	return false
}

// fill gives w as many ordinary rows as fit, from each region in turn. It leaves the rows of
// workers that have suspects: they may be bad too.
func (c *Core) fill(w *watcher) {
	type writer struct {
		fleet.Region
		fleet.Worker
	}
	doubted := map[writer]bool{}
	for e := w.suspects.Front(); e != nil; e = e.Next() {
		r := e.Value.(*row)
		doubted[writer{r.Region, r.Worker}] = true
	}
	var cursors []*list.Element
	for _, q := range w.queues {
		cursors = append(cursors, q.rows.Front())
	}
	limit := min(max(int(w.patience/time.Millisecond), minHand), maxHand)
	for more := true; more; {
		more = false
		for i, e := range cursors {
			if e == nil || len(w.asked)+len(w.sent) >= limit {
				continue
			}
			r := e.Value.(*row)
			cursors[i], more = e.Next(), true
			switch {
			case doubted[writer{r.Region, r.Worker}]:
			case c.choose(r) == w:
				w.give(r, r.Change)
			default:
				c.route(r)
			}
		}
	}
}

func (w *watcher) give(r *row, ch Change) {
	r.moveTo(nil)
	r.holder = w
	g := given{Change: ch, row: r, counted: r.hold == nil}
	if g.counted {
		r.topic.canary = w
		r.topic.inHand++
	}
	w.sent = append(w.sent, g)
}

// letGo ends w's exclusive possession of rows. They stay in its hand.
func (w *watcher) letGo(rows []given) {
	for i := range rows {
		g := &rows[i]
		if g.row.holder == w {
			g.row.holder = nil
		}
		if g.counted {
			g.counted = false
			g.row.topic.inHand--
		}
	}
}

// routeAgain routes rows that have left a hand, and those that waited for them.
func (c *Core) routeAgain(rows []given) {
	for _, g := range rows {
		c.route(g.row)
	}
	for i, g := range rows {
		if t := g.row.topic; t.inHand == 0 && (i == 0 || t != rows[i-1].row.topic) {
			c.retry(&t.parked)
		}
	}
}

// Answer processes a watcher's answer to a batch. failure is empty if its proxy lives on.
func (c *Core) Answer(id Watcher, batch uint64, failure string) {
	w := c.watchers[id]
	if w == nil || batch == 0 || batch != w.batch {
		return
	}
	hadHope, wasLate, failedBefore := w.hopeUntil != 0, w.late, w.failure != ""
	w.batch, w.deadline, w.late, w.hopeUntil, w.failure = 0, 0, false, 0, failure
	c.measure(w.proxy, c.now-w.askedAt)
	if w.probeAt = c.after(probeEvery); failure == "" {
		w.passed = batch
		c.survived(w)
		if wasLate { // it can clear its other suspects at once
			w.sent, w.unasked = slices.DeleteFunc(w.unasked, func(g given) bool { return g.row.done }), nil
			w.again = len(w.sent) > 0
		}
	} else {
		if !failedBefore {
			w.probeAt, w.hopeUntil = c.after(recoverTime), c.after(2*recoverTime)
		}
		c.takeBack(w)
		c.fall(w, "its check failed: "+failure)
		w.asked, w.unasked, w.probe = nil, nil, false
	}
	if hadHope || w.ready() && (wasLate || failedBefore) {
		c.retryTopicsOf(w)
	}
	c.reviewHolds()
	if w.probe || len(w.sent) > 0 || w.suspects.Len() > 0 || slices.ContainsFunc(w.queues, func(q *regionQueue) bool { return q.rows.Len() > 0 }) {
		c.wake(w)
	}
}

// survived passes the rows of the batch that w has answered.
func (c *Core) survived(w *watcher) {
	rows := w.asked
	w.asked = nil
	w.letGo(rows)
	for _, g := range rows {
		r := g.row
		if r.done || g.Version < r.shown { // the proxy may have seen only the later version
			continue
		}
		if r.hold != nil && r.hold.row == r && r.hold.denied == g.Version {
			continue
		}
		if g.Version >= r.suspect.Version {
			r.suspect, r.urgent, r.avoid = Change{}, false, ""
		}
		switch {
		case r.dormant && r.isSuspect():
		case r.hold == nil || r.dormant:
			c.pass(r, g.Change)
		case g.Version > r.lived.Version:
			r.lived = g.Change
		}
	}
	c.routeAgain(rows)
}

// abandon takes the machines of a topic out of w's hand, because a client ignores an app that
// it has removed. Ends of machines stay in the hand: after the last one, the router itself ends
// the watch of that region.
func (c *Core) abandon(w *watcher, t *topic) {
	c.giveUp(w, func(g given) bool {
		if g.row.topic != t || g.Machine == nil {
			return false
		}
		g.row.passOver(w)
		return true
	})
}

// passOver keeps a row from the other connections of w's proxy, which could else keep it waiting
// in turn.
func (r *row) passOver(w *watcher) {
	if !r.isSuspect() {
		r.avoid = w.proxy.name
	}
}

// giveUp takes some rows out of w's hand without a verdict.
func (c *Core) giveUp(w *watcher, which func(given) bool) {
	var rows []given
	taken := func(g given) bool {
		if !which(g) {
			return false
		}
		rows = append(rows, g)
		return true
	}
	for _, of := range []*[]given{&w.asked, &w.sent, &w.unasked} {
		*of = slices.DeleteFunc(*of, taken)
	}
	w.again = w.again && len(w.sent) > 0
	w.letGo(rows)
	c.routeAgain(rows)
}
