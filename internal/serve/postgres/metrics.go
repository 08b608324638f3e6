package postgres

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	sessions   prometheus.Gauge
	refused    *prometheus.CounterVec // by reason
	statements prometheus.Counter
	errors     *prometheus.CounterVec // by SQLSTATE
}

// newMetrics creates the metrics of one port. A node may have two.
func newMetrics(reg prometheus.Registerer, port string) *metrics {
	if reg != nil {
		reg = prometheus.WrapRegistererWith(prometheus.Labels{"port": port}, reg)
	}
	f := promauto.With(reg)
	return &metrics{
		sessions: f.NewGauge(prometheus.GaugeOpts{
			Name: "firebreak_postgres_sessions", Help: "Open sessions at a PostgreSQL port.",
		}),
		refused: f.NewCounterVec(prometheus.CounterOpts{
			Name: "firebreak_postgres_refused_total", Help: "Connections refused, by reason: limit or login.",
		}, []string{"reason"}),
		statements: f.NewCounter(prometheus.CounterOpts{
			Name: "firebreak_postgres_statements_total", Help: "Statements that were run.",
		}),
		errors: f.NewCounterVec(prometheus.CounterOpts{
			Name: "firebreak_postgres_errors_total", Help: "Errors sent to clients, by SQLSTATE.",
		}, []string{"sqlstate"}),
	}
}
