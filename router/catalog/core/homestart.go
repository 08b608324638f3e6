package core

import (
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// After its start, a catalog with a home waits only so long for other regions.
const (
	answerAfter = time.Second      // until it gives first answers
	settleAfter = 10 * time.Second // until those may replace what a proxy has from before
)

// start is the progress of a catalog with a home towards its first answers.
type start struct {
	overdue  bool // settleAfter has passed
	answered bool // the apps that were watched at the start have an answer
	settled  bool
}

// Settled reports whether the home was covered, and the other regions have had their time.
func (c *Core) Settled() bool { return c.home.start.settled }

func (c *Core) answer(name string) *app {
	a := c.appOrNew(name)
	a.everAnnounced = true
	c.dirty[name] = struct{}{}
	return a
}

func (c claim) isRoutable() bool {
	flags, _ := c.machine()
	return flags&flagRoutable != 0
}

// hasHomeApps reports whether the catalog has the first list of every app of its home, if it has a home.
func (c *Core) hasHomeApps() bool {
	return c.Place.Home == "" || len(c.home.first) == 0 && c.homeStatusOf(nil).answered
}

// advanceStart ends the waits for other regions.
func (c *Core) advanceStart() {
	h := &c.home
	s := &h.start
	all := c.apps[fleet.AllApps]
	if all != nil && all.announced && !all.everAnnounced && c.hasHomeApps() {
		c.answer(fleet.AllApps)
	}
	if !s.answered && h.node.synced && len(h.first) == 0 && (c.lacksRouter() || h.clock >= answerAfter) {
		s.answered = true
		for name, ha := range h.apps { // in any order
			if ha.nodeListed {
				c.answer(name).home = c.homeStatusOf(ha)
			}
		}
		if h.node.listsAll {
			all = c.answer(fleet.AllApps)
		}
	}
	if s.settled || !s.overdue {
		return
	}
	homeCovered := c.directorySeesHome() && h.router.judges || s.answered && h.node.ready
	if !homeCovered || !c.lacksRouter() && !c.routerHasAnswered() {
		return
	}
	s.settled = true
	if all != nil && all.everAnnounced {
		all.wasCovered = true
	}
	c.changeAll()
}

// routerHasAnswered reports whether the router has said all that it knows about the watched apps.
func (c *Core) routerHasAnswered() bool {
	if all := c.apps[fleet.AllApps]; all != nil {
		return all.announced && c.hasHomeApps()
	}
	for _, a := range c.apps { // in any order
		if !(a.announced && a.home.answered) && !a.wasCovered {
			return false
		}
	}
	return true
}
