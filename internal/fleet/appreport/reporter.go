package appreport

import (
	"cmp"
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// Rendezvous orders a region's nodes by rendezvous hashing: the first one reports for the
// region, the next one takes over if it fails. Duplicates are removed. All nodes that know
// the same nodes compute the same order, and a joining or leaving node does not reorder the
// others.
func Rendezvous(region fleet.Region, nodes []fleet.Worker) []fleet.Worker {
	out := slices.Clone(nodes)
	slices.SortFunc(out, func(a, b fleet.Worker) int {
		return cmp.Or(cmp.Compare(weight(region, b), weight(region, a)), cmp.Compare(a, b))
	})
	return slices.Compact(out)
}

func weight(region fleet.Region, node fleet.Worker) uint64 {
	return xxh3.HashString(string(region) + "\x00" + string(node))
}
