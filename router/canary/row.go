package canary

import (
	"cmp"
	"container/list"
	"maps"
	"slices"
	"time"
)

// topic holds the watchers of an app in a region, and its rows that are not survived.
type topic struct {
	Topic
	watchers []*watcher
	rows     map[Row]*row
	parked   list.List // of *row: those that no watcher can take now
	canary   *watcher  // while inHand > 0
	inHand   int       // rows that canary has not answered for
}

// row is a row whose newest version is not survived.
type row struct {
	Change       // the newest
	reverts bool // it equals the survived version
	topic   *topic
	done    bool // it is survived or forgotten; a later change makes a new row

	// A row is in one list or in one hand at a time.
	list    *list.List
	element *list.Element
	holder  *watcher

	avoid    string // name of a proxy that fell while the row was with it
	suspect  Change // what that proxy had in hand; the zero value for nothing
	urgent   bool   // a further proxy fell while the suspect waited, so no other row goes before it
	fellAt   uint64 // number of the router's last batch at that time
	forgiven bool   // a proxy has said goodbye with the row in hand
	shown    uint64 // last version that was shown without a trial

	hold  *hold
	lived Change // last version that a proxy has survived during the hold

	dormantSince time.Duration // since when nobody watches it, while dormant
	dormant      bool          // its region has forgotten it; only the suspicion is kept
	told         OrderKind     // Suspect or Held, as its region was told; 0 for neither
}

// Note processes a report of a region.
func (c *Core) Note(n Note) {
	t := c.topics[n.Topic]
	if t == nil {
		t = &topic{Topic: n.Topic, rows: map[Row]*row{}}
		c.topics[n.Topic] = t
	}
	switch w := c.watchers[n.Watcher]; {
	case n.Kind == Changed || n.Kind == Reverted:
		c.changed(t, n.Change, n.Kind == Reverted)
	case n.Kind == Watched && w != nil:
		if _, ok := w.topics[t]; !ok {
			t.watchers, w.topics[t] = append(t.watchers, w), struct{}{}
		}
		if w.proxy != nil || len(t.watchers) == 1 { // for others that do not answer, the rows are shown already
			c.retry(&t.parked)
		}
	case n.Kind == Unwatched && w != nil:
		t.remove(w)
		if delete(w.topics, t); w.proxy != nil {
			c.abandon(w, t)
			c.retry(&t.parked)
		}
	case n.Kind == Listed:
		for _, r := range sortedRows(t.rows, func(r *row) bool { return r.dormant }) {
			c.finish(r)
		}
	case n.Kind == Dropped:
		c.dropped(t)
	}
	c.dropIfEmpty(t)
	if len(c.holds) > 0 {
		c.after(reviewDelay)
	}
}

func (c *Core) changed(t *topic, ch Change, reverts bool) {
	r := t.rows[ch.Row]
	if r == nil {
		r = &row{topic: t}
		t.rows[ch.Row] = r
	}
	if h := r.hold; h != nil && h.row == r {
		c.rowChanged(h, ch)
	}
	if r.dormant { // its region has forgotten the version that was suspect
		r.moveTo(nil)
		r.dormant, r.suspect = false, ch
	}
	if r.Change, r.reverts = ch, reverts; c.off {
		c.pass(r, ch)
		return
	}
	if r.hold == nil {
		r.setHold(c.holdOf(r))
	}
	if r.list == nil || r.list == &t.parked || r.hold != nil || reverts { // otherwise it keeps its place in a queue
		c.route(r)
	}
	if r.holder != nil && r.hold == nil && !r.done {
		r.moveTo(&t.parked) // later changes wait behind it: one may end the machine that this one replaces
	}
}

func (r *row) isSuspect() bool { return r.suspect.Version != 0 }

// dropped forgets the rows of a topic. Suspects stay for a while: the proxy that fell may
// have been the only watcher.
func (c *Core) dropped(t *topic) {
	for _, r := range sortedRows(t.rows, func(r *row) bool { return !r.dormant }) {
		if !r.isSuspect() {
			c.finish(r)
			continue
		}
		r.dormant, r.dormantSince, r.told, r.lived = true, c.now, 0, Change{}
		r.moveTo(&c.dormant)
		c.after(remember)
	}
}

func (c *Core) forgetDormant() {
	for c.dormant.Len() > 0 {
		r := c.dormant.Front().Value.(*row)
		if !c.isDue(r.dormantSince + remember) {
			return
		}
		c.finish(r)
	}
}

// pass sends a version of a row to all.
func (c *Core) pass(r *row, ch Change) {
	if r.dormant {
		c.finish(r)
		return
	}
	c.order(Order{Kind: Pass, Change: ch})
	if r.told, r.lived = 0, (Change{}); ch.Version == r.Version {
		c.finish(r)
	}
}

// finish forgets a row.
func (c *Core) finish(r *row) {
	r.done = true
	r.moveTo(nil)
	r.setHold(nil)
	delete(r.topic.rows, r.Row)
	c.dropIfEmpty(r.topic)
}

func (c *Core) dropIfEmpty(t *topic) {
	if len(t.watchers)+len(t.rows) == 0 && c.topics[t.Topic] == t {
		delete(c.topics, t.Topic)
	}
}

func (t *topic) remove(w *watcher) {
	t.watchers = slices.DeleteFunc(t.watchers, func(o *watcher) bool { return o == w })
}

// moveTo makes r the last row of a list, or of none if l is nil.
func (r *row) moveTo(l *list.List) {
	if r.list != nil {
		r.list.Remove(r.element)
	}
	if r.list, r.element = l, nil; l != nil {
		r.element = l.PushBack(r)
	}
}

// allRows returns every row, the oldest change of each region first.
func (c *Core) allRows() (out []*row) {
	for _, t := range c.topics { // in any order
		out = slices.AppendSeq(out, maps.Values(t.rows))
	}
	slices.SortFunc(out, compareRows)
	return out
}

// sortedRows returns the rows for which keep is true, the oldest change of each region first.
func sortedRows(rows map[Row]*row, keep func(*row) bool) (out []*row) {
	for _, r := range rows { // in any order
		if keep(r) {
			out = append(out, r)
		}
	}
	slices.SortFunc(out, compareRows)
	return out
}

func compareRows(a, b *row) int {
	return cmp.Or(cmp.Compare(a.Region, b.Region), cmp.Compare(a.Version, b.Version))
}
