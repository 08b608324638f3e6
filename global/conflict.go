package global

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
)

// maxConflicts limits the conflicting gateways that are remembered for one region.
const maxConflicts = 2 * appreport.MaxGateways

// conflict is a gateway that has reported in a generation which is neither the listed one nor fenced.
// Either generation may have the data that matters, so an operator must choose.
type conflict struct {
	node, address string // the address is empty if it cannot be dialed
	generation    appreport.Generation
	at            time.Time
}

// conflicts has the conflicts of one region. Safe for concurrent use.
type conflicts struct {
	mu  sync.Mutex
	all []conflict // the oldest first
}

// check returns a gRPC status unless a gateway is in the listed generation, and remembers a conflict.
func (c *conflicts) check(region fleet.Region, listed appreport.Generation, gateway conflict) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.all = slices.DeleteFunc(c.all, func(old conflict) bool { return old.node == gateway.node })
	switch {
	case gateway.generation == listed:
		return nil
	case gateway.generation.Number < listed.Number:
		return status.Errorf(codes.FailedPrecondition, "region %s was reseeded (restored from a backup) and is in generation %v, but the connecting region node is in %v: "+
			"to restart that node with an empty database, run: %s", region, listed, gateway.generation,
			fleet.Command("region", "reseed", string(region), "--join", cmp.Or(gateway.address, "ADDRESS")))
	}
	c.all = append(c.all[max(0, len(c.all)+1-maxConflicts):], gateway)
	return status.Errorf(codes.FailedPrecondition, "region %s is listed with generation %v, but the connecting region node is in %v: "+
		"keep the node's data, and let an operator choose a generation, as 'firebreak status' says", region, listed, gateway.generation)
}

// current returns the conflicts of the gateways that still try to report, sorted by name.
func (c *conflicts) current(listed appreport.Generation, now time.Time) []conflict {
	c.mu.Lock()
	defer c.mu.Unlock()
	out := slices.DeleteFunc(slices.Clone(c.all), func(one conflict) bool {
		return now.Sub(one.at) > unlistedFor || one.generation == listed || one.generation.Number < listed.Number
	})
	slices.SortFunc(out, func(a, b conflict) int { return cmp.Compare(a.node, b.node) })
	return out
}

// gateways returns the current conflicts that have an address.
func (c *conflicts) gateways(listed appreport.Generation, now time.Time) (out []*globalv1.Gateway) {
	for _, one := range c.current(listed, now) {
		if one.address != "" {
			out = append(out, &globalv1.Gateway{Node: one.node, Address: one.address})
		}
	}
	return out
}

// alarms returns one alarm for each conflicting generation. reported is the region's own record.
func (c *conflicts) alarms(region fleet.Region, listed appreport.Generation, reported appreport.Region, now time.Time) (out alarm.Findings) {
	var accepted []string
	for _, g := range reported.Gateways {
		accepted = append(accepted, string(g.Node))
	}
	var generations []appreport.Generation
	nodes := map[appreport.Generation][]string{}
	for _, one := range c.current(listed, now) {
		if nodes[one.generation] == nil {
			generations = append(generations, one.generation)
		}
		nodes[one.generation] = append(nodes[one.generation], one.node)
	}
	for _, g := range generations {
		out.Raise(alarm.GenerationsConflict, alarm.Args{
			"region": string(region), "generation": g.String(), "nodes": alarm.JoinNames(nodes[g]),
			"listed": listed.String(), "accepted": alarm.JoinNames(accepted),
		})
	}
	return out
}
