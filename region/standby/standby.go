// Package standby decides when a node becomes a gateway because its region has fewer than three.
// A standby is a node that has joined with a token and has no key "gateway" in its configuration.
// It takes over without a restart, without the global nodes, and without an election. It must have
// caught up with its region, and other hosts must be able to dial its gRPC address.
//
// The live nodes that are not gateways are ordered by name, with draining nodes last. A standby
// waits 10 s, plus 5 s for each node before it. When the first takes over, the others see that the
// region has enough gateways, and stop waiting. A node does not know which of the others are
// standbys, so a node that is not a standby just lets its turn pass.
//
// Two nodes may take over at the same moment, or a gateway may start after a standby has replaced
// it. The region then has more than three gateways, which does no harm.
//
// A dead gateway counts until it is evicted. Otherwise each outage would add gateways permanently,
// because none is ever demoted: the standby's row in fleet_workers records the takeover, so it is
// a gateway again after a restart. To undo that, set gateway = false and restart the node.
//
// This package is not a supported API: any release may change it.
package standby

import (
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// Wanted is the number of gateways that a region should have.
const Wanted = 3

const (
	firstWait   = 10 * time.Second // of the first in the order; gateways that are starting appear meanwhile
	waitPerRank = 5 * time.Second  // far longer than the news of a takeover needs to reach the others
)

// Node is a node of the region that is not evicted.
type Node struct {
	Name     fleet.Worker
	Gateway  bool
	Alive    bool
	Draining bool // it may be about to leave, so it comes last in the order
}

// before reports whether n takes over before other.
func (n Node) before(other Node) bool {
	if n.Draining != other.Draining {
		return other.Draining
	}
	return n.Name < other.Name
}

// View is the region as a standby sees it.
type View struct {
	Self   Node
	Fit    bool // this node has caught up with its region
	Others []Node
}

// Core has the rule. The zero value is ready. Not safe for concurrent use.
type Core struct {
	waiting bool          // every view since `since` was ready and had too few gateways
	since   time.Duration // on the clock of Due
}

// Due reports whether this node should become a gateway now. Call it about once a second, with the
// time of a monotonic clock.
func (c *Core) Due(now time.Duration, v View) bool {
	gateways, wait := 0, firstWait
	for _, n := range v.Others {
		if n.Gateway {
			gateways++
		} else if n.Alive && n.before(v.Self) {
			wait += waitPerRank
		}
	}
	if !v.Fit || gateways >= Wanted {
		c.waiting = false
		return false
	}
	if !c.waiting {
		c.waiting, c.since = true, now
	}
	return now-c.since >= wait
}
