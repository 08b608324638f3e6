package overview

import (
	"encoding/json"
	"time"
)

// Snapshot is the summary of the fleet at one time, encoded once for all users.
type Snapshot struct {
	Number   uint64 // rises with each snapshot
	At       time.Time
	AllNodes bool // every region node was asked for it, not one gateway per region
	Fleet    *Fleet
	JSON     []byte // Fleet as JSON
	Parts    []Part // the same in parts, so that a stream only needs to send the parts that changed
}

// Part is one event of a stream of snapshots.
type Part struct {
	Name   string // fleet, region, nodes, edges, picture or alarms
	Region string // empty for nodes that belong to no region
	JSON   []byte // {"NAME": …}
}

// NewSnapshot adds the picture to a summary, and encodes it.
func NewSnapshot(f *Fleet, number uint64, at time.Time) *Snapshot {
	f.Picture = f.Draw()
	p := &Snapshot{Number: number, At: at, Fleet: f, JSON: text(f)}
	add := func(name, of string, v any) { p.Parts = append(p.Parts, Part{name, of, text(map[string]any{name: v})}) }
	head := *f
	head.Regions, head.Nodes, head.Edges, head.Alarms = []Region{}, []Node{}, []Edge{}, nil
	head.Picture = nil
	add("fleet", "", head)
	nodes := map[string][]Node{"": {}}
	for _, n := range f.Nodes {
		nodes[n.Region] = append(nodes[n.Region], n)
	}
	for _, r := range f.Regions {
		add("region", r.Name, r)
		add("nodes", r.Name, map[string]any{"region": r.Name, "nodes": append([]Node{}, nodes[r.Name]...)})
	}
	add("nodes", "", map[string]any{"region": "", "nodes": nodes[""]})
	add("edges", "", f.Edges)
	add("picture", "", f.Picture)
	add("alarms", "", f.Alarms)
	return p
}

func text(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err) // cannot fail: it has only strings, numbers and named coverage states
	}
	return b
}
