package ownstatus

import (
	"fmt"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firebreak-dev/firebreak/internal/fleet/app/requestcount"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

func TestARegionHasAtMost202SeriesOfRequestsWhichKeepTheSum(t *testing.T) {
	counts := requestcount.Table{}
	for i := range 1000 {
		counts.AddProto([]*routerv1.RequestCount{{App: fmt.Sprint("app-", i), Region: "iad", Foreign: i%2 == 0, Requests: 120, Errors: 60}})
	}
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(requestGauges{func() *overview.Snapshot {
		return &overview.Snapshot{Fleet: &overview.Fleet{Requests: counts.Apps()}}
	}})
	families, err := registry.Gather()
	if err != nil || len(families) != 2 {
		t.Fatalf("%d metrics, %v", len(families), err)
	}
	want := map[string]float64{"firebreak_router_requests_per_second": 2000, "firebreak_router_request_errors_per_second": 1000}
	for _, family := range families {
		sum := 0.0
		for _, series := range family.GetMetric() {
			sum += series.GetGauge().GetValue()
		}
		if n := len(family.GetMetric()); n != 202 || sum != want[family.GetName()] {
			t.Errorf("%s has %d series with the sum %v", family.GetName(), n, sum)
		}
	}
}
