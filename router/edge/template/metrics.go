package template

import (
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	renders *prometheus.CounterVec
	failing *prometheus.GaugeVec
}

func newMetrics(reg prometheus.Registerer) *metrics {
	f := promauto.With(reg)
	return &metrics{
		renders: f.NewCounterVec(prometheus.CounterOpts{
			Name: "firebreak_edge_template_renders_total", Help: "Renderings of templates, by file and result: written, unchanged or failed.",
		}, []string{"file", "result"}),
		failing: f.NewGaugeVec(prometheus.GaugeOpts{
			Name: "firebreak_edge_template_failing", Help: "1 while a template's output file is not kept up to date. 'firebreak status' and the log give the reason.",
		}, []string{"file"}),
	}
}

// fileMetrics are the metrics of one file.
type fileMetrics struct {
	written, unchanged, failed prometheus.Counter
	failing                    prometheus.Gauge
}

func (m *metrics) of(file string) fileMetrics {
	file = strings.ToValidUTF8(file, "?")
	count := func(result string) prometheus.Counter { return m.renders.WithLabelValues(file, result) }
	return fileMetrics{count("written"), count("unchanged"), count("failed"), m.failing.WithLabelValues(file)}
}
