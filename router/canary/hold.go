package canary

import (
	"container/list"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

const (
	firstPause  = 2 * time.Second // before a held row is tried again; it doubles with each fall
	maxPause    = 2 * time.Minute
	watchWithin = time.Second           // a proxy that is back has named its apps after this time
	reviewDelay = 20 * time.Millisecond // from a report of a region until the holds are looked at
	widenAfter  = 2                     // holds about one app or region, after which the next one covers all of it
)

// Scope says which rows a hold covers, beside the one at which its proxies fell.
type Scope string

// The scopes.
const (
	OfWorker   Scope = "worker"
	OfApp      Scope = "app" // in its region
	Everywhere Scope = "app-everywhere"
	OfRegion   Scope = "region"  // of all workers
	OfMachine  Scope = "machine" // no other row
)

// Hold describes a hold.
type Hold struct {
	Row     // at which its proxies fell last
	Scope   Scope
	Proxies [2]string
	Rows    int // that wait
	Since   time.Duration
	Denied  bool // an operator has denied the row, and it has not changed since
}

// hold keeps rows from all proxies but the two that fell.
type hold struct {
	row     *row // at which they fell last
	scope   Scope
	proxies [2]string
	since   time.Duration
	rows    map[Row]*row
	parked  list.List // of *row: those that neither can take now

	retryAt, pause time.Duration
	fellWith       uint64 // version of row
	denied         uint64 // version of row that an operator has denied; 0 for none
}

func (h *hold) has(proxy string) bool { return h.proxies[0] == proxy || h.proxies[1] == proxy }

func (h *hold) covers(r *row) bool {
	switch h.scope {
	case OfWorker:
		return r.Region == h.row.Region && r.Worker == h.row.Worker
	case OfApp:
		return r.Topic == h.row.Topic
	case Everywhere:
		return r.App == h.row.App
	case OfRegion:
		return r.Region == h.row.Region
	}
	return r == h.row
}

func (h *hold) isDenied() bool { return h.denied == h.row.Version }

// isOpen reports whether the row at which the two fell has yet to be survived.
func (h *hold) isOpen() bool { return !h.row.done && !h.row.hasLived() }

func (r *row) hasLived() bool { return r.lived.Version == r.Version }

func (r *row) setHold(h *hold) {
	if r.hold != nil {
		delete(r.hold.rows, r.Row)
	}
	if r.hold = h; h != nil {
		h.rows[r.Row] = r
	}
}

// holdOf returns the oldest hold that covers a row, or nil.
func (c *Core) holdOf(r *row) *hold {
	if i := slices.IndexFunc(c.holds, func(h *hold) bool { return h.covers(r) }); i >= 0 {
		return c.holds[i]
	}
	return nil
}

// scopeFor returns the scope of a new hold. A bad deploy or a bad daemon writes bad rows on many
// workers, and each would cost further proxies. One region alone never gets others held.
func (c *Core) scopeFor(r *row) Scope {
	ofTopic, ofApp, ofRegion := 0, 0, 0
	for _, h := range c.holds {
		if h.scope == OfMachine {
			continue
		}
		if h.row.Topic == r.Topic {
			ofTopic++
		}
		if h.row.App == r.App {
			ofApp++
		}
		if h.row.Region == r.Region {
			ofRegion++
		}
	}
	switch {
	case ofApp >= widenAfter && ofApp > ofTopic:
		return Everywhere
	case ofTopic >= widenAfter:
		return OfApp
	case ofRegion >= widenAfter:
		return OfRegion
	}
	return OfWorker
}

// beginHold holds a suspect with which a second proxy has fallen.
func (c *Core) beginHold(r *row, first, second string) {
	h := &hold{row: r, scope: c.scopeFor(r), proxies: [2]string{first, second}, since: c.now, rows: map[Row]*row{}}
	c.holds = append(c.holds, h)
	c.pauseHold(h, r)
	for _, other := range c.allRows() {
		if other == r || other.hold == nil && h.covers(other) {
			other.setHold(h)
			c.route(other)
		}
	}
	c.events = append(c.events, Event{Began: new(h.describe())})
}

// pauseHold notes that one of the two has fallen with r alone in hand.
func (c *Core) pauseHold(h *hold, r *row) {
	h.row, h.pause = r, min(max(2*h.pause, firstPause), maxPause)
	h.retryAt, h.fellWith, r.suspect = c.after(h.pause), r.suspect.Version, r.Change
}

// rowChanged must be called before the row at which the two fell gets a new version.
func (c *Core) rowChanged(h *hold, ch Change) {
	r := h.row
	if r.suspect = ch; !r.dormant || !proto.Equal(r.Machine, ch.Machine) {
		h.retryAt = c.now // it may be mended
		return
	}
	for _, version := range []*uint64{&h.fellWith, &h.denied} { // its region has only numbered it anew
		if *version == r.Version {
			*version = ch.Version
		}
	}
}

// chooseHeld returns the one of the two that should try a held row now, or nil. The row at
// which they fell comes first.
func (c *Core) chooseHeld(r *row) *watcher {
	h := r.hold
	if r.hasLived() || r == h.row && (h.isDenied() || !c.isDue(h.retryAt)) || r != h.row && h.isOpen() {
		return nil
	}
	return r.topic.first(func(p *proxy) bool { return h.has(p.name) })
}

// reviewHolds ends the holds that are over, and gives the rows of the others to their proxies.
func (c *Core) reviewHolds() {
	for _, h := range slices.Clone(c.holds) {
		back := c.back(h)
		watched := func(r *row) bool {
			return slices.ContainsFunc(back, func(w *watcher) bool { _, ok := w.topics[r.topic]; return ok })
		}
		unwatched := h.isOpen() && len(back) > 0 && !watched(h.row)
		if unwatched {
			c.narrow(h) // the two cannot try it
		}
		gone := h.row.Machine == nil && !h.isDenied() && (unwatched || h.row.Version != h.fellWith) // the two live without it
		switch {
		case h.scope == OfMachine && (gone || !h.isOpen()):
			c.endHold(h)
		case h.isOpen():
			if h.row.list == &h.parked {
				c.route(h.row)
			}
		case len(back) > 0:
			if c.retry(&h.parked); !h.hasRow(func(r *row) bool { return !r.hasLived() && watched(r) }) {
				c.endHold(h)
			}
		}
	}
}

// back returns the connections of the two that work, and have had the time to name their apps.
func (c *Core) back(h *hold) (out []*watcher) {
	for _, name := range h.proxies {
		if p := c.proxies[name]; p != nil {
			for _, w := range p.watchers {
				if w.ready() && w.passed != 0 && c.isDue(w.joined+watchWithin) {
					out = append(out, w)
				}
			}
		}
	}
	return out
}

func (h *hold) hasRow(which func(*row) bool) bool {
	for _, r := range h.rows { // in any order
		if which(r) {
			return true
		}
	}
	return false
}

// narrow lets all rows of a hold go on, but the one at which its proxies fell.
func (c *Core) narrow(h *hold) {
	h.scope = OfMachine
	c.free(h, func(r *row) bool { return r != h.row })
}

func (c *Core) endHold(h *hold) {
	c.events = append(c.events, Event{Ended: new(h.describe())})
	c.holds = slices.DeleteFunc(c.holds, func(o *hold) bool { return o == h })
	c.free(h, func(*row) bool { return true })
}

// free takes rows out of a hold. It passes the versions that one of its proxies has survived,
// and routes the other rows to their canaries.
func (c *Core) free(h *hold, which func(*row) bool) {
	for _, r := range sortedRows(h.rows, which) {
		if r.lived.Version != 0 {
			c.pass(r, r.lived)
		}
		if !r.done {
			r.setHold(c.holdOf(r))
			c.route(r)
		}
	}
}

func (h *hold) describe() Hold {
	return Hold{Row: h.row.Row, Scope: h.scope, Proxies: h.proxies, Rows: len(h.rows), Since: h.since, Denied: h.isDenied()}
}

// Holds returns the holds, the oldest first. It leaves out those of one row that nobody
// watches: they keep nothing from anybody, and the machine may be gone.
func (c *Core) Holds() (out []Hold) {
	for _, h := range c.holds {
		if h.scope != OfMachine || !h.row.dormant {
			out = append(out, h.describe())
		}
	}
	return out
}

// Release passes the row of each hold that a worker's row has caused, and ends these holds.
// Their proxies are no canaries for an hour. An empty id means any row that is not denied. It
// returns the holds as they were.
func (c *Core) Release(region fleet.Region, worker fleet.Worker, id fleet.MachineID) []Hold {
	return c.resolve(region, worker, id, func(h *hold) {
		for _, name := range h.proxies {
			c.proxy(name).barredUntil = c.after(remember)
		}
		if !h.row.done {
			c.pass(h.row, h.row.Change)
		}
		c.endHold(h)
	})
}

// Deny narrows the holds that Release would end to their one row. That row is not tried again
// until it changes.
func (c *Core) Deny(region fleet.Region, worker fleet.Worker, id fleet.MachineID) []Hold {
	return c.resolve(region, worker, id, func(h *hold) {
		h.denied, h.row.lived = h.row.Version, Change{}
		c.narrow(h)
		c.route(h.row)
	})
}

func (c *Core) resolve(region fleet.Region, worker fleet.Worker, id fleet.MachineID, do func(*hold)) (out []Hold) {
	for _, h := range slices.Clone(c.holds) {
		if r := h.row; r.Region == region && r.Worker == worker && (r.ID == id || id == "" && !h.isDenied()) {
			out = append(out, h.describe())
			do(h)
		}
	}
	c.reviewHolds()
	return out
}
