package core

import (
	"slices"
	"time"

	fleetclaim "github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// maxQueue limits the changes of one machine that wait. A further one replaces the last.
const maxQueue = 16

// version is one state of a machine.
type version struct {
	data   string // of its claim; empty if the machine is gone
	stops  bool   // it is only stopping, so it may still answer
	fails  bool   // its check fails
	evicts bool   // another app may have its address

	displaced bool
	confirmed bool // its source hears its worker's node
}

// versionOf returns the version of a machine of the home.
func (c *Core) versionOf(m *regionv1.Machine) version { return c.versionIn(c.Place.Home, m) }

func (c *Core) versionIn(region string, m *regionv1.Machine) version {
	return version{
		data: c.claimOf(region, m), stops: fleetclaim.OnlyStops(m), evicts: evidence.IsGone(m),
		fails: m.GetHealth() == regionv1.HealthStatus_HEALTH_STATUS_FAILING, displaced: m.GetDisplacedBy() != "", confirmed: !m.GetSuspect(),
	}
}

// change is a version that waits to be served.
type change struct {
	version
	arrived time.Duration
	due     time.Duration // when it applies without a verdict
	held    bool          // it applies only when the router says go
	heldAt  time.Duration // since when
}

// hold keeps the change back, if so is true.
func (ch *change) hold(now time.Duration, so bool) {
	if so && !ch.held {
		ch.held = true
		ch.heldAt = now
	}
}

// unhold ends the hold of the change, if so is true. It then waits for a new verdict.
func (ch *change) unhold(now time.Duration, so bool) {
	if so && ch.held {
		ch.held = false
		ch.due = now + applyAfter
	}
}

// source is where the catalog hears of a machine of its home.
type source uint8

const (
	noSource source = iota
	fromNode
	fromRouter
)

// machine is a machine of the home on which the served list, the node and the router do not all agree.
type machine struct {
	queue []change // the oldest first; only the first may take no traffic

	node        version
	nodeAt      position
	nodeSpokeAt time.Duration
	byNode      hearing

	routed     string // the version that the router has passed, or wants this proxy to try
	routedAt   position
	byRouter   hearing
	listNumber uint32 // of the router's last list that had the machine

	latest     source        // which of the two has brought the latest news
	aheadUntil time.Duration // until then, the node may lack a version that the proxy has tried
	aheadAt    position      // of that version
	triedIn    uint64        // the number of the check that decides about routed; 0 unless it is on trial
	isOutdated bool          // its source has a version from before its departure
	lapsed     bool          // the served version has had no go
	first      bool          // it is from the app's first list, and none of its changes has applied
}

// believed returns the version that the proxy should serve in the end, or false if that has not changed.
// nodeIsSource says that a ready node has listed the app, and nodeIsBehind that the catalog has seen a
// later state of the machine than that node.
func (m *machine) believed(nodeIsSource, nodeIsBehind bool) (version, bool) {
	switch {
	case nodeIsSource:
		return m.node, !nodeIsBehind
	case m.latest == fromRouter:
		return version{data: m.routed}, true
	}
	return m.node, m.latest == fromNode
}

// enqueue adds a version to the queue, unless it is the newest already.
func (m *machine) enqueue(v version, served string, now time.Duration) {
	last := len(m.queue) - 1
	switch {
	case last >= 0 && m.queue[last].data == v.data:
		m.queue[last].version = v
		return
	case !serves(v.data): // a machine that is bad, and then withdrawn, must never be served
		m.queue = nil
	case last >= 0:
		m.queue = slices.DeleteFunc(m.queue[:min(len(m.queue), maxQueue-1)], func(ch change) bool { return ch.held })
	}
	if len(m.queue) > 0 || v.data != served {
		m.queue = append(m.queue, change{version: v, arrived: now, due: now + applyAfter})
	}
}
