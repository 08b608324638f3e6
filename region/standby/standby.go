// Package standby decides when a node becomes a gateway because its region has too few. The region
// decides that without the global nodes, and without an election: all nodes that are no gateways
// stand in one order, and each waits longer than the one before it. When the first takes over, the
// others see that the region has enough gateways, and stop waiting.
//
// A node does not know which of the others are standbys. One that is none only lets its turn pass.
// Two nodes may take over at the same moment; a gateway too many does no harm.
//
// A dead gateway counts until it is evicted. Otherwise each outage would add gateways for good,
// because none is ever demoted: a standby whose worker's row names it a gateway is one again after
// a restart.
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
	waiting bool          // every view since `since` was fit and had too few gateways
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
