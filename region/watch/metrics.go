package watch

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	sessions  prometheus.Gauge
	interests prometheus.Gauge
	events    prometheus.Counter
	snapshots prometheus.Counter
	resumes   prometheus.Counter
	lost      prometheus.Counter
	reloads   prometheus.Counter
}

func newMetrics(reg prometheus.Registerer) *metrics {
	f := promauto.With(reg)
	gauge := func(name, help string) prometheus.Gauge {
		return f.NewGauge(prometheus.GaugeOpts{Name: name, Help: help})
	}
	counter := func(name, help string) prometheus.Counter {
		return f.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	return &metrics{
		sessions:  gauge("firebreak_watch_sessions", "Open watch streams."),
		interests: gauge("firebreak_watch_interests", "Apps, tables and keys that are currently watched."),
		events:    counter("firebreak_watch_events_total", "Events sent to watchers."),
		snapshots: counter("firebreak_watch_snapshots_total", "Snapshots started for watchers that could not resume where they had stopped."),
		resumes:   counter("firebreak_watch_resumes_total", "Watches that resumed where they had stopped, without a snapshot."),
		lost:      counter("firebreak_watch_lost_total", "Times that a slow watcher's queue overflowed, so that it needed a new snapshot."),
		reloads:   counter("firebreak_watch_reloads_total", "Times that watches fell behind the database's changes and all data was reloaded."),
	}
}
