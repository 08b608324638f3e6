package regionwatch

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/router/watch"
)

// Metrics are the metrics of all watches.
type Metrics struct {
	Interests *prometheus.GaugeVec   // watched apps, by region
	BadRows   *prometheus.CounterVec // malformed messages, by region
	Streams   *prometheus.CounterVec // opened streams, by region
	Resumes   *prometheus.CounterVec // by region and result
}

// resumed counts how many positions could be resumed, and how many not, since the counts in
// before.
func (m *Metrics) resumed(region fleet.Region, before, after watch.ResumeCounts) {
	if n := after.Resumed - before.Resumed; n > 0 {
		m.Resumes.WithLabelValues(string(region), "held").Add(float64(n))
	}
	if n := after.Lost - before.Lost; n > 0 {
		m.Resumes.WithLabelValues(string(region), "lost").Add(float64(n))
	}
}
