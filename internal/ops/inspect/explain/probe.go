package explain

import (
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint/poolview"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

// applyProbes adds what the probes of all edges have found to the reasons of the machines.
func (a *Answer) applyProbes(probes poolview.Probes) {
	found := map[[3]string][]poolview.Probed{}
	for _, p := range probes.Machines {
		key := [3]string{p.Region, p.Worker, p.ID}
		found[key] = append(found[key], p)
	}
	for i := range a.Machines {
		m := &a.Machines[i]
		for _, p := range found[[3]string{m.Region, m.Worker, m.ID}] {
			m.Because += "; " + p.Because
			m.probed = true
		}
	}
	if len(probes.Machines) > 0 && len(probes.Machines[0].Edges) > 0 {
		a.EdgeWithHome = probes.Machines[0].Edges[0]
	}
	a.Warnings = append(a.Warnings, probes.Warnings...)
}

// warnOfClosedPaths names the edges that cannot reach a region in which the app runs, or one of its ports.
func (a *Answer) warnOfClosedPaths(edges []overview.Edge) {
	var paths []poolview.EdgePaths
	for _, e := range edges {
		paths = append(paths, poolview.EdgePaths{Edge: e.Name, Home: e.Home, Closed: e.ClosedPaths})
	}
	for _, w := range poolview.PathWarnings(paths) {
		runsThere := slices.ContainsFunc(a.Regions, func(r Region) bool { return r.Region == w.Region && r.AtLeast > 0 })
		isOfOtherApp := w.App != "" && w.App != a.App
		if runsThere && !isOfOtherApp {
			a.Warnings = append(a.Warnings, w.Text())
		}
	}
}
