package clock

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	apart prometheus.Gauge
}

func newMetrics(reg prometheus.Registerer) *metrics {
	f := promauto.With(reg)
	return &metrics{apart: f.NewGauge(prometheus.GaugeOpts{
		Name: "firebreak_region_clock_apart_seconds", Help: "Seconds by which the median clock of the peers is ahead of this node's; 0 while the difference is within the measurement error.",
	})}
}
