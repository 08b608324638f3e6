package core

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// Home is the state of a Core's home region. Its machines have one source at a time, whose changes apply at
// once: a ready node of the home, or else the router. Without Place.Home, it does nothing.
type Home struct {
	c *Core

	fromNode bool // the source is the node
	node     nodeLink
	router   routerLink
	start    start
	fallback string // see updateFallback

	listed map[string]listing  // the apps that a node has listed, and still watches
	due    map[string]struct{} // apps that update must look at
	allDue bool                // a link has changed
}

// routerLink is the state of the router's stream, as far as the home depends on it.
type routerLink struct {
	connected bool // it has sent a message
	seesHome  bool // its last word about an app at home was current
	relists   bool // the stream ends only so that it lists the home anew
	gone      bool // it has failed, or has not answered soon after the start
	silent    bool // it has not been connected for patience.Router
	lostAt    time.Time
}

// takesFromNode reports whether a region is the home, and its machines come from a node.
func (h *Home) takesFromNode(region string) bool { return h.fromNode && region == h.c.Place.Home }

// Direct reports whether the catalog has a node of its home, and no router.
func (h *Home) Direct() bool { return h.node.heard && h.router.gone }

// prefersNode reports whether the node is the best source. One that is not ready is better than a router that
// cannot see the home: a region must be able to start with everything outside it down.
func (h *Home) prefersNode() bool { return h.node.answers() && (h.node.ready || !h.router.seesHome) }

// chooseSource changes the source if there is a better one. The new one must then list every app anew, unless
// its stream has just begun.
func (h *Home) chooseSource(nodeIsNew bool) {
	c := h.c
	fromNode := h.prefersNode() || h.fromNode && c.now.Sub(h.node.leftAt) < patience.Node
	if fromNode != h.fromNode || fromNode && nodeIsNew {
		c.follower(c.Place.Home).SourceChanged()
	}
	if fromNode == h.fromNode {
		return
	}
	h.fromNode = fromNode
	h.allDue = true
	h.node.relists = fromNode && !nodeIsNew
	if !fromNode && h.router.connected {
		h.router.relists = true
		c.restart = true
	}
}

// noteRouter must be called with each message of a router.
func (h *Home) noteRouter(resp *routerv1.WatchResponse) {
	c := h.c
	if c.Place.Home == "" {
		return
	}
	if r := &h.router; !r.connected {
		if r.silent {
			c.changeAll()
		}
		*r = routerLink{connected: true, seesHome: r.seesHome}
		h.allDue = true
	}
	switch e := resp.GetEvent().(type) {
	case *routerv1.WatchResponse_AppSynced, *routerv1.WatchResponse_Left:
		h.due[resp.GetApp()] = struct{}{}
	case *routerv1.WatchResponse_List:
		h.allDue = true
	case *routerv1.WatchResponse_Status:
		switch {
		case resp.GetRegion() != c.Place.Home:
		case resp.GetApp() == "":
			h.allDue = true
		default:
			h.noteCoverage(resp.GetApp(), e.Status.GetCoverage())
		}
	}
}

// noteCoverage takes the router's coverage of an app at home. Before the app's list, the router is only asking for it.
func (h *Home) noteCoverage(name string, cov *clusterv1.Coverage) {
	switch cov.GetState() {
	case clusterv1.CoverageState_COVERAGE_STATE_LIVE:
		h.router.seesHome = true
	case clusterv1.CoverageState_COVERAGE_STATE_STALE, clusterv1.CoverageState_COVERAGE_STATE_UNREACHABLE:
		if h.c.storeOf(name, h.c.Place.Home).p.listed {
			h.router.seesHome = false
		}
	}
	h.chooseSource(false)
}

func (h *Home) loseRouter() {
	r := &h.router
	if h.c.Place.Home == "" {
		return
	}
	if r.connected {
		r.lostAt = h.c.now
	}
	*r = routerLink{seesHome: r.seesHome && r.relists, gone: !r.relists, silent: r.silent, lostAt: r.lostAt}
	h.allDue = true
	h.chooseSource(false)
}

// lacksRouter reports whether no router answers, or the router knows no region.
func (h *Home) lacksRouter() bool {
	return h.router.gone || len(h.c.otherStates) == 0 && !h.c.listOutdatedSince.IsZero()
}

func (h *Home) needsTick() bool {
	awaitsNode := !h.node.isReady() && h.fallback == ""
	awaitsRouter := !h.router.connected && !h.router.silent
	return h.c.Place.Home != "" && (awaitsNode || awaitsRouter || h.fromNode != h.prefersNode() || !h.start.overdue)
}

func (h *Home) tick() {
	c := h.c
	if c.Place.Home == "" {
		return
	}
	h.start.overdue = c.now.Sub(c.start) >= patience.Start
	if r := &h.router; !r.connected {
		lostFor := c.now.Sub(cmp.Or(r.lostAt, c.start))
		if !r.gone && lostFor >= patience.FirstAnswer {
			r.gone = true
			h.allDue = true
		}
		if !r.silent && lostFor >= patience.Router {
			r.silent = true
			c.changeAll()
		}
	}
	h.chooseSource(false)
	h.updateFallback()
}

// update brings the coverage of the apps at home up to date. Call it before the apps are read.
func (h *Home) update() {
	c := h.c
	if c.Place.Home == "" {
		h.due = map[string]struct{}{}
		return
	}
	if h.allDue {
		h.allDue = false
		for name := range h.listed { // in any order
			h.due[name] = struct{}{}
		}
		for name := range c.apps { // in any order
			h.due[name] = struct{}{}
		}
	}
	if len(h.due) > 0 {
		for _, name := range slices.Sorted(maps.Keys(h.due)) {
			if name != fleet.AllApps {
				h.show(name)
				c.Probes.markDue(name)
			}
		}
		h.due = map[string]struct{}{} // a cleared map would keep its size
	}
	c.homeAddresses.update()
	h.advanceStart()
}
