package ownstatus

import (
	"fmt"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

func TestEdgeGaugesAreBoundedAndKeepTheWorstEdges(t *testing.T) {
	var edges []overview.Edge
	for i := range maxEdgeSeries {
		edges = append(edges, overview.Edge{Name: fmt.Sprint("e", i), State: "alive"})
	}
	edges = append(edges,
		overview.Edge{Name: "late", State: "alive"}, // a second proxy with the same certificate
		overview.Edge{Name: "late", State: "alive", MapAgeMS: 1500},
		overview.Edge{Name: "silent", State: "unreachable"},
	)
	registry := prometheus.NewRegistry()
	registry.MustRegister(edgeGauges{func() *overview.Snapshot { return &overview.Snapshot{Fleet: &overview.Fleet{Edges: edges}} }})
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]float64{}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			got[f.GetName()+" "+m.GetLabel()[0].GetValue()] = m.GetGauge().GetValue()
		}
	}
	if len(got) != 2*maxEdgeSeries {
		t.Errorf("%d series", len(got))
	}
	for series, want := range map[string]float64{
		"firebreak_router_edge_up silent": 0, "firebreak_router_edge_up late": 1, "firebreak_router_edge_map_age_seconds late": 1.5,
	} {
		if value, ok := got[series]; !ok || value != want {
			t.Errorf("%s is %v (present: %t), want %v", series, value, ok, want)
		}
	}
}
