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
			Name: "firebreak_postgres_sessions", Help: "Open sessions, by PostgreSQL port.",
		}),
		refused: f.NewCounterVec(prometheus.CounterOpts{
			Name: "firebreak_postgres_refused_total", Help: "PostgreSQL connections refused, by port and reason: limit or login.",
		}, []string{"reason"}),
		statements: f.NewCounter(prometheus.CounterOpts{
			Name: "firebreak_postgres_statements_total", Help: "Statements run, by PostgreSQL port.",
		}),
		errors: f.NewCounterVec(prometheus.CounterOpts{
			Name: "firebreak_postgres_errors_total", Help: "Errors sent to PostgreSQL clients, by port and SQLSTATE.",
		}, []string{"sqlstate"}),
	}
}
