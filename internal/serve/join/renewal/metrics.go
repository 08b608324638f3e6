package renewal

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	renewals  *prometheus.CounterVec // by result
	due       prometheus.Gauge
	following prometheus.Gauge
	revoked   prometheus.Gauge
	ignored   prometheus.Counter
}

func newMetrics(reg prometheus.Registerer) *metrics {
	f := promauto.With(reg)
	return &metrics{
		renewals: f.NewCounterVec(prometheus.CounterOpts{
			Name: "firebreak_certificate_renewals_total",
			Help: "Attempts of this process to renew its certificate, by result: ok or failed.",
		}, []string{"result"}),
		due: f.NewGauge(prometheus.GaugeOpts{
			Name: "firebreak_certificate_renews_seconds",
			Help: "When this process's certificate is due for renewal, in Unix seconds.",
		}),
		following: f.NewGauge(prometheus.GaugeOpts{
			Name: "firebreak_issuer_followed",
			Help: "1 while this process receives addresses and revocations from a global node, otherwise 0.",
		}),
		revoked: f.NewGauge(prometheus.GaugeOpts{
			Name: "firebreak_issuer_revocations", Help: "Certificate revocations known to this process.",
		}),
		ignored: f.NewCounter(prometheus.CounterOpts{
			Name: "firebreak_issuer_statements_ignored_total",
			Help: "Revocations and lists of trusted CAs that this process rejected, for example for an invalid signature.",
		}),
	}
}
