package catalog

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	installs    prometheus.Counter
	messages    prometheus.Counter
	failovers   prometheus.Counter
	apps        prometheus.Gauge
	spilling    prometheus.Gauge
	direct      prometheus.Gauge
	saves       *prometheus.CounterVec
	checks      *prometheus.CounterVec
	probes      *prometheus.CounterVec
	demoted     prometheus.Gauge
	closedPaths prometheus.Gauge
}

func newMetrics(reg prometheus.Registerer) *metrics {
	f := promauto.With(reg)
	counter := func(name, help string) prometheus.Counter {
		return f.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	m := &metrics{
		installs:  counter("firebreak_catalog_installs_total", "Times that updates from a router changed the results of lookups."),
		messages:  counter("firebreak_catalog_messages_total", "Messages received from routers."),
		failovers: counter("firebreak_catalog_failovers_total", "Times that the connection to a router was lost."),
		apps:      f.NewGauge(prometheus.GaugeOpts{Name: "firebreak_catalog_apps", Help: "Apps known to this proxy."}),
		spilling: f.NewGauge(prometheus.GaugeOpts{
			Name: "firebreak_catalog_spilling_apps", Help: "Apps of this proxy's home region that send traffic to other regions.",
		}),
		direct: f.NewGauge(prometheus.GaugeOpts{
			Name: "firebreak_catalog_direct", Help: "1 while this proxy hears only a node of its home region, because no router answers.",
		}),
		saves: f.NewCounterVec(prometheus.CounterOpts{
			Name: "firebreak_catalog_last_good_saves_total", Help: "Writes of the last-good file (routes saved for restarts), by result.",
		}, []string{"result"}),
		checks: f.NewCounterVec(prometheus.CounterOpts{
			Name: "firebreak_catalog_checks_total", Help: "Self-checks that this proxy ran, as after each new row that it tries, by result.",
		}, []string{"result"}),
		probes: f.NewCounterVec(prometheus.CounterOpts{
			Name: "firebreak_catalog_probes_total", Help: "Connections with which this proxy's host tried a port, by result.",
		}, []string{"result"}),
		demoted: f.NewGauge(prometheus.GaugeOpts{
			Name: "firebreak_catalog_unreachable_machines", Help: "Unconfirmed machines that count as failing or gone, because this proxy's host could not connect to them.",
		}),
		closedPaths: f.NewGauge(prometheus.GaugeOpts{
			Name: "firebreak_catalog_closed_paths", Help: "Regions in which this proxy's host has not connected to a healthy machine's routed port for 30 s.",
		}),
	}
	for _, result := range outcomeNames {
		m.probes.WithLabelValues(result)
	}
	return m
}
