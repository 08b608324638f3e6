package global

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
)

// gauges is a metrics collector that computes its values when it is scraped.
type gauges struct{ n *Node }

var alarmsDesc = prometheus.NewDesc("firebreak_global_alarms",
	"Troubles of this node that need a person: firebreak status names them, each with what ends it.", nil, nil)

// Describe implements [prometheus.Collector].
func (g gauges) Describe(ch chan<- *prometheus.Desc) { ch <- alarmsDesc }

// Collect implements [prometheus.Collector].
func (g gauges) Collect(ch chan<- prometheus.Metric) {
	ch <- prometheus.MustNewConstMetric(alarmsDesc, prometheus.GaugeValue, float64(len(trouble.AlarmsOf(g.n.facts.Facts(g.n.alarms())))))
}
