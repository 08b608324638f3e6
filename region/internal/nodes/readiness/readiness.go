// Package readiness decides whether a node knows enough of its region to speak for it;
// then it is "ready". A node that restarts with an empty or old disk would otherwise
// report that the region has no machines. Until it is ready, its answers are marked as
// stale.
//
// A node is ready if it has caught up since its start with more than half of the known
// nodes, including itself. Only peers count that were ready since their own start. It is
// also ready if it has caught up with all known nodes. The last node of a region, whose
// other nodes were evicted, is ready alone. Expired hosts count like evicted ones. So does a host
// that has said goodbye, until its node starts again.
// No node is ready while a record is withheld that could be a machine. A [Newcomer] is not ready either.
//
// Consequence: if all nodes of a region restart, its answers are stale until the last
// known node is back or evicted. They are still served. After a reseed, more than half suffice.
//
// Judge has these rules. A Monitor applies them in rounds on a running node.
package readiness

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/region/table"
)

// Answer tells how a known node took part in a round.
type Answer struct {
	CaughtUp bool // this node has received everything that the other one had
	Fit      bool // the other node has been ready since its own start
}

// Round is an attempt to catch up with every known node.
type Round struct {
	Known    []record.Node          // all known nodes except this one
	Answers  map[record.Node]Answer // of the nodes that answered
	Seedless bool                   // no seeds are configured, so the node may be the only one
	Reseeded bool                   // all nodes have just started from one checkpoint, so an absent node has nothing newer
	LastNode bool                   // all other nodes were evicted, and no seed introduced another one
	Newcomer bool                   // see Newcomer
	Withheld int                    // machine records that are withheld
}

// HasMetRegion reports whether this node has the rows of a node that was ready, or those of a reseed.
func (r Round) HasMetRegion() bool {
	return r.Reseeded || slices.Contains(slices.Collect(maps.Values(r.Answers)), Answer{CaughtUp: true, Fit: true})
}

// Verdict is the result of a round.
type Verdict struct {
	Fit     bool
	Reason  string // why the node is not ready; empty if it is
	Missing string // the first node with which this one has not caught up
}

// Judge decides whether a round makes the node ready.
func Judge(r Round) Verdict {
	if r.Withheld > 0 {
		return Verdict{Reason: fmt.Sprintf("%d machine records are withheld (received but not applied)", r.Withheld)}
	}
	caught, vouched := 0, 1
	var missing []string
	for _, n := range r.Known {
		a := r.Answers[n]
		if !a.CaughtUp {
			missing = append(missing, string(n))
			continue
		}
		caught++
		if a.Fit || r.Reseeded {
			vouched++
		}
	}
	switch {
	case r.Newcomer:
		return Verdict{Reason: "this node is new, and has not caught up with any node that has the region's data"}
	case 2*vouched > len(r.Known)+1 && len(r.Known) > 0:
		return Verdict{Fit: true}
	case len(missing) == 0 && (caught > 0 || r.Seedless || r.LastNode):
		return Verdict{Fit: true}
	case len(r.Known) == 0:
		return Verdict{Reason: "this node has not found any other node of the region through its configured seeds yet"}
	}
	slices.Sort(missing)
	return Verdict{Missing: missing[0], Reason: fmt.Sprintf("caught up with only %d of %d other known nodes (%d of those are caught up themselves); not caught up with: %s",
		caught, len(r.Known), vouched-1, firstNames(missing, 5))}
}

// firstNames lists up to n names and counts the rest.
func firstNames(names []string, n int) string {
	if len(names) <= n {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:n], ", "), len(names)-n)
}

// Peer is a start of a node that membership knows.
type Peer struct {
	Node record.Node
	Boot uint64
}

// Known returns all known nodes except self. `starts` are the starts whose rows this
// node has; `peers` come from membership. A node that was evicted counts again after a
// later start.
func Known(self record.Node, starts []record.Incarnation, peers []Peer, evicted map[record.Node]uint64) []record.Node {
	known := map[record.Node]struct{}{}
	see := func(n record.Node, boot uint64) {
		if at, gone := evicted[n]; n != self && (!gone || boot > at) {
			known[n] = struct{}{}
		}
	}
	for _, w := range starts {
		see(w.Node, w.Boot)
	}
	for _, p := range peers {
		see(p.Node, p.Boot)
	}
	return slices.Sorted(maps.Keys(known))
}

// Goodbyes returns the other nodes whose hosts have shut down in an orderly way, with the boots in
// which they said so.
//
// Hosts that shut down together may each have the other's goodbye. If they came back in a partition,
// both would be ready. So a node keeps its own goodbye until it is ready again, and meanwhile accepts only
// earlier ones. Any clocks will do for that, as long as all nodes compare the same numbers.
func Goodbyes(self record.Node, workers []table.Worker) map[record.Node]uint64 {
	var own table.Goodbye
	if i := slices.IndexFunc(workers, func(w table.Worker) bool { return record.Node(w.Worker) == self }); i >= 0 {
		own = workers[i].Goodbye()
	}
	boots := map[record.Node]uint64{}
	for _, w := range workers {
		g := w.Goodbye()
		isEarlier := own.Start == 0 || g.At < own.At
		if g.Start != 0 && isEarlier {
			boots[record.Node(w.Worker)] = g.Start
		}
	}
	return boots
}
