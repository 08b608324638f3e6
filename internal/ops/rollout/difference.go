package cli

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
)

// schemaDifference is a table that differs between the nodes of a region, or
// from the schema files of a node.
type schemaDifference struct {
	Region string   `json:"region"`
	Table  string   `json:"table"`
	Nodes  []string `json:"nodes"` // nodes on which it differs
	What   string   `json:"what"`  // what differs, and how to resolve it
}

// schemaDifferences compares the nodes of each region, table by table.
func schemaDifferences(list []schemaStatus) []schemaDifference {
	out := []schemaDifference{}
	add := func(region, table, node, what string) {
		i := slices.IndexFunc(out, func(d schemaDifference) bool { return d.Region == region && d.Table == table })
		if i < 0 {
			i = len(out)
			out = append(out, schemaDifference{Region: region, Table: table})
		}
		d := &out[i]
		if !slices.Contains(d.Nodes, node) {
			d.Nodes = append(d.Nodes, node)
		}
		if !strings.Contains(d.What, what) {
			d.What = strings.TrimPrefix(d.What+"; "+what, "; ")
		}
	}
	shapes := map[string]map[string]string{} // region and table name → node → definition
	for _, n := range list {
		for _, x := range n.Idle {
			what := strings.TrimSpace(x.What+" "+x.Name) + ": "
			add(n.Region, x.Table, n.Node, strings.TrimPrefix(what, "files: ")+x.Why)
		}
		for _, p := range n.Pending {
			add(n.Region, p.Table, n.Node, describePending(p))
		}
		for _, sql := range n.Tables {
			name, shape := tableDefinition(sql)
			key := n.Region + "\x00" + name
			if shapes[key] == nil {
				shapes[key] = map[string]string{}
			}
			shapes[key][n.Node] = shape
		}
	}
	for key, at := range shapes {
		region, table, _ := strings.Cut(key, "\x00")
		most := mostCommon(at)
		for _, n := range list {
			shape, there := at[n.Node]
			if n.Region != region || shape == most || slices.ContainsFunc(out, func(d schemaDifference) bool {
				return d.Region == region && d.Table == table && slices.Contains(d.Nodes, n.Node)
			}) {
				continue
			}
			what := "has other columns or options there"
			if !there {
				what = "is not there"
			}
			if i := slices.IndexFunc(list, func(o schemaStatus) bool { return o.Region == region && at[o.Node] == most }); i >= 0 && list[i].Received != n.Received {
				what += ": not every node has received all definitions; if that lasts, 'firebreak status' says what keeps one behind"
			} else {
				what += ": it follows by itself"
			}
			add(region, table, n.Node, what)
		}
	}
	slices.SortFunc(out, func(a, b schemaDifference) int {
		return strings.Compare(a.Region+"\x00"+a.Table, b.Region+"\x00"+b.Table)
	})
	return out
}

// describePending describes a pending step.
func describePending(p schemaStep) string {
	what := strings.TrimSpace(p.Act + " " + p.Name)
	switch {
	case p.Why != "":
		return fmt.Sprintf("%s fails, and is tried again by itself: %s", what, p.Why)
	case p.Due > 0:
		return fmt.Sprintf("%s comes by itself at %s, and writes wait %s", what, time.UnixMilli(p.Due).UTC().Format(time.TimeOnly), pauseText(p.PauseUS))
	}
	return what + " comes by itself"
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
