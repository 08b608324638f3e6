package report

import (
	"cmp"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
)

// mode limits what this node may report.
type mode int

const (
	silent    mode = iota // nothing
	raiseOnly             // only new apps and higher classes: no gateway of the region is ready, and new apps must be findable nevertheless
	reporting             // everything
)

// mode returns the current mode of this node.
func (c *Core) mode(now instant.Instant) mode {
	if now.Mono < c.pausedUntil || !c.membersKnown {
		return silent
	}
	if len(c.members.Candidates) == 0 {
		return raiseOnly
	}
	place := slices.Index(c.reportingOrder(), c.cfg.Node)
	switch {
	case place < 0 || !c.members.Fit:
		return silent
	case place == 0 || c.tookOver:
		return reporting
	}
	return silent
}

// reportingOrder returns the candidates in the order in which they take over as
// reporter.
func (c *Core) reportingOrder() []fleet.Worker {
	return appreport.Rendezvous(c.cfg.Region, c.members.Candidates)
}

// updateRole decides from the confirmed reporters whether this node takes over or stops
// reporting.
func (c *Core) updateRole(now instant.Instant) {
	connected, confirmed := c.confirmedReporters()
	others := slices.DeleteFunc(confirmed, func(w fleet.Worker) bool { return w == c.cfg.Node })
	if !connected || len(others) > 0 {
		c.noReporter = false
	} else if !c.noReporter {
		c.noReporter, c.noReporterSince = true, now.Mono
	}
	c.alone = c.members.Alone && c.mayTakeOver(now, c.aloneOrder())
	turn := c.reportingOrder()
	place := slices.Index(turn, c.cfg.Node)
	if place < 0 || !c.members.Fit || now.Mono < c.pausedUntil {
		c.tookOver = false
		return
	}
	if slices.ContainsFunc(turn[:place], func(w fleet.Worker) bool { return slices.Contains(others, w) }) {
		c.tookOver = false // a gateway that comes first in the order is confirmed
		return
	}
	if c.mayTakeOver(now, turn) {
		c.tookOver = true
	}
}

// mayTakeOver reports whether the global nodes have shown no other reporter for long
// enough, given this node's place in `order`.
func (c *Core) mayTakeOver(now instant.Instant, order []fleet.Worker) bool {
	place := slices.Index(order, c.cfg.Node)
	return place >= 0 && c.noReporter && now.Mono-c.noReporterSince >= Takeover*time.Duration(place)
}

// confirmedReporters returns the reporters that the connected global nodes show as
// confirmed. `connected` is false if there is no such node.
func (c *Core) confirmedReporters() (connected bool, all []fleet.Worker) {
	for i := range c.globals {
		if g := &c.globals[i]; g.connected && g.complete {
			connected = true
			all = append(all, g.confirmed...)
		}
	}
	slices.Sort(all)
	return connected, slices.Compact(all)
}

// Reporters returns the nodes that the connected global nodes show as confirmed reporters.
func (c *Core) Reporters() []fleet.Worker {
	_, all := c.confirmedReporters()
	return all
}

// disputed reports whether another node is confirmed as reporter.
func (c *Core) disputed() bool {
	return slices.ContainsFunc(c.Reporters(), func(w fleet.Worker) bool { return w != c.cfg.Node })
}

// chooseIngress selects the global node that receives the reports, and reports whether
// there is one. It keeps the current one while that is usable. The search starts at a
// different node for each region, to spread the load.
func (c *Core) chooseIngress(now instant.Instant) bool {
	good := func(i int) bool {
		g := &c.globals[i]
		if g.unanswered > 0 && now.Mono-g.answeredAt > answerTimeout {
			g.unanswered, g.avoidUntil = 0, now.Mono+AvoidFor
		}
		return g.connected && g.complete && now.Mono >= g.avoidUntil
	}
	if c.ingress >= 0 && good(c.ingress) {
		return true
	}
	c.leaveIngress()
	n := len(c.globals)
	for i := range n {
		if at := (int(c.hasher.App("ingress").Lo%uint64(n)) + i) % n; good(at) {
			c.ingress = at
			return true
		}
	}
	return false
}

// leaveIngress clears the ingress and the records that were sent to it.
func (c *Core) leaveIngress() {
	if c.ingress < 0 {
		return
	}
	c.ingress, c.settled = -1, false
	for _, a := range c.sortedApps {
		a.sent, a.differsSince = sentRecord{}, -1
	}
}

// handleRefusal reacts to a refused report.
func (c *Core) handleRefusal(now instant.Instant, in Refused) {
	g := c.global(in.Global)
	if g == nil {
		return
	}
	switch a := c.apps[in.App]; in.Code {
	case Lost:
		c.timestamps.observe(c.cfg.Generation, in.WinningStamp)
		if a != nil {
			a.sent, a.notBefore = sentRecord{}, now.Mono+retryAfterLost
		}
		if in.App == "" {
			g.regionSent, g.regionNotBefore = nil, now.Mono+retryAfterLost
		}
	case BadRecord:
		c.refusal = in
		if a != nil {
			a.sent, a.notBefore = sentRecord{}, now.Mono+2*PauseFor
		}
	default:
		c.avoidGlobal(now, in)
	}
}

// avoidGlobal avoids a global node that refused a report. Once two nodes (or all) have
// refused, it pauses reporting, so that another gateway may try.
func (c *Core) avoidGlobal(now instant.Instant, in Refused) {
	c.globals[in.Global].avoidUntil = now.Mono + AvoidFor
	if in.Global == c.ingress {
		c.leaveIngress() // so that the refused records get new timestamps
		c.restartTimestamps()
	}
	if !slices.Contains(c.refusals, in.Global) {
		c.refusals = append(c.refusals, in.Global)
	}
	c.refusal = in
	inUse := 0
	for i := range c.globals {
		if !c.globals[i].unused {
			inUse++
		}
	}
	if len(c.refusals) >= min(2, inUse) {
		c.refusals, c.pausedUntil = nil, now.Mono+PauseFor<<min(c.pauses, 4)
		c.pauses++
	}
}

func compareGateways(a, b appreport.Gateway) int {
	return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Address, b.Address))
}
