package core

import (
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
)

// start is the progress of a catalog with a home towards its first answers.
type start struct {
	overdue  bool // patience.Start has passed
	answered bool // the apps that were watched at the start have an answer
	settled  bool
}

// Settled reports whether the home was covered, and the other regions have had their time.
func (h *Home) Settled() bool { return h.start.settled }

func (c *Core) answer(name string) *app {
	a := c.appOrNew(name)
	a.everAnnounced = true
	c.dirty[name] = struct{}{}
	return a
}

// hasApps reports whether the catalog has the first list of every app of its home, if it has a home.
func (h *Home) hasApps() bool {
	if h.c.Place.Home == "" || h.node.listedAll {
		return true
	}
	all := h.c.apps[fleet.AllApps]
	return !h.fromNode && all != nil && all.announced
}

// advanceStart ends the waits for other regions.
func (h *Home) advanceStart() {
	c := h.c
	s := &h.start
	all := c.apps[fleet.AllApps]
	if all != nil && all.announced && !all.everAnnounced && h.hasApps() {
		c.answer(fleet.AllApps)
	}
	if !s.answered && h.node.synced && (h.lacksRouter() || c.now.Sub(c.start) >= patience.FirstAnswer) {
		s.answered = true
		for name := range h.listed { // in any order
			a := c.answer(name)
			a.home = h.statusOf(a, true)
		}
		if h.node.listsAll {
			all = c.answer(fleet.AllApps)
		}
	}
	if s.settled || !s.overdue {
		return
	}
	homeCovered := h.directorySeesHome() || s.answered && h.node.ready
	if !homeCovered || !h.lacksRouter() && !h.routerHasAnswered() {
		return
	}
	s.settled = true
	if all != nil && all.everAnnounced {
		all.wasCovered = true
	}
	c.changeAll()
}

// directorySeesHome reports whether the router has a current list of the home's apps.
func (h *Home) directorySeesHome() bool {
	c := h.c
	return h.router.connected && c.listOutdatedSince.IsZero() && c.otherStates[c.Place.Home] == clusterv1.CoverageState_COVERAGE_STATE_PRUNED
}

// routerHasAnswered reports whether the router has said all that it knows about the watched apps.
func (h *Home) routerHasAnswered() bool {
	if all := h.c.apps[fleet.AllApps]; all != nil {
		return all.announced && h.hasApps()
	}
	for _, a := range h.c.apps { // in any order
		if !(a.announced && a.home.answered) && !a.wasCovered {
			return false
		}
	}
	return true
}
