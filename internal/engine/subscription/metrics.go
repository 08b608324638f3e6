package subscription

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	watches *prometheus.GaugeVec   // state
	looks   *prometheus.CounterVec // how
	changes prometheus.Counter
	refused prometheus.Counter
	renewed prometheus.Counter
}

func newMetrics(reg prometheus.Registerer) *metrics {
	f := promauto.With(reg)
	return &metrics{
		watches: f.NewGaugeVec(prometheus.GaugeOpts{Name: "firebreak_live_watches", Help: "Watched queries, by state: followed (kept up to date) or resting (paused because no client reads them)."}, []string{"state"}),
		looks:   f.NewCounterVec(prometheus.CounterOpts{Name: "firebreak_live_looks_total", Help: "Times a watched query was run again, by scope: query (the whole query) or rows (only the changed keys)."}, []string{"how"}),
		changes: f.NewCounter(prometheus.CounterOpts{Name: "firebreak_live_changes_total", Help: "Changes in the results of watched queries."}),
		renewed: f.NewCounter(prometheus.CounterOpts{Name: "firebreak_live_journal_renewed_total", Help: "Times the file that stores watched queries was found damaged and recreated, which makes all watches start again."}),
		refused: f.NewCounter(prometheus.CounterOpts{Name: "firebreak_live_refused_total", Help: "Watch requests rejected because the query cannot be watched."}),
	}
}
