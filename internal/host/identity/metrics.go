package identity

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// Values of the label reason for refused handshakes.
const (
	refusedNone    = "none"  // no certificate
	refusedChain   = "chain" // signed by another authority, or not for this use
	refusedTime    = "time"  // expired or not yet valid
	refusedName    = "name"  // not exactly one URI, odd path, wrong usages
	refusedFleet   = "fleet" // another fleet
	refusedRevoked = "revoked"
	refusedAccept  = "policy" // the accept function refused the region, role or name
)

type metrics struct {
	notAfter prometheus.Gauge
	reloads  *prometheus.CounterVec
	refused  *prometheus.CounterVec
	unlogged prometheus.Counter
}

func newMetrics(reg prometheus.Registerer) *metrics {
	f := promauto.With(reg)
	return &metrics{
		notAfter: f.NewGauge(prometheus.GaugeOpts{
			Name: "firebreak_certificate_not_after_seconds",
			Help: "When this process's certificate expires (the earliest expiry in its chain), in Unix seconds. Peers refuse the process after that, so alert two weeks before.",
		}),
		reloads: f.NewCounterVec(prometheus.CounterOpts{
			Name: "firebreak_certificate_reloads_total",
			Help: "Reloads of changed certificate files, by result: ok, or failed (the last good files stay in use).",
		}, []string{"result"}),
		refused: f.NewCounterVec(prometheus.CounterOpts{
			Name: "firebreak_handshakes_refused_total",
			Help: "TLS handshakes refused by this process, by reason.",
		}, []string{"reason"}),
		unlogged: f.NewCounter(prometheus.CounterOpts{
			Name: "firebreak_handshakes_refused_unlogged_total",
			Help: "Refused handshakes that were not logged because there were too many.",
		}),
	}
}
