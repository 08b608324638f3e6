package statussurvey

import (
	"fmt"
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
)

// localityWarnings names the nodes whose locality is not that of their region.
func (s Survey) localityWarnings(localities map[string]string) (all []Warning) {
	nodes := map[string][]string{}
	for _, p := range s.Processes {
		want, known := localities[p.Region]
		described := p.Generation != "" // by its own status, not only by its peers
		if known && described && p.Answers && p.Locality != want {
			nodes[p.Region] = append(nodes[p.Region], alarm.NodePath(p.Region, p.Name))
		}
	}
	for _, region := range slices.Sorted(maps.Keys(nodes)) {
		text := fmt.Sprintf("'locality' differs from the region's: %s keeps %q until all its nodes, "+
			"including stopped ones, agree on another value", region, localities[region])
		all = append(all, Warning{Nodes: nodes[region], Text: text})
	}
	return all
}
