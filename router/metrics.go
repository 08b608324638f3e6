package router

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/firebreak-dev/firebreak/router/internal/clientwatch"
	"github.com/firebreak-dev/firebreak/router/internal/directorycopy"
	"github.com/firebreak-dev/firebreak/router/internal/regionclient"
	"github.com/firebreak-dev/firebreak/router/internal/regionwatch"
)

// metrics are the router's counters, grouped by the part that gets them. Package ownstatus has the
// gauges that are computed when Prometheus reads them.
type metrics struct {
	follower directorycopy.Metrics
	regions  regionclient.Metrics
	watches  regionwatch.Metrics
	clients  clientwatch.Metrics
	lookups  *prometheus.CounterVec
	saves    *prometheus.CounterVec
	falls    prometheus.Counter
}

func newMetrics(reg prometheus.Registerer) *metrics {
	f := promauto.With(reg)
	counter := func(name, help string) prometheus.Counter {
		return f.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	counters := func(name, help string, labels ...string) *prometheus.CounterVec {
		return f.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, labels)
	}
	return &metrics{
		follower: directorycopy.Metrics{
			Failovers:  counter("firebreak_router_global_failovers_total", "Times that the router switched from one global node to another."),
			Entries:    counter("firebreak_router_directory_changes_total", "Directory entries that changed the router's copy of the directory."),
			BadEntries: counter("firebreak_router_directory_refused_total", "Malformed directory updates received from global nodes."),
		},
		regions: regionclient.Metrics{
			Asks:   counters("firebreak_router_asks_total", "Requests to regions, by outcome (coverage state), such as live or stale.", "region", "state"),
			Hedges: counters("firebreak_router_hedges_total", "Requests to regions that were also sent to a second gateway node because the first was slow (hedged).", "region"),
		},
		watches: regionwatch.Metrics{
			Interests: f.NewGaugeVec(prometheus.GaugeOpts{
				Name: "firebreak_router_interests", Help: "Apps that the router watches in a region."}, []string{"region"}),
			BadRows: counters("firebreak_router_watch_refused_total", "Malformed watch messages from a region that were dropped.", "region"),
			Streams: counters("firebreak_router_watch_streams_total", "Watch streams opened to a region.", "region"),
		},
		clients: clientwatch.Metrics{
			Watches: f.NewGauge(prometheus.GaugeOpts{
				Name: "firebreak_router_watches", Help: "Open watches of clients."}),
			Transit: f.NewHistogramVec(prometheus.HistogramOpts{
				Name: "firebreak_router_transit_seconds", Help: "Time from a worker's commit of a machine change until a proxy uses it, by region and tier: region, router, edge or total.",
				Buckets: prometheus.ExponentialBuckets(0.00025, 2, 16),
			}, []string{"region", "tier"}),
		},
		lookups: counters("firebreak_router_lookups_total", "Lookups, by whether the answer was complete.", "complete"),
		saves:   counters("firebreak_router_last_good_saves_total", "Writes of the last-good files (state saved for restarts), by result.", "result"),
		falls:   counter("firebreak_router_canary_falls_total", "Times that a proxy with rows on trial (a canary) failed its check, hung, or disconnected."),
	}
}
