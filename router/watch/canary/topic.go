package canary

import (
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/router/watch/packed"
)

// topic holds the watchers of an app in a region, and its changes that have not passed.
type topic struct {
	Topic
	watchers  []*watcher
	rows      map[rowName]*Change // the newest version of each untried row
	denied    map[Row]*Hold
	since     time.Duration // of the oldest change in rows
	seenAt    time.Duration // when its region last forgot its rows
	watchedAt time.Duration // since when it has watchers
	isActive  bool          // it is in Core.active
	empty     bool          // see Emptied

	hasReverts bool // a row may have Reverts; this only saves work
	foundAt    int  // where watcher.holds last found it among thousands of tries; this only saves work

	first     *watcher            // without a trial: the busy proxy that gets rows next; nil means any of group
	group     func(*watcher) bool // the proxies that may get rows next, as of the last review
	trial     *trial              // nil until a proxy gets rows, and again once one has answered for them
	restarted bool                // see restartTrials
	forgot    bool                // its region may have forgotten a version in trial.rows, so no further proxy can get those
	waits     bool                // its region has the order Wait

	soaks      []soak   // the oldest first
	lostInSoak []string // names of the canaries at home that have failed or vanished since the first of them

	triesRoute bool // a proxy counts as loading its rows if it loads their routes: see firstGroup
}

// rowName identifies a row within its topic. A map has room for eight entries at least, and most
// topics have one, so its keys and values are small.
type rowName struct {
	worker fleet.Worker
	id     fleet.MachineID
}

func (r Row) name() rowName { return rowName{r.Worker, r.ID} }

// With homes, the review of a trial reads all untried rows. So a burst of changes shares one review.
const (
	largeTopic       = 100 // rows
	largeReviewAfter = 20 * time.Millisecond
)

// Note processes reports of a region.
func (c *Core) Note(notes ...Note) {
	var changed []*topic
	var t *topic
	denialEnded := false
	for i := range notes {
		n := &notes[i]
		if t == nil || t.Topic != n.Topic {
			t = c.topic(n.Topic)
			t.makeRoom(notes[i:])
		}
		denied := len(t.denied)
		c.note(t, n)
		denialEnded = denialEnded || len(t.denied) < denied
		if c.hasHomes && n.Kind == Changed && t.trial != nil && len(t.rows) > largeTopic {
			c.reviewBy(c.now + largeReviewAfter)
			continue
		}
		if len(changed) == 0 || changed[len(changed)-1] != t {
			changed = append(changed, t)
		}
	}
	c.review(changed)
	if denialEnded { // a watch repeats the last verdicts, and a proxy would take the new version back
		c.issueVerdicts()
	}
}

// makeRoom sizes the map of a topic without rows for the changes with which notes begins.
func (t *topic) makeRoom(notes []Note) {
	n := 0
	for n < len(notes) && notes[n].Kind == Changed && notes[n].Topic == t.Topic {
		n++
	}
	if n > 0 && len(t.rows) == 0 {
		t.rows = make(map[rowName]*Change, n)
	}
}

// topic returns a topic, and adds it if it is new.
func (c *Core) topic(name Topic) *topic {
	if c.topics[name] == nil {
		c.topics[name] = &topic{Topic: name}
	}
	return c.topics[name]
}

// about returns the Change of an order about the whole topic.
func (t *topic) about() Change { return Change{Row: Row{Topic: t.Topic}} }

func (c *Core) note(t *topic, n *Note) {
	switch w := c.watchers[n.Watcher]; {
	case n.Kind == Changed:
		c.change(t, n.Change)
	case n.Kind == Reverted:
		delete(t.rows, n.name())
		delete(t.denied, n.Row)
		t.dropFromSoaks(n.Change)
		t.forgot = true
	case n.Kind == Watched && w != nil:
		if len(t.watchers) == 0 {
			t.watchedAt = c.now
		}
		if _, ok := w.topics[t]; !ok {
			t.watchers = append(t.watchers, w)
			w.topics[t] = c.now
		}
	case n.Kind == Unwatched && w != nil:
		t.remove(w)
		delete(w.topics, t)
		// A client ignores the machines of an app that it has removed, so its answer says nothing
		// of them. After the end of an app's last machine, the router itself ends the watch.
		w.has = slices.DeleteFunc(w.has, func(one try) bool {
			return one.topic == t && slices.ContainsFunc(one.rows, func(ch Change) bool { return ch.Machine != packed.None })
		})
	case n.Kind == Emptied || n.Kind == Filled:
		t.empty = n.Kind == Emptied
	case n.Kind == Dropped:
		c.drop(t)
	}
}

// drop forgets the rows of a topic that nobody watches. Its trial and its denials stay.
func (c *Core) drop(t *topic) {
	c.reviewSoaks(t)
	t.soaks = nil
	t.empty = false
	t.rows = nil
	t.forgot = true
	t.waits = false
	t.since = c.now
	t.seenAt = c.now
	for _, h := range t.denied { // in any order
		h.Version = 0
	}
}

func (c *Core) change(t *topic, ch Change) {
	if h := t.denied[ch.Row]; h != nil && h.digest == digestOf(ch.Machine) { // its region has only numbered it anew
		h.Change = ch
		c.order(Order{Kind: Deny, Change: ch})
		return
	}
	delete(t.denied, ch.Row)
	if t.soaksVersion(ch) { // a snapshot repeats it; as a row again, it would let a late answer end the next trial
		return
	}
	if ch.Evicts {
		delete(t.rows, ch.name())
		t.forgot = true
		c.export(t, []Change{ch})
		return
	}
	if t.rows == nil {
		t.rows = map[rowName]*Change{}
	}
	if len(t.rows) == 0 && (t.trial == nil || t.trial.state != restored) {
		t.since = c.now
	}
	if tr := t.trial; tr != nil {
		tr.recognize(ch)
		if tr.state == restored {
			tr.state = overdue
		}
	}
	ch.Reverts = ch.Reverts && !t.isSoaking(ch.name()) // the soaking version may pass first
	t.rows[ch.name()] = new(ch)
	t.hasReverts = t.hasReverts || ch.Reverts
}

func (t *topic) remove(w *watcher) {
	t.watchers = slices.DeleteFunc(t.watchers, func(o *watcher) bool { return o == w })
	if t.first == w {
		t.first = nil
	}
}

// newest returns the untried rows, in the order in which a proxy must get them.
func (t *topic) newest() []Change { return t.selectRows(anyChange) }

// selectRows is like newest, for some rows.
func (t *topic) selectRows(which func(*Change) bool) []Change {
	rows := make([]*Change, 0, largeTopic) // on the stack; changes are too large to sort
	for _, ch := range t.rows {            // in any order
		if which(ch) {
			rows = append(rows, ch)
		}
	}
	slices.SortFunc(rows, (*Change).compareServingFirst)
	out := slices.Grow([]Change(nil), len(rows))
	for _, ch := range rows {
		out = append(out, *ch)
	}
	return out
}

func (t *topic) hasRow(which func(*Change) bool) bool {
	for _, ch := range t.rows { // in any order
		if which(ch) {
			return true
		}
	}
	return false
}

// isNewest reports whether a change is the untried version of its row.
func (t *topic) isNewest(ch Change) bool {
	newest := t.rows[ch.name()]
	return newest != nil && newest.Version == ch.Version
}

// retire forgets what a topic without untried rows does not need. It keeps a trial and denials
// for a while: the lost proxies may have been the only watchers, or a bad machine may come and go.
func (c *Core) retire(t *topic) {
	c.endWait(t)
	t.rows = nil
	t.group = nil
	if t.trial != nil {
		t.trial.due, t.trial.aloneAt = never, never
		if c.reached(t.trial.triedAt + keepTrial) {
			t.trial = nil
		}
	}
	if c.reached(t.seenAt + keepDenial) {
		maps.DeleteFunc(t.denied, func(_ Row, h *Hold) bool { return h.Version == 0 })
	}
	if len(t.watchers) == 0 && t.isQuiet() && c.topics[t.Topic] == t {
		delete(c.topics, t.Topic)
	}
}

func (t *topic) isQuiet() bool { return len(t.rows)+len(t.denied)+len(t.soaks) == 0 && t.trial == nil }
