package ownstatus

import (
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
)

// gauges are the metrics that are computed when Prometheus reads them. They match firebreak
// status.
type gauges struct{ *Describer }

var (
	directoryAgeDesc = prometheus.NewDesc("firebreak_router_directory_age_seconds",
		"Age of this router's copy of the directory; -1 if it has none. Above 15 s, answers are partial: check that a global node is running.", nil, nil)
	coveredDesc = prometheus.NewDesc("firebreak_router_region_covered",
		"1 if the router has current data from the region; 0 if its machines are missing from answers or may be outdated. 'firebreak status' gives the reason.", []string{"region"}, nil)
	drainingDesc = prometheus.NewDesc("firebreak_router_region_draining",
		"1 while the region is drained; otherwise absent.", []string{"region"}, nil)
	contestedDesc = prometheus.NewDesc("firebreak_router_contested_machines",
		"Machines of watched apps that run in several regions under one id. 'firebreak status' lists them, where they run, and how to keep one.", nil, nil)
	alarmsDesc = prometheus.NewDesc("firebreak_router_alarms",
		"Active alarms of this router itself. 'firebreak status' lists them and how to fix them.", nil, nil)
	fleetAlarmsDesc = prometheus.NewDesc("firebreak_router_troubles",
		"Active alarms of the whole fleet, as in 'firebreak status', by kind and region. The region is empty for global nodes and routers.", []string{"kind", "region"}, nil)
	sinceDesc = prometheus.NewDesc("firebreak_router_trouble_since_seconds",
		"Start of each alarm and of each of its effects, in Unix time. The label 'place' names one of the affected regions or processes. The label 'follows' is the kind of an effect's root cause; it is empty for a root cause. At most 200 series, root causes first.",
		[]string{"kind", "cause", "severity", "region", "place", "title", "follows"}, nil)
	warningsDesc = prometheus.NewDesc("firebreak_router_warnings",
		"Warnings at the top of 'firebreak status', by kind and region. The region is empty for an edge's own warnings.", []string{"kind", "region"}, nil)
	canariesDesc = prometheus.NewDesc("firebreak_router_canaries",
		"Proxies at this router that can try new rows now (canaries). Proxies that share a certificate count as one.", nil, nil)
	holdsDesc = prometheus.NewDesc("firebreak_router_canary_holds",
		"Apps with a change in one region that no proxy (canary) has survived, or that a proxy has withheld, for over 15 s. 'firebreak status' lists them.", nil, nil)
	regionAgeDesc = prometheus.NewDesc("firebreak_router_region_age_seconds",
		"Age of this router's data about a region; -1 if it has none.", []string{"region"}, nil)
)

// Describe implements [prometheus.Collector].
func (g gauges) Describe(ch chan<- *prometheus.Desc) {
	ch <- directoryAgeDesc
	ch <- coveredDesc
	ch <- drainingDesc
	ch <- regionAgeDesc
	ch <- contestedDesc
	ch <- alarmsDesc
	ch <- fleetAlarmsDesc
	ch <- sinceDesc
	ch <- warningsDesc
	ch <- canariesDesc
	ch <- holdsDesc
}

// Collect implements [prometheus.Collector].
func (g gauges) Collect(ch chan<- prometheus.Metric) {
	gauge := func(d *prometheus.Desc, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	_, age := g.cfg.Directory.Age()
	gauge(directoryAgeDesc, seconds(age))
	gauge(contestedDesc, float64(g.cfg.Contested()))
	ready, holds := g.cfg.CanaryCounts()
	gauge(canariesDesc, float64(ready))
	gauge(holdsDesc, float64(holds))
	gauge(alarmsDesc, float64(len(g.Status().GetAlarms())))
	if p := g.cfg.LastSnapshot(); p != nil {
		for key, n := range alarmsBy(p.Fleet.Alarms) {
			gauge(fleetAlarmsDesc, float64(n), key[0], key[1])
		}
		for key, n := range alarmsBy(p.Fleet.Warnings) {
			gauge(warningsDesc, float64(n), key[0], key[1])
		}
		for labels, since := range alarmSeries(p.Fleet.Alarms) {
			gauge(sinceDesc, float64(since)/1000, labels[:]...)
		}
	}
	for _, name := range g.cfg.Directory.Names() {
		st, ok := g.cfg.Directory.AppStatus(name, "")
		if !ok {
			continue
		}
		covered, age := 0.0, st.Part.Age
		if st.Part.State.Covered() {
			covered = 1
		}
		if !st.Part.AsOf.IsZero() {
			age = max(0, time.Since(st.Part.AsOf))
		}
		if st.Draining {
			gauge(drainingDesc, 1, string(name))
		}
		gauge(coveredDesc, covered, string(name))
		gauge(regionAgeDesc, seconds(age), string(name))
	}
}

// alarmsBy counts the alarms by kind and region.
func alarmsBy(all []alarm.Alarm) map[[2]string]int {
	out := map[[2]string]int{}
	for _, t := range all {
		regions := map[string]bool{}
		for _, where := range t.Where {
			region, of := strings.CutPrefix(where, "region ")
			if !of {
				region, _, of = strings.Cut(where, "/")
			}
			if !of {
				region = ""
			}
			regions[region] = true
		}
		for region := range regions {
			out[[2]string{string(t.Kind), region}]++
		}
	}
	return out
}

// Limits of the series of sinceDesc.
const (
	maxAlarmSeries = 200
	maxLabelBytes  = 256
)

// alarmSeries returns the begin of each alarm in Unix milliseconds, by the labels of sinceDesc.
func alarmSeries(roots []alarm.Alarm) map[[7]string]int64 {
	out := map[[7]string]int64{}
	add := func(t alarm.Alarm, follows alarm.Kind) {
		labels := [7]string{string(t.Kind), string(t.Cause), string(t.Severity), t.Region, t.Where[0], t.Title, string(follows)}
		for i := range labels {
			labels[i] = printable.Clip(labels[i], maxLabelBytes)
		}
		if _, had := out[labels]; !had && len(out) < maxAlarmSeries {
			out[labels] = t.SinceMS
		}
	}
	for _, t := range roots {
		add(t, "")
	}
	for _, t := range roots {
		for _, effect := range t.Effects {
			add(effect, t.Kind)
		}
	}
	return out
}

// seconds converts d; a negative d, which means never, becomes -1.
func seconds(d time.Duration) float64 {
	if d < 0 {
		return -1
	}
	return d.Seconds()
}
