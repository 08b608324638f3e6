package edge

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
	"github.com/firebreak-dev/firebreak/router/edge/internal/certdir"
	"github.com/firebreak-dev/firebreak/router/edge/internal/certwatch"
)

func (e *Edge) newCertificateWatcher() *certwatch.Watcher {
	return certwatch.New(certwatch.Config{
		Proxy: e.cfg.Proxy, Home: e.cfg.Home,
		Routes: func() *route.Table { return backend.Routes(e.catalog) },
		Certificates: func() *certdir.Set {
			set, _ := e.templates.UserFiles()
			return set
		},
		NotIssued: func() []string { return e.templates.NotIssued() },
	})
}

var httpsDesc = prometheus.NewDesc("firebreak_edge_https_problems",
	"Host names without a usable certificate, and certificates that expire soon or lack their chain, by the cause of their warning.", []string{"cause"}, nil)

func collectHTTPS(ch chan<- prometheus.Metric, r *certwatch.Result) {
	for _, cause := range certwatch.Causes {
		ch <- prometheus.MustNewConstMetric(httpsDesc, prometheus.GaugeValue, float64(r.Counts[cause]), string(cause))
	}
}
