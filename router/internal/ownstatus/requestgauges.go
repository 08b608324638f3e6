package ownstatus

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/firebreak-dev/firebreak/internal/fleet/app/requestcount"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

// requestGauges are the rates of the whole fleet's requests. Package requestcount bounds their labels.
type requestGauges struct {
	last func() *overview.Snapshot // returns nil before the first snapshot
}

var (
	requestLabels = []string{"app", "region", "edges"}

	requestsDesc = prometheus.NewDesc("firebreak_router_requests_per_second",
		"Tries at an app's machines in a region, as a mean of the last minute. The label 'edges' is home for the region's own edges, and foreign for all others. Each has at most 100 apps in a region, and the sum of the rest with an empty 'app'. Every router reports the whole fleet.", requestLabels, nil)
	errorsDesc = prometheus.NewDesc("firebreak_router_request_errors_per_second",
		"The errors among firebreak_router_requests_per_second: a status of 500 or above, a failed try, or a client that gave up.", requestLabels, nil)
)

// Describe implements [prometheus.Collector].
func (requestGauges) Describe(ch chan<- *prometheus.Desc) {
	ch <- requestsDesc
	ch <- errorsDesc
}

// Collect implements [prometheus.Collector].
func (g requestGauges) Collect(ch chan<- prometheus.Metric) {
	snapshot := g.last()
	if snapshot == nil {
		return
	}
	for _, a := range snapshot.Fleet.Requests {
		edges := "home"
		if a.Foreign {
			edges = "foreign"
		}
		ch <- prometheus.MustNewConstMetric(requestsDesc, prometheus.GaugeValue, requestcount.PerSecond(a.Requests), a.App, a.Region, edges)
		ch <- prometheus.MustNewConstMetric(errorsDesc, prometheus.GaugeValue, requestcount.PerSecond(a.Errors), a.App, a.Region, edges)
	}
}
