package core

import (
	"slices"
	"time"
)

// homeStatus is the coverage of an app in the home.
type homeStatus struct {
	answered bool // the app has had its first list, or will get none
	covered  bool
	waits    bool // it is not covered only because the router holds its changes
	silent   bool // neither a ready node nor the router has its machines
	hasHeld  bool // a change is held or denied
	held     uint32

	staleSince  time.Time
	comingSince time.Time
}

// showHome puts an app's machines and coverage at home into the app, and gives it its first answer.
func (c *Core) showHome(name string) {
	ha := c.home.apps[name]
	status := c.homeStatusOf(ha)
	hasMachines := ha != nil && len(ha.served.claims) > 0
	a := c.apps[name]
	if a == nil && !hasMachines && status.held == 0 && (ha == nil || !ha.watched || !c.lacksRouter()) {
		return
	}
	a = c.appOrNew(name)
	if hasMachines {
		a.parts[c.Place.Home] = ha.served
	} else {
		c.dropHomePart(name)
	}
	if ha == nil && a.onlyHome {
		c.forgetApp(name)
		return
	}
	if a.home != status {
		a.home = status
		c.dirty[name] = struct{}{}
	}
	if !status.answered || a.everAnnounced && a.wasCovered {
		return
	}
	if hasMachines && slices.ContainsFunc(ha.served.claims, claim.isRoutable) {
		c.answer(name).wasCovered = true
	} else if !a.everAnnounced && (a.announced || c.lacksRouter()) {
		c.answer(name)
	}
}

func (c *Core) appOrNew(name string) *app {
	if c.apps[name] == nil {
		c.apps[name] = &app{parts: map[string]*part{}, onlyHome: true}
		c.dirty[name] = struct{}{}
	}
	return c.apps[name]
}

func (c *Core) dropHomePart(name string) {
	if a := c.apps[name]; a != nil && a.parts[c.Place.Home] != nil {
		delete(a.parts, c.Place.Home)
		c.dirty[name] = struct{}{}
	}
}

// homeStatusOf returns the coverage of an app, which is nil if neither node nor router has mentioned it.
func (c *Core) homeStatusOf(ha *homeApp) homeStatus {
	h := &c.home
	switch {
	case ha == nil && h.node.ready:
		return homeStatus{answered: h.node.listedAll, covered: h.node.listedAll}
	case ha == nil:
		return homeStatus{answered: h.router.listsAll || h.node.listsAll, covered: h.router.listsAll && c.directoryCoversHome()}
	case h.node.ready && ha.fromNode && ha.isAnswered:
		return ha.statusByNode()
	}
	return c.statusByRouter(ha)
}

func (ha *homeApp) statusByNode() homeStatus {
	isHeld := !ha.heldSince.IsZero()
	return homeStatus{
		answered: true, covered: !isHeld && !ha.hasLapsed, waits: isHeld, staleSince: ha.heldSince,
		held: ha.coming, comingSince: ha.comingSince, hasHeld: ha.hasHeld,
	}
}

func (c *Core) statusByRouter(ha *homeApp) homeStatus {
	told := &ha.told
	s := homeStatus{answered: ha.isAnswered, held: max(ha.coming, told.held), comingSince: ha.comingSince}
	if told.held > 0 && s.comingSince.IsZero() {
		s.comingSince = told.heldSince
	}
	if len(ha.served.claims) > 0 || ha.subscribed {
		s.staleSince = told.staleSince
		if readyAt := c.home.node.readyAt; !s.staleSince.IsZero() && readyAt.After(s.staleSince) {
			s.staleSince = readyAt
		}
	}
	if !ha.isAnswered {
		s.staleSince = earlier(s.staleSince, ha.loadedAt)
	}
	s.waits = ha.isAnswered && told.waits
	s.hasHeld = ha.hasHeld || s.waits
	s.silent = told.isSilent() && !c.home.node.ready
	s.covered = ha.isAnswered && covered(told.state) && told.staleSince.IsZero() && !ha.hasLapsed && (ha.subscribed || c.directoryCoversHome())
	return s
}

// directoryCoversHome reports whether the router can rule out the apps that it does not watch at home.
func (c *Core) directoryCoversHome() bool {
	state, known := c.otherStates[c.Place.Home]
	return !known || covered(state)
}
