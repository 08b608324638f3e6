package regionwatch

import (
	"github.com/prometheus/client_golang/prometheus"
)

// Metrics are the metrics of all watches.
type Metrics struct {
	Interests *prometheus.GaugeVec   // watched apps, by region
	BadRows   *prometheus.CounterVec // malformed messages, by region
	Streams   *prometheus.CounterVec // opened streams, by region
}
