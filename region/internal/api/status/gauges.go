package status

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
)

var (
	alarmsDesc = prometheus.NewDesc("firebreak_region_alarms",
		"Active alarms of this region node. 'firebreak status' lists them and how to fix them.", nil, nil)
	machinesDesc = prometheus.NewDesc("firebreak_region_machines",
		"Machines of the region that this node knows, by state.", []string{"state"}, nil)
	contestedDesc = prometheus.NewDesc("firebreak_region_contested_machines",
		"Machines that run on several workers under one id. "+
			"'firebreak status' lists them, their workers, and the command that keeps one.", nil, nil)
	sizeDesc = prometheus.NewDesc("firebreak_region_database_bytes",
		"Size of the database and its write-ahead log. Keep at least this much disk space free.", nil, nil)
	freeDesc = prometheus.NewDesc("firebreak_region_disk_free_bytes",
		"Free space on the disk of the database; 0 if unknown.", nil, nil)
	endedDesc = prometheus.NewDesc("firebreak_region_machines_ended_at_once",
		"Machines of this worker that a single call withdrew; 0 once most are published again. "+
			"'firebreak status' shows the call and how to undo it. "+
			"Also 0 after an hour, or once the withdrawal is confirmed.", nil, nil)
	changesDesc = prometheus.NewDesc("firebreak_region_changes_total",
		"Transactions (changesets) from the whole region that have become visible on this node since it started.", nil, nil)
)

// Describe implements [prometheus.Collector].
func (s *Service) Describe(ch chan<- *prometheus.Desc) {
	all := []*prometheus.Desc{alarmsDesc, machinesDesc, contestedDesc, sizeDesc, freeDesc, endedDesc, changesDesc}
	for _, d := range all {
		ch <- d
	}
}

// Collect implements [prometheus.Collector].
func (s *Service) Collect(ch chan<- prometheus.Metric) {
	gauge := func(d *prometheus.Desc, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	if stats := s.cfg.DB.Stats(); stats.Err == nil {
		gauge(alarmsDesc, float64(len(alarm.FindingsOf(s.cfg.Facts.Facts(s.cfg.Alarms(stats))))))
	}
	states := s.cfg.Index.States()
	for state := claim.Starting; state <= claim.Ended; state++ {
		gauge(machinesDesc, float64(states[state]), state.String())
	}
	gauge(contestedDesc, float64(s.cfg.Index.Contested()))
	gauge(sizeDesc, float64(s.cfg.DB.FileBytes()))
	gauge(freeDesc, float64(s.cfg.Facts.Disk().GetFreeBytes()))
	gauge(endedDesc, float64(s.cfg.BulkRemoved()))
	ch <- prometheus.MustNewConstMetric(changesDesc, prometheus.CounterValue, float64(s.changes.Load()))
}
