package region

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
)

// gauges is a metrics collector that computes its values when it is scraped.
type gauges struct{ n *Node }

var (
	alarmsDesc = prometheus.NewDesc("firebreak_region_alarms",
		"Troubles that need a person: firebreak status names them, each with the command that ends it.", nil, nil)
	machinesDesc = prometheus.NewDesc("firebreak_region_machines",
		"Rows of machines that this node knows of its region, by state.", []string{"state"}, nil)
	contestedDesc = prometheus.NewDesc("firebreak_region_contested_machines",
		"Machines that run on several workers: firebreak status names them, their workers, and the command that keeps one.", nil, nil)
	sizeDesc = prometheus.NewDesc("firebreak_region_database_bytes",
		"Size of the database and its log: keep as much free on its disk.", nil, nil)
	freeDesc = prometheus.NewDesc("firebreak_region_disk_free_bytes",
		"What is left of the disk that the database is on; 0 if it does not say.", nil, nil)
	endedDesc = prometheus.NewDesc("firebreak_region_machines_ended_at_once",
		"Machines of this worker that one call ended, while most of them are gone: firebreak status says which call, and what brings them back. 0 after an hour, or once that is confirmed.", nil, nil)
	changesDesc = prometheus.NewDesc("firebreak_region_changes_total",
		"Changesets of the region that this node has shown since its start: its updates.", nil, nil)
)

// Describe implements [prometheus.Collector].
func (g gauges) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{alarmsDesc, machinesDesc, contestedDesc, sizeDesc, freeDesc, endedDesc, changesDesc} {
		ch <- d
	}
}

// Collect implements [prometheus.Collector].
func (g gauges) Collect(ch chan<- prometheus.Metric) {
	gauge := func(d *prometheus.Desc, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	if stats := g.n.db.Stats(); stats.Err == nil {
		gauge(alarmsDesc, float64(len(trouble.AlarmsOf(g.n.facts.Facts(g.n.alarms(stats))))))
	}
	states := g.n.hub.States()
	for s := claim.Starting; s <= claim.Ended; s++ {
		gauge(machinesDesc, float64(states[s]), s.String())
	}
	gauge(contestedDesc, float64(g.n.hub.Contested()))
	gauge(sizeDesc, float64(g.n.db.FileBytes()))
	gauge(freeDesc, float64(g.n.facts.Disk().GetFreeBytes()))
	gauge(endedDesc, float64(g.n.massEnds.current().Ended))
	ch <- prometheus.MustNewConstMetric(changesDesc, prometheus.CounterValue, float64(g.n.changes.Load()))
}
