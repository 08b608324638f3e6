package statussurvey

import "github.com/firebreak-dev/firebreak/internal/fleet/endpoint/poolview"

// ClosedPaths returns the warnings about the edges that answer and cannot reach a region.
func ClosedPaths(all []Process) []poolview.PathWarning {
	var edges []poolview.EdgePaths
	for _, p := range all {
		if p.Answers {
			edges = append(edges, poolview.EdgePaths{Edge: p.Name, Home: p.Home, Closed: p.ClosedPaths})
		}
	}
	return poolview.PathWarnings(edges)
}
