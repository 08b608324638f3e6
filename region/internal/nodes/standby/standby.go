// Package standby keeps three live gateways in a region. A standby is a node that has joined with a
// token and has no key "gateway" in its configuration. It takes over and steps down without a restart,
// without the global nodes, and without an election. Other hosts must be able to dial its gRPC address.
//
// # Taking over
//
// A gateway stops counting when it has been down for 30 s, or at once if it is short-lived and has
// announced its stop. The live nodes that are not gateways are ordered by name, with draining nodes
// last. As many as are missing take over after 2 s, or at once in a region of up to three live nodes.
// Each further one waits 5 s longer. A node does not know which of the others are standbys, so a node
// that is not a standby just lets its turn pass.
//
// A node that is not ready takes over too, 10 s later: when most of its peers are dead, stale answers
// are better than none. So each side of a partition gets gateways. Package report decides which of
// them the routers use. A newcomer that knows no gateway skips those 10 s, so that proxies get its machines.
//
// # Stepping down
//
// A ready standby steps down when three other gateways have been ready for 45 s. One that has replaced
// a gateway since its own start waits only 15 s. So a gateway that returns keeps its place, and with it
// any firewall rule that was made for it. Gateways take turns as above, in the reverse order.
//
// The node's row in fleet_workers records its role, so it has the same role after a restart.
package standby

import (
	"slices"
	"time"
)

// Wanted is the number of gateways that a region should have.
const Wanted = 3

const (
	takeOverWait = 2 * time.Second  // the nodes' views of a change converge meanwhile
	unreadyWait  = 10 * time.Second // is added for a node that is not ready
	waitPerTurn  = 5 * time.Second  // far longer than the news of a change needs to reach the others

	stepDownWait    = 45 * time.Second
	replacementWait = 15 * time.Second // until a node steps down that has replaced a gateway
)

// View is the region as a standby sees it.
type View struct {
	Self     Node
	Others   []Node
	Newcomer bool // see readiness.Newcomer
}

// Core has the rule. The zero value is a node that is no gateway. Not safe for concurrent use.
type Core struct {
	gateway     bool
	switched    bool // the role has changed since the start, so the node's row may lag behind it
	replacement bool // a gateway was down when this node took over

	waiting bool          // every view since `since` has called for the other role
	since   time.Duration // on the clock of Due
}

// Due reports whether this node should change its role now. Call it about once a second, with the
// time of a monotonic clock.
func (c *Core) Due(now time.Duration, v View) bool {
	wait, wanted := c.waitToTakeOver(v)
	if c.gateway {
		wait, wanted = c.waitToStepDown(v)
	}
	if !c.waiting {
		c.since = now
	}
	c.waiting = wanted
	return wanted && now-c.since >= wait
}

// Switch changes the role, and reports whether the node is a gateway afterwards.
func (c *Core) Switch(v View) (gateway bool) {
	isDownGateway := func(n Node) bool { return n.isGateway() && !n.Alive }
	*c = Core{
		gateway: !c.gateway, switched: true,
		replacement: !c.resumes(v) && slices.ContainsFunc(v.Others, isDownGateway),
	}
	return c.gateway
}

// resumes reports whether the node was a gateway before this start, and is not one yet.
func (c *Core) resumes(v View) bool { return !c.switched && v.Self.Address != "" }

func (c *Core) waitToTakeOver(v View) (wait time.Duration, wanted bool) {
	if c.resumes(v) {
		return 0, true
	}
	missing := Wanted - v.count(Node.countsAsGateway)
	ahead := v.count(func(n Node) bool { return n.Alive && !n.isGateway() && n.before(v.Self) })
	wait = waitForTurn(ahead, missing)
	if v.count(func(n Node) bool { return n.Alive }) >= Wanted {
		wait += takeOverWait
	}
	if !v.Self.Ready && !(v.Newcomer && missing == Wanted) {
		wait += unreadyWait
	}
	// A node without a row has never met its region, so it has nothing to tell routers.
	return wait, missing > 0 && (v.Self.Ready || v.Self.HasRow)
}

func (c *Core) waitToStepDown(v View) (wait time.Duration, wanted bool) {
	surplus := v.count(Node.isServing) + 1 - Wanted
	ahead := v.count(func(n Node) bool { return n.isServing() && v.Self.before(n) })
	wait = stepDownWait
	if c.replacement {
		wait = replacementWait
	}
	return wait + waitForTurn(ahead, surplus), surplus > 0 && v.Self.Ready
}

// waitForTurn returns how long a node leaves it to those ahead of it to make the needed changes.
func waitForTurn(ahead, needed int) time.Duration {
	return time.Duration(max(0, ahead+1-needed)) * waitPerTurn
}

// count returns how many of the other nodes match.
func (v View) count(match func(Node) bool) (n int) {
	for _, other := range v.Others {
		if match(other) {
			n++
		}
	}
	return n
}
