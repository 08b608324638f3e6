package router

import (
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
	"github.com/firebreak-dev/firebreak/internal/host/printable"
	"github.com/firebreak-dev/firebreak/router/overview"
)

// gauges are the metrics that are computed when Prometheus reads them. They match firebreak
// status.
type gauges struct {
	s    *service
	last func() *overview.Snapshot // returns nil before the first snapshot
}

var (
	directoryAgeDesc = prometheus.NewDesc("firebreak_router_directory_age_seconds",
		"Age of this router's copy of the directory; -1 if there is none. Over 15 s answers are partial: see that a global node runs.", nil, nil)
	coveredDesc = prometheus.NewDesc("firebreak_router_region_covered",
		"1 if answers cover a region; 0 means that they lack its machines or may be old: firebreak status says why.", []string{"region"}, nil)
	contestedDesc = prometheus.NewDesc("firebreak_router_contested_machines",
		"Machines that run in several regions under one id, of the apps that this router's clients watch: firebreak status names them and their places, and what keeps one.", nil, nil)
	alarmsDesc = prometheus.NewDesc("firebreak_router_alarms",
		"Troubles of this router itself that need a person: firebreak status names them, each with what ends it.", nil, nil)
	troublesDesc = prometheus.NewDesc("firebreak_router_troubles",
		"What needs a person in the whole fleet, as firebreak status lists it, by kind and region; region is empty for global nodes and routers.", []string{"kind", "region"}, nil)
	sinceDesc = prometheus.NewDesc("firebreak_router_trouble_since_seconds",
		"When each trouble began, as Unix time. follows is empty for a root trouble, and else the kind of its root. At most 200 series: roots first.",
		[]string{"kind", "cause", "severity", "region", "place", "title", "follows"}, nil)
	canariesDesc = prometheus.NewDesc("firebreak_router_canaries",
		"Proxies that are ready to be this router's canary; those that share a certificate count as one.", nil, nil)
	holdsDesc = prometheus.NewDesc("firebreak_router_canary_holds",
		"Apps whose changes in one region have waited for a canary for over 15 s: firebreak status names each.", nil, nil)
	regionAgeDesc = prometheus.NewDesc("firebreak_router_region_age_seconds",
		"Age of what this router knows of a region; -1 if it knows nothing.", []string{"region"}, nil)
)

// Describe implements [prometheus.Collector].
func (g gauges) Describe(ch chan<- *prometheus.Desc) {
	ch <- directoryAgeDesc
	ch <- coveredDesc
	ch <- regionAgeDesc
	ch <- contestedDesc
	ch <- alarmsDesc
	ch <- troublesDesc
	ch <- sinceDesc
	ch <- canariesDesc
	ch <- holdsDesc
}

// Collect implements [prometheus.Collector].
func (g gauges) Collect(ch chan<- prometheus.Metric) {
	gauge := func(d *prometheus.Desc, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	_, age := g.s.directory.age()
	gauge(directoryAgeDesc, seconds(age))
	gauge(contestedDesc, float64(len(g.s.contests.list(g.s.regions))))
	ready, holds := g.s.canaryCounts()
	gauge(canariesDesc, float64(ready))
	gauge(holdsDesc, float64(holds))
	gauge(alarmsDesc, float64(len(g.s.status().GetAlarms())))
	if p := g.last(); p != nil {
		for key, n := range troublesBy(p.Fleet.Alarms) {
			gauge(troublesDesc, float64(n), key[0], key[1])
		}
		for labels, since := range troubleSeries(p.Fleet.Alarms) {
			gauge(sinceDesc, float64(since)/1000, labels[:]...)
		}
	}
	for _, name := range g.s.directory.names() {
		st, ok := g.s.directory.appStatus(name, "")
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
		gauge(coveredDesc, covered, string(name))
		gauge(regionAgeDesc, seconds(age), string(name))
	}
}

// troublesBy counts the troubles by kind and region.
func troublesBy(all []trouble.Trouble) map[[2]string]int {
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

// maxTroubleSeries limits the series of sinceDesc.
const maxTroubleSeries = 200

// troubleSeries returns the begin of each trouble in Unix milliseconds, by the labels of sinceDesc.
func troubleSeries(roots []trouble.Trouble) map[[7]string]int64 {
	out := map[[7]string]int64{}
	add := func(t trouble.Trouble, follows trouble.Kind) {
		labels := [7]string{string(t.Kind), string(t.Cause), string(t.Severity), t.Region, t.Where[0], t.Title, string(follows)}
		for i := range labels {
			labels[i] = printable.Clip(labels[i], maxNameBytes)
		}
		if _, had := out[labels]; !had && len(out) < maxTroubleSeries {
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
