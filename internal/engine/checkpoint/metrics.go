package checkpoint

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	ended    *prometheus.CounterVec
	copied   prometheus.Gauge
	at       prometheus.Gauge
	restored prometheus.Gauge
	bytes    prometheus.Gauge
}

func newMetrics(reg prometheus.Registerer) *metrics {
	f := promauto.With(reg)
	opts := func(name, help string) prometheus.Opts {
		return prometheus.Opts{Namespace: "firebreak", Subsystem: "checkpoint", Name: name, Help: help}
	}
	return &metrics{
		ended:    f.NewCounterVec(prometheus.CounterOpts(opts("children_ended_total", "Exits of the checkpoint (backup) process, by reason: silent (killed because it stopped responding), log (killed because the write-ahead log grew too large) or ended (any other).")), []string{"why"}),
		copied:   f.NewGauge(prometheus.GaugeOpts(opts("copied_transaction", "Number of the last transaction saved in a checkpoint (backup) since this node started."))),
		at:       f.NewGauge(prometheus.GaugeOpts(opts("alive_timestamp_seconds", "Unix time up to which all writes are saved in checkpoints (backups)."))),
		restored: f.NewGauge(prometheus.GaugeOpts(opts("restored_timestamp_seconds", "Unix time when this node last restored a checkpoint as a test and found it intact; 0 if never."))),
		bytes:    f.NewGauge(prometheus.GaugeOpts(opts("bytes", "Size of this node's checkpoints (backups) in bytes."))),
	}
}
