package router

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/router/watch"
	"github.com/firebreak-dev/firebreak/router/watch/transit"
)

type metrics struct {
	failovers  prometheus.Counter
	entries    prometheus.Counter
	badEntries prometheus.Counter
	asks       *prometheus.CounterVec
	hedges     *prometheus.CounterVec
	lookups    *prometheus.CounterVec
	watches    prometheus.Gauge
	interests  *prometheus.GaugeVec
	badRows    *prometheus.CounterVec
	streams    *prometheus.CounterVec
	resumes    *prometheus.CounterVec
	positions  *prometheus.CounterVec
	saves      *prometheus.CounterVec
	falls      prometheus.Counter
	transit    *prometheus.HistogramVec
}

func newMetrics(reg prometheus.Registerer) *metrics {
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	counters := func(name, help string, labels ...string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, labels)
	}
	m := &metrics{
		failovers:  counter("firebreak_router_global_failovers_total", "Times that the router switched from one global node to another."),
		entries:    counter("firebreak_router_directory_changes_total", "Directory entries that changed the router's copy of the directory."),
		badEntries: counter("firebreak_router_directory_refused_total", "Malformed directory updates received from global nodes."),
		asks:       counters("firebreak_router_asks_total", "Requests to regions, by outcome (coverage state), such as live or stale.", "region", "state"),
		hedges:     counters("firebreak_router_hedges_total", "Requests to regions that were also sent to a second gateway node because the first was slow (hedged).", "region"),
		lookups:    counters("firebreak_router_lookups_total", "Lookups, by whether the answer was complete.", "complete"),
		watches: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "firebreak_router_watches", Help: "Open watch streams of clients."}),
		interests: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "firebreak_router_interests", Help: "Apps that the router watches in a region."}, []string{"region"}),
		badRows:   counters("firebreak_router_watch_refused_total", "Malformed watch messages from a region that were dropped.", "region"),
		streams:   counters("firebreak_router_watch_streams_total", "Watch streams opened to a region.", "region"),
		resumes:   counters("firebreak_router_watch_resumes_total", "App watches that reconnecting clients tried to resume, by region and result: held (resumed) or lost (sent again in full).", "region", "result"),
		positions: counters("firebreak_router_watch_positions_total", "Positions that reconnecting clients sent to resume their watches, by result: read (accepted) or refused.", "result"),
		saves:     counters("firebreak_router_last_good_saves_total", "Writes of the last-good files (state saved for restarts), by result.", "result"),
		falls:     counter("firebreak_router_canary_falls_total", "Times that a proxy tried changes first (as the canary) and then failed its check, answered late, or disconnected."),
		transit: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "firebreak_router_transit_seconds", Help: "Time from a worker's commit of a machine change until a proxy uses it, by region and tier: region, router, edge or total.",
			Buckets: prometheus.ExponentialBuckets(0.00025, 2, 16),
		}, []string{"region", "tier"}),
	}
	if reg != nil {
		reg.MustRegister(m.failovers, m.entries, m.badEntries, m.asks, m.hedges, m.lookups, m.watches,
			m.interests, m.badRows, m.streams, m.resumes, m.positions, m.saves, m.falls, m.transit)
	}
	return m
}

// timed counts the times of a change.
func (m *metrics) timed(region fleet.Region, s transit.Sample) {
	for i, tier := range transit.Tiers {
		m.transit.WithLabelValues(string(region), tier).Observe(s[i].Seconds())
	}
}

// resumed counts how many positions could be resumed, and how many not, since the counts in
// before.
func (m *metrics) resumed(region fleet.Region, before, after watch.ResumeCounts) {
	if n := after.Resumed - before.Resumed; n > 0 {
		m.resumes.WithLabelValues(string(region), "held").Add(float64(n))
	}
	if n := after.Lost - before.Lost; n > 0 {
		m.resumes.WithLabelValues(string(region), "lost").Add(float64(n))
	}
}
