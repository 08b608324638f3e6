package rollout

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// Difference is a table that differs between the nodes of a region, or
// from the schema files of a node.
type Difference struct {
	Region string   `json:"region"`
	Table  string   `json:"table"` // empty if the difference is not about one table
	Nodes  []string `json:"nodes"` // nodes on which it differs
	What   string   `json:"what"`  // what differs, and how to resolve it
}

// tableKey identifies a table of a region.
type tableKey struct{ region, table string }

// findings collects one Difference per table.
type findings map[tableKey]Difference

// add records what differs in a table on a node.
func (f findings) add(key tableKey, node, what string) {
	d := f[key]
	d.Region, d.Table = key.region, key.table
	if !slices.Contains(d.Nodes, node) {
		d.Nodes = append(d.Nodes, node)
	}
	if !strings.Contains(d.What, what) {
		d.What = strings.TrimPrefix(d.What+"; "+what, "; ")
	}
	f[key] = d
}

// differences lists, table by table, what each node has not applied.
func differences(nodes []NodeStatus) []Difference {
	found := findings{}
	for _, n := range nodes {
		for _, x := range n.Idle {
			what := strings.TrimSpace(x.What+" "+x.Name) + ": "
			found.add(tableKey{n.Region, x.Table}, n.Node, strings.TrimPrefix(what, "files: ")+x.Why)
		}
		for _, p := range n.Pending {
			found.add(tableKey{n.Region, p.Table}, n.Node, describePending(p))
		}
		first := nodes[slices.IndexFunc(nodes, func(o NodeStatus) bool { return o.Region == n.Region })]
		if n.Received != first.Received {
			found.add(tableKey{region: n.Region}, n.Node, "has received other definitions than "+first.Node+
				"; if this persists, 'firebreak status' says why a node is behind")
		}
	}
	out := slices.AppendSeq([]Difference{}, maps.Values(found))
	slices.SortFunc(out, func(a, b Difference) int {
		return cmp.Or(strings.Compare(a.Region, b.Region), strings.Compare(a.Table, b.Table))
	})
	return out
}

// describePending describes a pending step.
func describePending(p Step) string {
	what := strings.TrimSpace(p.Act + " " + p.Name)
	switch {
	case p.Why != "":
		return fmt.Sprintf("%s failed, and is retried automatically: %s", what, p.Why)
	case p.Due > 0:
		return fmt.Sprintf("%s runs automatically at %s, and pauses writes (expected pause: %s)",
			what, time.UnixMilli(p.Due).UTC().Format(time.TimeOnly), p.PauseText())
	}
	return what + " runs automatically"
}
