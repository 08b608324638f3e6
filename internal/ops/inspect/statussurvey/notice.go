package statussurvey

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint/order"
)

// Notice lists the apps that some edges expose without a route. It changes no exit code.
type Notice struct {
	Edges []string `json:"edges"`
	Apps  []string `json:"apps"`  // the first by name
	Count int      `json:"count"` // of all such apps
	Text  string   `json:"text"`
}

// Notices returns one notice for all edges that expose the same apps.
func (s Survey) Notices() []Notice {
	all := []Notice{}
	for _, p := range s.Processes {
		if !p.Answers || len(p.Exposed) == 0 {
			continue
		}
		names := strings.Join(p.Exposed, ", ")
		if more := p.ExposedCount - len(p.Exposed); more > 0 {
			names += fmt.Sprintf(" and %d more", more)
		}
		text := "the proxy gets apps that have no route, and its configuration may serve them as APP.anything: " + names +
			". To serve only routes, run the edge's join command with --proxy, and remove the old proxy configuration. " +
			"Or list the public apps in the key 'apps' of edge.toml"
		i := slices.IndexFunc(all, func(n Notice) bool { return n.Text == text })
		if i < 0 {
			i = len(all)
			all = append(all, Notice{Apps: p.Exposed, Count: p.ExposedCount, Text: text})
		}
		all[i].Edges = append(all[i].Edges, p.Name)
	}
	return all
}

// DrainedRegions returns the regions that are drained by the latest order at any router or edge, by name.
func (s Survey) DrainedRegions() []string {
	latest := map[string]order.Region{}
	for _, p := range s.Processes {
		if !p.Answers {
			continue
		}
		for _, info := range p.orders {
			latest[info.GetRegion()] = latest[info.GetRegion()].Merge(order.Of(info))
		}
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(latest)), func(region string) bool { return !latest[region].Drain.On })
}
