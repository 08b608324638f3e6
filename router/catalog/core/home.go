package core

import (
	"math"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// A catalog with a home has one list of the home's machines: the one that it serves. A change of a
// machine takes two steps to get there:
//
//	believed  chooses the source: a ready node of the home, or else whoever has the latest news
//	release   lets the change through, once the router says go or a second has passed without a verdict
//
// Only a machine on which the list, the node and the router differ needs more than its claim: see machine.

// TickEvery is the time between two calls of Tick.
const TickEvery = 100 * time.Millisecond

const (
	// applyAfter is how long a change waits for a verdict. No change waits once the router has been
	// gone for that long.
	applyAfter = time.Second

	// connectWithin replaces applyAfter for the first attempt to connect, so that a proxy which starts
	// hears of the holds.
	connectWithin = 2 * time.Second

	// silentAfter is how long foreign regions keep their share of the traffic without a router. A
	// router's restart takes less.
	silentAfter = 10 * time.Second

	// trustAfter is how long a source that calls itself current may be behind the catalog. After that, the
	// writes that it lacks count as lost.
	trustAfter = 30 * time.Second

	maxStep = 250 * time.Millisecond // see advanceHome
	never   = time.Duration(math.MaxInt64)
)

// home is the state of a Core's home region.
type home struct {
	now   time.Time     // of the latest event
	clock time.Duration // since the first event: see advanceHome

	node      nodeLink
	router    routerLink
	positions positions
	start     start
	fallback  string // see updateFallback

	work int // see Core.Work

	apps    map[string]*homeApp
	due     map[string]struct{}      // apps that updateHome must look at
	allDue  bool                     // a link has changed
	timed   map[string]time.Duration // when time alone makes an app due
	waiting map[string]struct{}      // apps with a change that is not held
	held    map[string]struct{}      // apps with a change that is
	lapsed  map[string]struct{}      // apps that serve a change without the router's go
	first   map[string]struct{}      // apps whose first list waits for its verdicts

	withUnlisted map[string]struct{} // apps with an unlisted machine, while the node is not ready
}

func newHome() home {
	return home{
		positions: newPositions(), router: routerLink{awaitedUntil: connectWithin},
		apps: map[string]*homeApp{}, due: map[string]struct{}{}, timed: map[string]time.Duration{},
		waiting: map[string]struct{}{}, held: map[string]struct{}{}, lapsed: map[string]struct{}{}, first: map[string]struct{}{},
		withUnlisted: map[string]struct{}{},
	}
}

// advanceHome sets the time. While a change or a check is timed, a stall of this process counts as
// maxStep at most: the verdicts of that time are still unread, and the check has not run either.
func (c *Core) advanceHome(now time.Time) {
	h := &c.home
	if !h.now.IsZero() {
		step := max(now.Sub(h.now), 0)
		if len(h.waiting) > 0 || c.trial.checking {
			step = min(step, maxStep)
		}
		h.clock += step
	}
	h.now = now
}

// NeedsTick reports whether Tick has something to do.
func (c *Core) NeedsTick() bool {
	h := &c.home
	awaitsNode := !h.node.isSource() && h.fallback == ""
	return c.Place.Home != "" && (len(h.timed) > 0 || awaitsNode || h.router.isTimed() || !h.start.overdue || c.trial.isTimed())
}

// Tick lets time pass.
func (c *Core) Tick(now time.Time) {
	c.advanceHome(now)
	h := &c.home
	h.start.overdue = h.clock >= settleAfter
	for name, at := range h.timed { // in any order
		if at <= h.clock {
			h.due[name] = struct{}{}
		}
	}
	c.tickRouter()
	c.tickCheck()
	c.updateFallback()
}

// Direct reports whether the catalog takes changes from a node of its home without a canary: no router
// is there, or its verdict on a change has not come in time.
func (c *Core) Direct() bool {
	return c.home.node.heard && (c.home.router.gone || len(c.home.lapsed) > 0)
}

// updateHome brings the served machines of the home up to date. Call it before the apps are read.
func (c *Core) updateHome() {
	h := &c.home
	if c.Place.Home == "" {
		return
	}
	if h.allDue {
		h.allDue = false
		for name := range h.apps { // in any order
			h.due[name] = struct{}{}
		}
		for name := range c.apps { // in any order
			h.due[name] = struct{}{}
		}
	}
	c.findRivals()
	if len(h.due) > 0 {
		for name := range h.due { // in any order
			if ha := h.apps[name]; ha != nil {
				c.updateApp(name, ha)
			}
			if name != fleet.AllApps {
				c.showHome(name)
				c.probes.markDue(name)
			}
		}
		h.due = map[string]struct{}{} // a cleared map would keep its size
	}
	c.advanceStart()
}

// mark adds a name to a set, or removes it.
func mark(set map[string]struct{}, name string, member bool) {
	if member {
		set[name] = struct{}{}
	} else {
		delete(set, name)
	}
}
