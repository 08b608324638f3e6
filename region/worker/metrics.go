package worker

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	up, machines *prometheus.GaugeVec
	writes       prometheus.Counter
}

func newMetrics(reg prometheus.Registerer) *metrics {
	with := promauto.With(reg)
	return &metrics{
		up: with.NewGaugeVec(prometheus.GaugeOpts{
			Name: "firebreak_worker_source_up", Help: "1 while the source answers, by source.",
		}, []string{"source"}),
		machines: with.NewGaugeVec(prometheus.GaugeOpts{
			Name: "firebreak_worker_machines", Help: "Machines that the worker daemon manages, by source.",
		}, []string{"source"}),
		writes: with.NewCounter(prometheus.CounterOpts{
			Name: "firebreak_worker_writes_total", Help: "Machines that the worker daemon has published or withdrawn. Constant while nothing changes.",
		}),
	}
}

func (m *metrics) show(h *host) {
	for _, s := range h.sources {
		if s.List == nil {
			continue // a name from a row, which is no bounded set
		}
		up := 0.0
		if s.listed && s.err == nil {
			up = 1
		}
		m.up.WithLabelValues(s.Name).Set(up)
		m.machines.WithLabelValues(s.Name).Set(float64(s.entries))
	}
}
