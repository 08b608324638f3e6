package overview

import (
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint/poolview"
)

// maxClosedPaths limits the closed paths of all edges. Each edge that has any gets an equal share, and at
// least one.
const maxClosedPaths = 2000

// maxPathWarnings limits the warnings about them.
const maxPathWarnings = 50

// addClosedPaths sets the closed paths of the connected edges. It leaves out regions that the fleet does
// not have.
func (f *Fleet) addClosedPaths() {
	known := f.regionNames()
	var blocked []*Edge
	for i := range f.Edges {
		e := &f.Edges[i]
		paths := slices.DeleteFunc(poolview.ClosedPathsOf(e.Report), func(p poolview.ClosedPath) bool { return !known[p.Region] })
		if e.State == alarm.Alive && len(paths) > 0 {
			e.ClosedPaths = paths
			blocked = append(blocked, e)
		}
	}
	for _, e := range blocked {
		share := max(1, maxClosedPaths/len(blocked))
		e.ClosedPaths = e.ClosedPaths[:min(len(e.ClosedPaths), share)]
	}
}

// pathWarnings returns one warning for all edges of a home that cannot reach a region.
func (f *Fleet) pathWarnings() (out []alarm.Alarm) {
	var edges []poolview.EdgePaths
	for _, e := range f.Edges {
		edges = append(edges, poolview.EdgePaths{Edge: e.Name, Home: e.Home, Closed: e.ClosedPaths})
	}
	for _, w := range poolview.PathWarnings(edges) {
		out = append(out, w.Warning())
	}
	return out[:min(len(out), maxPathWarnings)]
}
