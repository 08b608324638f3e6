package core

import (
	"time"

	fleetclaim "github.com/firebreak-dev/firebreak/internal/fleet/claim"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/follow"
)

// Connected must be called when a stream to a router begins.
func (c *Core) Connected() {
	c.Scope.filters = true
	clear(c.otherStates)
	clear(c.uncoveredSince)
	c.setListOutdated(time.Time{})
}

// Lost must be called when the stream has ended, or could not be opened. All data counts as outdated from now on.
func (c *Core) Lost(now time.Time) {
	c.advance(now)
	c.restart = false
	for region, f := range c.followers { // in any order
		if !c.Home.takesFromNode(region) {
			f.SourceChanged()
		}
	}
	for name, a := range c.apps { // in any order
		if a.announced {
			a.announced = false
			c.dirty[name] = struct{}{}
		}
		for _, p := range a.parts { // in any order
			p.lose(now)
		}
		c.Probes.markDue(name)
	}
	c.Home.loseRouter()
}

// NeedsRestart reports whether the caller must end the router's stream and open a new one. The router
// assumes that the catalog has machines which it has forgotten, or has not taken from there.
func (c *Core) NeedsRestart() bool { return c.restart }

// lose marks a part as outdated, because its stream has ended.
func (p *part) lose(now time.Time) {
	p.listed = false
	p.synced = false
	p.waits = false
	p.awaitedSince = time.Time{}
	p.heldSince = time.Time{}
	if p.staleSince.IsZero() {
		p.staleSince = now
	}
}

// Step processes one message of Watch.
func (c *Core) Step(resp *routerv1.WatchResponse, now time.Time) {
	c.advance(now)
	c.Home.noteRouter(resp)
	name := resp.GetApp()
	switch e := resp.GetEvent().(type) {
	case *routerv1.WatchResponse_RegionList:
		c.Regions(e.RegionList.GetRegions())
		c.setRemovals(e.RegionList.GetRemovals())
	case *routerv1.WatchResponse_List:
		if e.List.GetCurrent() {
			c.setListOutdated(time.Time{})
		} else {
			c.setListOutdated(ago(now, e.List.GetAgeMs()))
		}
	case *routerv1.WatchResponse_Left:
		c.forget(name, true)
	case *routerv1.WatchResponse_AppSynced:
		c.appSynced(name, e.AppSynced, now)
	case *routerv1.WatchResponse_Status:
		if name == "" {
			c.setRegionState(e.Status.GetCoverage(), now)
		} else {
			c.routerStore(resp).stepStatus(e.Status)
		}
	case *routerv1.WatchResponse_Reset_, *routerv1.WatchResponse_Synced:
		c.routerStore(resp).stepList(resp.GetSynced() != nil)
	case *routerv1.WatchResponse_Machine, *routerv1.WatchResponse_Gone, *routerv1.WatchResponse_Held:
		if !c.Home.takesFromNode(resp.GetRegion()) {
			c.routerStore(resp).stepMachine(resp)
		}
	}
}

// routerStore returns the store that a router's message is about.
func (c *Core) routerStore(resp *routerv1.WatchResponse) store {
	s := c.storeOf(resp.GetApp(), resp.GetRegion())
	c.apps[s.App].onlyHome = false
	return s
}

func (s store) stepMachine(resp *routerv1.WatchResponse) {
	at := fleetclaim.PositionOf(resp.GetWorkerPosition())
	switch e := resp.GetEvent().(type) {
	case *routerv1.WatchResponse_Machine:
		s.put(e.Machine, at, resp.GetOnTrial())
	case *routerv1.WatchResponse_Gone:
		s.gone(e.Gone, at)
	case *routerv1.WatchResponse_Held:
		s.hold(e.Held, at)
	}
}

// stepList takes the beginning or the end of the router's list.
func (s store) stepList(isEnd bool) {
	p := s.p
	s.c.change(s.Topic)
	if !p.synced {
		p.readyAt = s.c.now.Sub(s.c.start)
	}
	p.listed = true
	p.synced = isEnd
	if isEnd {
		p.awaitedSince = time.Time{}
	}
	switch {
	case s.followsNode():
	case isEnd:
		s.follower().EndList(s)
	default:
		s.follower().BeginList(s)
	}
}

func (s store) stepStatus(status *routerv1.RegionStatus) {
	c := s.c
	p := s.p
	c.change(s.Topic)
	if p.held == 0 {
		p.heldSince = c.now
	}
	if !p.isHeard() {
		p.readyAt = c.now.Sub(c.start)
	}
	p.held = status.GetHeld()
	p.waits = status.GetWaits()
	p.setCoverage(status.GetCoverage(), c.now)
	switch {
	case p.state == clusterv1.CoverageState_COVERAGE_STATE_PRUNED:
		s.prune()
	case !s.followsNode():
		c.positions = follow.PositionsOf(status.GetWorkerPositions())
		s.follower().EndList(s)
		c.positions = nil
	}
}

// prune takes the router's word that the app provably has no machine in the region.
func (s store) prune() {
	if s.followsNode() {
		*s.p = part{claims: s.p.claims, marks: s.p.marks, staleSince: s.c.now}
		s.c.change(s.Topic)
	} else {
		s.drop(true)
	}
}
