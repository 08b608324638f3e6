package facts

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// gauges is a metrics collector that computes its values when it is scraped.
type gauges struct{ m *Monitor }

var (
	freeDesc = prometheus.NewDesc("firebreak_disk_free_bytes",
		"Free space on the disk of the data directory; absent if the file system does not report it.", nil, nil)
	neededDesc = prometheus.NewDesc("firebreak_disk_needed_bytes",
		"Free space that the process needs: the size of its databases, and at least 16 MB.", nil, nil)
	writableDesc = prometheus.NewDesc("firebreak_disk_writable",
		"0 if the last test write or the last database write failed, otherwise 1. The test writes 4 KiB with fsync to the data directory every 10 s, or every 2 s while the disk has a problem.", nil, nil)
	fsyncDesc = prometheus.NewDesc("firebreak_disk_fsync_seconds",
		"Duration of the last test write or of a database's last fsync, whichever is longer. A write or fsync that is still running counts with its time so far.", nil, nil)
	crashesDesc = prometheus.NewDesc("firebreak_recent_crashes",
		"Times that this process restarted after a crash or kill in the last ten minutes. The files .running and .crashes in the data directory record them.", nil, nil)
)

// Describe implements [prometheus.Collector].
func (gauges) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{freeDesc, neededDesc, writableDesc, fsyncDesc, crashesDesc} {
		ch <- d
	}
}

// Collect implements [prometheus.Collector].
func (g gauges) Collect(ch chan<- prometheus.Metric) {
	disk := g.m.Disk()
	if disk == nil {
		return
	}
	gauge := func(d *prometheus.Desc, v float64) { ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v) }
	if disk.FreeBytes != nil {
		gauge(freeDesc, float64(disk.GetFreeBytes()))
	}
	writable := 0.0
	if disk.GetWriteError() == "" {
		writable = 1
	}
	gauge(neededDesc, float64(disk.GetNeededBytes()))
	gauge(writableDesc, writable)
	gauge(fsyncDesc, float64(disk.GetFsyncMs())/1000)
	gauge(crashesDesc, float64(g.m.crashes.recent(time.Now())))
}
