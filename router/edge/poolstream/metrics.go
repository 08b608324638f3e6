package poolstream

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	streams prometheus.Gauge
	updates prometheus.Counter
}

func newMetrics(reg prometheus.Registerer) *metrics {
	f := promauto.With(reg)
	return &metrics{
		streams: f.NewGauge(prometheus.GaugeOpts{Name: "firebreak_edge_pool_streams", Help: "Open streams of WatchPools."}),
		updates: f.NewCounter(prometheus.CounterOpts{Name: "firebreak_edge_pool_updates_total", Help: "Updates that streams of WatchPools have sent."}),
	}
}
