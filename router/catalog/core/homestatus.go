package core

import (
	"slices"
	"time"
)

// homeStatus is the coverage of an app in the home.
type homeStatus struct {
	answered   bool // the app has had its first list, or will get none
	covered    bool
	silent     bool // neither a ready node nor the router has its machines
	staleSince time.Time
}

// show puts an app's coverage at home into the app, and gives it its first answer.
func (h *Home) show(name string) {
	c := h.c
	l, isListed := h.listed[name]
	isAwaited := l.byName && h.lacksRouter()
	if c.apps[name] == nil && !isAwaited {
		return
	}
	a := c.appOrNew(name)
	p := a.parts[c.Place.Home]
	if p != nil && c.storeOf(name, c.Place.Home).isBlank() {
		c.storeOf(name, c.Place.Home).drop(false)
		p = nil
	}
	if a.onlyHome && p == nil && !l.byName {
		delete(h.listed, name)
		c.Forget(name)
		return
	}
	status := h.statusOf(a, isListed)
	if a.home != status {
		a.home = status
		c.dirty[name] = struct{}{}
	}
	if !status.answered || a.everAnnounced && a.wasCovered {
		return
	}
	if p != nil && slices.ContainsFunc(p.claims, claim.isRoutable) {
		c.answer(name).wasCovered = true
	} else if !a.everAnnounced && (a.announced || h.lacksRouter()) {
		c.answer(name)
	}
}

// statusOf returns the coverage of an app. isListed says that some node has listed it.
func (h *Home) statusOf(a *app, isListed bool) homeStatus {
	byNode := isListed || h.node.listedAll
	if h.fromNode && h.node.ready && byNode {
		return homeStatus{answered: true, covered: true}
	}
	s := homeStatus{answered: byNode || a.announced && !h.fromNode}
	p := a.parts[h.c.Place.Home]
	if p == nil {
		s.covered = s.answered && h.directoryRulesOut(a)
		return s
	}
	s.staleSince = p.staleSince
	if !s.staleSince.IsZero() && h.node.readyAt.After(s.staleSince) {
		s.staleSince = h.node.readyAt
	}
	s.answered = s.answered || p.synced && !h.fromNode
	s.covered = !h.fromNode && s.answered && p.staleSince.IsZero()
	s.silent = p.isSilent() && !(h.fromNode && h.node.ready)
	return s
}

// directoryRulesOut reports whether the router knows that the home does not run an app which it does not watch there.
func (h *Home) directoryRulesOut(a *app) bool {
	state, known := h.c.otherStates[h.c.Place.Home]
	return a.announced && (known && covered(state) || !known && a.announcedComplete)
}
