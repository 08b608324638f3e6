package core

import (
	"time"

	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/internal/departure"
)

// routerView is what the router has said about an app in the home. Its machines are those that the app
// serves, except where homeApp.machines has another version.
type routerView struct {
	told         part // without claims
	routerListed bool // some router has sent machines of the app, or said that it has none

	// Of the present stream.
	mentioned  bool
	subscribed bool // it watches the app at a gateway
	synced     bool // it has sent a whole list
	blind      bool // it does not see the app's newest machines
	named      bool // the catalog has told it that the home runs the app

	unpassed map[string]bool // machines of which it has only a version that no canary has passed
}

// routerIsCurrent reports whether the router has passed the app's newest machines, but for those on trial.
func (v *routerView) routerIsCurrent() bool { return v.synced && covered(v.told.state) }

func (v *routerView) beginList() {
	v.told.listNumber++
	v.told.listed = true
	v.told.hasStatus = false
	v.unpassed = nil
	v.routerListed = true
	v.subscribed = true
}

func (v *routerView) setStatus(status *routerv1.RegionStatus, now time.Time) {
	if v.told.held == 0 {
		v.told.heldSince = now
	}
	v.told.held = status.GetHeld()
	v.told.waits = status.GetWaits()
	v.told.setCoverage(status.GetCoverage(), now)
	v.subscribed = true
	switch cov := status.GetCoverage(); cov.GetState() {
	case clusterv1.CoverageState_COVERAGE_STATE_UNREACHABLE, clusterv1.CoverageState_COVERAGE_STATE_TIMEOUT, clusterv1.CoverageState_COVERAGE_STATE_PRUNED_STALE:
		v.blind = true
	case clusterv1.CoverageState_COVERAGE_STATE_STALE: // a list that is still on its way has no age
		v.blind = !status.GetWaits() && status.GetHeld() == 0 && cov.GetAgeMs() >= 0
	default:
		v.blind = false
	}
}

func (ha *homeApp) loseRouter(now time.Time) {
	ha.routerView = routerView{told: ha.told, routerListed: ha.routerListed}
	ha.told.lose(now)
	for _, m := range ha.machines { // in any order
		m.triedIn = 0
	}
}

// keepInList records that the router's list has a machine, in the version that it had before.
func (ha *homeApp) keepInList(key string) {
	if m := ha.machines[key]; m != nil {
		m.listNumber = ha.told.listNumber
	} else if i, ok := ha.served.find(key); ok {
		ha.served.claims[i].listNumber = ha.told.listNumber
	}
}

// noteUnpassed takes a MachineHeld.
func (ha *homeApp) noteUnpassed(key string) {
	ha.keepInList(key)
	if ha.unpassed == nil {
		ha.unpassed = map[string]bool{}
	}
	ha.unpassed[key] = true
}

// endList takes the end of the router's list. A live region has no machines beyond it.
func (c *Core) endList(name string, ha *homeApp) {
	h := &c.home
	ha.synced = true
	ha.confirmed = true
	if !ha.told.listed || !covered(ha.told.state) {
		return
	}
	ha.told.listed = false
	for _, cl := range ha.served.claims {
		if cl.listNumber != ha.told.listNumber {
			ha.machine(cl.key())
		}
	}
	isSource := !h.nodeIsSourceOf(ha)
	for key, m := range ha.machines { // in any order
		wasListed := m.routed != ""
		if m.listNumber != ha.told.listNumber {
			m.routed = ""
			m.routedAt = position{}
		}
		isOld := m.latest == fromNode || m.routedAt.IsKnown() && m.routedAt.Before(h.positions.seen[workerOf(key)])
		if isSource && wasListed && !isOld {
			m.latest = fromRouter
		}
		if m.latest == fromRouter && wasListed && m.routed == "" {
			c.noteDeparture(name, key, "", version{}, departure.Word{Stream: c.past.routerStream()})
		}
	}
}

// prune takes the router's word that the home does not run an app.
func (c *Core) prune(name string, ha *homeApp) {
	ha.told = part{state: clusterv1.CoverageState_COVERAGE_STATE_PRUNED, listNumber: ha.told.listNumber}
	ha.beginList()
	c.endList(name, ha)
	ha.subscribed = false
	ha.blind = false
}
