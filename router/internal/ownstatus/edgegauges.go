package ownstatus

import (
	"cmp"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

// maxEdgeSeries limits the number of edges that have metrics at a router.
const maxEdgeSeries = 1000

// edgeGauges are the metrics of the edges in the roster, also of those that have no metrics
// listener.
type edgeGauges struct {
	last func() *overview.Snapshot // returns nil before the first snapshot
}

var (
	edgeUpDesc = prometheus.NewDesc("firebreak_router_edge_up",
		"1 if an edge is connected to a router; 0 if it is expected but not connected. Reported for at most 1,000 edges, least healthy first.", []string{"edge"}, nil)
	edgeMapAgeDesc = prometheus.NewDesc("firebreak_router_edge_map_age_seconds",
		"How long an edge's proxy has been routing with outdated data; 0 while its data is current. For the same edges as firebreak_router_edge_up.", []string{"edge"}, nil)
)

// Describe implements [prometheus.Collector].
func (edgeGauges) Describe(ch chan<- *prometheus.Desc) {
	ch <- edgeUpDesc
	ch <- edgeMapAgeDesc
}

// Collect implements [prometheus.Collector].
func (g edgeGauges) Collect(ch chan<- prometheus.Metric) {
	snapshot := g.last()
	if snapshot == nil {
		return
	}
	for _, e := range worstEdges(snapshot.Fleet.Edges) {
		ch <- prometheus.MustNewConstMetric(edgeUpDesc, prometheus.GaugeValue, edgeUp(e), e.Name)
		ch <- prometheus.MustNewConstMetric(edgeMapAgeDesc, prometheus.GaugeValue, float64(e.MapAgeMS)/1000, e.Name)
	}
}

func edgeUp(e overview.Edge) float64 {
	if e.State == "alive" {
		return 1
	}
	return 0
}

// worstEdges returns at most maxEdgeSeries edges: first those that are down, then those with
// the oldest maps. Of edges that share a name it returns the worst.
func worstEdges(all []overview.Edge) []overview.Edge {
	edges := slices.SortedFunc(slices.Values(all), func(a, b overview.Edge) int {
		return cmp.Or(cmp.Compare(edgeUp(a), edgeUp(b)), cmp.Compare(b.MapAgeMS, a.MapAgeMS), cmp.Compare(a.Name, b.Name))
	})
	seen := map[string]bool{}
	edges = slices.DeleteFunc(edges, func(e overview.Edge) bool {
		repeated := seen[e.Name]
		seen[e.Name] = true
		return repeated || e.State == overview.Joining
	})
	return edges[:min(len(edges), maxEdgeSeries)]
}
