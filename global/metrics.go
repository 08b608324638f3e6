package global

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	regions      prometheus.Gauge
	serving      prometheus.Gauge
	sessions     prometheus.Gauge
	watches      prometheus.Gauge
	reports      *prometheus.CounterVec // by outcome
	confirmed    prometheus.Counter
	badConfirm   prometheus.Counter
	unknownShard prometheus.Counter
	entries      prometheus.Counter
}

// newMetrics registers the metrics with reg. If reg is nil, they stay unregistered.
func newMetrics(reg prometheus.Registerer) *metrics {
	f := promauto.With(reg)
	gauge := func(name, help string) prometheus.Gauge {
		return f.NewGauge(prometheus.GaugeOpts{Name: name, Help: help})
	}
	counter := func(name, help string) prometheus.Counter {
		return f.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	return &metrics{
		regions:  gauge("firebreak_global_regions", "Regions in the fleet's list of regions."),
		serving:  gauge("firebreak_global_serving", "1 once this node has caught up with its peers after starting; 0 after a failed write, until it can write and has caught up again."),
		sessions: gauge("firebreak_global_report_sessions", "Region nodes (gateways) that are connected to this global node to report their region's apps."),
		watches:  gauge("firebreak_global_watches", "Routers that stream directory changes from this global node."),
		reports: f.NewCounterVec(prometheus.CounterOpts{
			Name: "firebreak_global_reports_total", Help: "Reports of which apps a region runs, by outcome: written, stands (already stored), held (delayed by the guard against mass removals) or refused."}, []string{"outcome"}),
		confirmed:    counter("firebreak_global_confirmations_total", "Confirmations accepted from regions. A confirmation says that a region's reported apps are still current."),
		badConfirm:   counter("firebreak_global_confirmations_refused_total", "Confirmations of a region's reported apps that were rejected because they belong to another connection or generation (restore from backup)."),
		unknownShard: counter("firebreak_global_unknown_lane_total", "Replication messages dropped because their region is not yet in this node's list of regions."),
		entries:      counter("firebreak_global_entries_total", "Directory entries (which regions run an app) sent to routers."),
	}
}
