package xds

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	streams   prometheus.Gauge
	responses *prometheus.CounterVec
	nacks     *prometheus.CounterVec
}

func newMetrics(reg prometheus.Registerer) *metrics {
	f := promauto.With(reg)
	byType := func(name, help string) *prometheus.CounterVec {
		v := f.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, []string{"type"})
		for _, t := range types {
			v.WithLabelValues(t.plural)
		}
		return v
	}
	return &metrics{
		streams:   f.NewGauge(prometheus.GaugeOpts{Name: "firebreak_edge_xds_streams", Help: "Open xDS streams."}),
		responses: byType("firebreak_edge_xds_responses_total", "xDS responses, by type of resource."),
		nacks:     byType("firebreak_edge_xds_nacks_total", "xDS responses that a client rejected (NACKs), by type of resource. The log names the client and its reason."),
	}
}
