package canary

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/router/watch/packed"
)

// Hold describes a row that proxies got and have not answered for, while its app waits. It also
// describes a row that an operator has denied.
type Hold struct {
	Change
	Proxies []string      // that got it
	Rows    int           // of its topic that wait
	Since   time.Duration // of the oldest of them
	Trouble bool          // it has lasted for TroubleAfter
	Denied  bool
	AtHome  bool // all proxies at home got it, because a canary had passed it once

	digest uint64 // of a denied machine
}

// reviewWait is rule 3: it says that a topic waits once every proxy that got its rows is late or gone.
func (c *Core) reviewWait(t *topic) {
	tr := t.trial
	inTime := func(w *watcher) bool { return w.holds(t) && !c.isLate(w) }
	if !slices.ContainsFunc(tr.holders, inTime) {
		tr.state = max(tr.state, overdue)
		tr.hurt = tr.hurt || slices.ContainsFunc(tr.holders, func(w *watcher) bool { return t.isHome(w) && w.Part == Whole })
		c.beginWait(t)
	}
	at := t.since + TroubleAfter
	if !t.isHeld() || tr.state == alarmed || !c.reached(at) || c.defersAlarm(at) {
		return
	}
	if c.provenAt >= at || !c.hasOthers(tr) {
		tr.state = alarmed
		c.events = append(c.events, Event{Began: &t.holds()[0]})
		return
	}
	// Ping all proxies. If none answers, the router or the network is slow, and no row is to blame.
	c.pingedAt = c.now - pingEvery
	c.reviewBy(c.now + secondAfter)
}

// isHeld reports whether a topic waits because of its trial, and not just for a first canary.
func (t *topic) isHeld() bool { return t.waits && t.trial != nil && t.trial.isOverdue() }

// hasOthers reports whether a proxy is connected that a trial has not tried.
func (c *Core) hasOthers(tr *trial) bool {
	for _, w := range c.watchers { // in any order
		if w.Name != "" && !slices.Contains(tr.names, w.Name) {
			return true
		}
	}
	return false
}

// beginWait says that a topic waits, once its oldest change is a second old.
func (c *Core) beginWait(t *topic) {
	if !t.waits && c.reached(t.since+minLate) {
		t.waits = true
		c.reviewSoon() // see mayOvertake
		c.order(Order{Kind: Wait, Change: t.about(), Since: t.since})
	}
}

func (c *Core) endWait(t *topic) {
	if t.waits {
		c.order(Order{Kind: Resume, Change: t.about()})
	}
	t.waits = false
	if t.trial != nil && t.trial.state == alarmed {
		c.events = append(c.events, Event{Ended: &t.holds()[0]})
		t.trial.state = overdue
	}
}

// holds describes the suspects of a topic's trial.
func (t *topic) holds() (out []Hold) {
	for _, ch := range slices.SortedFunc(slices.Values(t.trial.suspects), oldestFirst) {
		out = append(out, Hold{Change: ch, Proxies: t.trial.names, Rows: len(t.rows), Since: t.since, Trouble: t.trial.state == alarmed, AtHome: t.trial.afterAnswer})
	}
	return out
}

// Holds returns the holds. Those of one topic follow each other, the oldest change first.
func (c *Core) Holds() (out []Hold) {
	for _, t := range c.active {
		if t.isHeld() {
			out = append(out, t.holds()...)
		}
		for _, h := range t.denials() {
			if h.Version != 0 { // otherwise nobody watches it, or its machine is gone
				out = append(out, *h)
			}
		}
	}
	return out
}

func (t *topic) denials() []*Hold {
	return slices.SortedFunc(maps.Values(t.denied), func(a, b *Hold) int {
		return cmp.Or(cmp.Compare(a.Worker, b.Worker), cmp.Compare(a.ID, b.ID))
	})
}

// Release passes the held rows of a worker. An empty id means all that are not denied. The other
// rows of their apps begin a new trial. It returns the holds as they were.
func (c *Core) Release(region fleet.Region, worker fleet.Worker, id fleet.MachineID) []Hold {
	holds := c.find(region, worker, id)
	for _, h := range holds {
		t := c.topics[h.Topic]
		if h.Denied {
			delete(t.denied, h.Row)
			c.export(t, []Change{h.Change})
		} else if ch, ok := t.rows[h.name()]; ok {
			c.pass(t, []Change{*ch})
		} else {
			c.endTrial(t, nil)
		}
	}
	c.reviewAll()
	return holds
}

// Deny is like Release, but keeps the rows from all proxies until they change. It denies the end
// of a machine only if it finds no other row, because an end never changes.
func (c *Core) Deny(region fleet.Region, worker fleet.Worker, id fleet.MachineID) []Hold {
	holds := c.find(region, worker, id)
	if runs := slices.DeleteFunc(slices.Clone(holds), func(h Hold) bool { return h.Machine == packed.None }); len(runs) > 0 {
		holds = runs
	}
	for _, h := range holds {
		if t := c.topics[h.Topic]; !h.Denied {
			c.deny(t, h)
			c.endTrial(t, nil)
		}
	}
	c.reviewAll()
	return holds
}

func (c *Core) deny(t *topic, h Hold) {
	for _, w := range c.watchers { // in any order
		w.has = slices.DeleteFunc(w.has, func(one try) bool { return one.topic == t }) // a late answer must not pass the row
	}
	ch, ok := t.rows[h.name()]
	if !ok || ch.Machine != h.Machine { // it has changed since, and may be fixed
		return
	}
	t.addDenial(&Hold{Change: *ch, Proxies: h.Proxies, Rows: 1, Since: h.Since, Denied: true, digest: digestOf(ch.Machine)})
	delete(t.rows, h.name())
	t.dropFromSoaks(*ch)
	c.order(Order{Kind: Deny, Change: *ch})
}

func (t *topic) addDenial(h *Hold) {
	if t.denied == nil {
		t.denied = map[Row]*Hold{}
	}
	t.denied[h.Row] = h
}

func (c *Core) find(region fleet.Region, worker fleet.Worker, id fleet.MachineID) []Hold {
	return slices.DeleteFunc(c.Holds(), func(h Hold) bool {
		return h.Region != region || h.Worker != worker || h.ID != id && (id != "" || h.Denied)
	})
}

// passAll passes every row of a topic, also denied ones.
func (c *Core) passAll(t *topic) {
	for _, h := range t.denials() {
		c.order(Order{Kind: Pass, Change: h.Change})
	}
	t.denied = nil
	c.export(t, t.soakingRows())
	c.pass(t, t.newest())
}
