package poolstream

import "github.com/prometheus/client_golang/prometheus"

type metrics struct {
	streams prometheus.Gauge
	updates prometheus.Counter
}

func newMetrics(reg prometheus.Registerer) *metrics {
	m := &metrics{
		streams: prometheus.NewGauge(prometheus.GaugeOpts{Name: "firebreak_edge_pool_streams", Help: "Open streams of WatchPools."}),
		updates: prometheus.NewCounter(prometheus.CounterOpts{Name: "firebreak_edge_pool_updates_total", Help: "Updates that streams of WatchPools have sent."}),
	}
	if reg != nil {
		reg.MustRegister(m.streams, m.updates)
	}
	return m
}
