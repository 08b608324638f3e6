package replication

import (
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
)

func sortedNodes[V any](m map[record.Node]V) []record.Node { return slices.Sorted(maps.Keys(m)) }

// Differ compares the hashes of two nodes. It returns the nodes whose owned rows differ
// although both have them as of the same position, and the buckets of shared rows that differ
// although both have received the same. Rows that are still on their way do not count.
func Differ(mine, theirs store.Sums) (nodes []record.Node, buckets []int) {
	for _, n := range sortedNodes(mine.Nodes) {
		a, b := mine.Nodes[n], theirs.Nodes[n]
		if a.At == b.At && a.Sum != b.Sum {
			nodes = append(nodes, n)
		}
	}
	if !maps.Equal(mine.Shared, theirs.Shared) {
		return nodes, nil
	}
	for i := range mine.Rows {
		if mine.Rows[i] != theirs.Rows[i] {
			buckets = append(buckets, i)
		}
	}
	return nodes, buckets
}
