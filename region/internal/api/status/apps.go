package status

import (
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/apphealth"
)

// maxAppSeries limits the apps that have series of their own in one scrape.
const maxAppSeries = 500

var (
	appMachinesDesc = prometheus.NewDesc("firebreak_region_app_machines",
		"Machines of an app, except those out of service. Only ready gateways report apps: at most 500, short and failing ones first.", []string{"app"}, nil)
	appHealthyDesc = prometheus.NewDesc("firebreak_region_app_healthy_machines",
		"Healthy machines of an app.", []string{"app"}, nil)
	shortAppsDesc = prometheus.NewDesc("firebreak_region_short_apps",
		"Apps with fewer than half of their machines healthy.", nil, nil)
	omittedAppsDesc = prometheus.NewDesc("firebreak_region_omitted_apps",
		"Apps beyond the limit of 500, by whether they are short.", []string{"short"}, nil)
)

// AppGauges is a [prometheus.Collector] of the healthy machines of each app.
type AppGauges struct {
	// Active reports whether this node is a ready gateway. Other nodes report nothing, so the
	// number of series does not grow with the region.
	Active func() bool
	Counts func() map[fleet.App]apphealth.Count
}

// Describe implements [prometheus.Collector].
func (AppGauges) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{appMachinesDesc, appHealthyDesc, shortAppsDesc, omittedAppsDesc} {
		ch <- d
	}
}

// Collect implements [prometheus.Collector].
func (g AppGauges) Collect(ch chan<- prometheus.Metric) {
	if !g.Active() {
		return
	}
	gauge := func(d *prometheus.Desc, v int, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(v), labels...)
	}
	counts := g.Counts()
	var short, degraded, others []fleet.App
	for app, count := range counts {
		switch {
		case app.Check() != nil: // a label must be UTF-8
		case count.IsShort():
			short = append(short, app)
		case count.IsDegraded():
			degraded = append(degraded, app)
		default:
			others = append(others, app)
		}
	}
	// An order by counts would swap apps between scrapes, and restart the wait of their alerts.
	slices.Sort(short)
	slices.Sort(degraded)
	slices.Sort(others)
	apps := slices.Concat(short, degraded, others)
	for _, app := range apps[:min(len(apps), maxAppSeries)] {
		gauge(appMachinesDesc, int(counts[app].All()), string(app))
		gauge(appHealthyDesc, int(counts[app].Healthy), string(app))
	}
	omittedShort := max(0, len(short)-maxAppSeries)
	gauge(shortAppsDesc, len(short))
	gauge(omittedAppsDesc, omittedShort, "true")
	gauge(omittedAppsDesc, max(0, len(apps)-maxAppSeries)-omittedShort, "false")
}
