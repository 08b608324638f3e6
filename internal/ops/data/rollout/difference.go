package rollout

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
)

// Difference is a table that differs between the nodes of a region, or
// from the schema files of a node.
type Difference struct {
	Region string   `json:"region"`
	Table  string   `json:"table"`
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

// differences compares the nodes of each region, table by table.
func differences(nodes []NodeStatus) []Difference {
	found := findings{}
	shapes := map[tableKey]map[string]string{} // definitions by node
	for _, n := range nodes {
		for _, x := range n.Idle {
			what := strings.TrimSpace(x.What+" "+x.Name) + ": "
			found.add(tableKey{n.Region, x.Table}, n.Node, strings.TrimPrefix(what, "files: ")+x.Why)
		}
		for _, p := range n.Pending {
			found.add(tableKey{n.Region, p.Table}, n.Node, describePending(p))
		}
		for _, sql := range n.Tables {
			name, shape := tableDefinition(sql)
			key := tableKey{n.Region, name}
			if shapes[key] == nil {
				shapes[key] = map[string]string{}
			}
			shapes[key][n.Node] = shape
		}
	}
	for key, byNode := range shapes {
		found.addOutliers(key, byNode, nodes)
	}
	out := slices.AppendSeq([]Difference{}, maps.Values(found))
	slices.SortFunc(out, func(a, b Difference) int {
		return cmp.Or(strings.Compare(a.Region, b.Region), strings.Compare(a.Table, b.Table))
	})
	return out
}

// addOutliers adds the nodes that lack the most common definition of a table, unless they have
// reported a reason themselves.
func (f findings) addOutliers(key tableKey, shapes map[string]string, nodes []NodeStatus) {
	most := mostCommon(shapes)
	usual := slices.IndexFunc(nodes, func(n NodeStatus) bool {
		return n.Region == key.region && shapes[n.Node] == most
	})
	for _, n := range nodes {
		shape, there := shapes[n.Node]
		if n.Region != key.region || shape == most || slices.Contains(f[key].Nodes, n.Node) {
			continue
		}
		what := "has different columns or options there"
		if !there {
			what = "is missing there"
		}
		if usual >= 0 && nodes[usual].Received != n.Received {
			what += ": not every node has received all definitions; " +
				"if this persists, 'firebreak status' says why a node is behind"
		} else {
			what += ": it will be updated automatically"
		}
		f.add(key, n.Node, what)
	}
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

// mostCommon returns the definition that most nodes have. If two are equally
// common, it returns the smaller text.
func mostCommon(at map[string]string) string {
	count := map[string]int{}
	best := ""
	for _, shape := range at {
		count[shape]++
	}
	for shape, n := range count {
		if best == "" || n > count[best] || n == count[best] && shape < best {
			best = shape
		}
	}
	return best
}

// tableDefinition returns the name of a table in lower case, and its definition with
// sorted columns.
func tableDefinition(sql string) (name, shape string) {
	ts := sqltext.Lex(sql)
	if len(ts) < 4 {
		return sql, sql
	}
	in, end := sqltext.Inside(ts, 3)
	var items []string
	for _, item := range sqltext.Split(in, ",") {
		items = append(items, sqltext.Text(item))
	}
	slices.Sort(items)
	return strings.ToLower(ts[2].Ident()), strings.Join(items, ", ") + sqltext.Text(ts[min(end+1, len(ts)):])
}
