package standby

import (
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/host/timing/timescale"
)

// A node that is down keeps its place as a gateway, and its say in the region's locality, for so long.
const (
	gatewayGrace  = 30 * time.Second
	localityGrace = 10 * time.Minute // longer than a reboot, which must move no traffic
)

// Node is a node of the region that is alive or has a row in fleet_workers.
type Node struct {
	Name  fleet.Worker
	Ready bool // it has caught up with its region; of other nodes, only gateways know that of each other

	// From its row.
	HasRow   bool
	Address  string // for routers; empty if it is no gateway
	Locality string
	Draining bool // it may be about to leave, so it comes last in the order

	// From the membership.
	Alive     bool
	Announced bool          // it is alive and says that it is a gateway, which its row shows a moment later
	Stopped   bool          // it is down and has announced that
	DownFor   time.Duration // as far as this node has seen
}

// before reports whether n takes over before other, and steps down after it.
func (n Node) before(other Node) bool {
	if n.Draining != other.Draining {
		return other.Draining
	}
	return n.Name < other.Name
}

func (n Node) isGateway() bool { return n.Address != "" || n.Announced }

// isServing reports whether routers can find the node, and get current answers from it.
func (n Node) isServing() bool { return n.Address != "" && n.Announced && n.Ready }

// isGone reports whether the node is down and not expected back.
func (n Node) isGone() bool { return !n.Alive && fleet.IsShortLived(n.Name) }

func (n Node) countsAsGateway() bool {
	return n.isGateway() && n.DownFor < timescale.Of(gatewayGrace) && !(n.Stopped && n.isGone())
}

// Reported returns the gateways that the region's report names, given its nodes in the order of their
// names. Live gateways get the places first. Those that are expected back get the rest, so that a
// restart changes no report.
func Reported(nodes []Node) []appreport.Gateway {
	var live, down []appreport.Gateway
	for _, n := range nodes {
		g := appreport.Gateway{Node: n.Name, Address: n.Address}
		switch {
		case n.Address == "" || n.isGone():
		case n.Alive:
			live = append(live, g)
		default:
			down = append(down, g)
		}
	}
	isReused := func(g appreport.Gateway) bool {
		return slices.ContainsFunc(live, func(l appreport.Gateway) bool { return l.Address == g.Address })
	}
	all := slices.Concat(live, slices.DeleteFunc(down, isReused))
	return all[:min(len(all), appreport.MaxGateways)]
}

// HasSayInLocality reports whether the node must agree before the region's locality changes.
func (n Node) HasSayInLocality() bool {
	return n.HasRow && !n.isGone() && n.DownFor < localityGrace
}
