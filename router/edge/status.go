package edge

import (
	"context"
	"errors"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
)

const reportEvery = 500 * time.Millisecond // between two looks at the alarms

// Ready returns why the edge cannot serve its proxy yet, or nil. An edge that has lost its
// routers stays ready: it serves what it knows.
func (e *Edge) Ready() error {
	err := errors.Join(backend.Ready(e.catalog, false, e.cfg.Apps...), e.templates.Ready())
	if err == nil && len(e.cfg.Apps)+len(e.cfg.Templates) == 0 && len(e.catalog.Apps()) == 0 {
		return e.catalog.Err()
	}
	if err == nil {
		return nil
	}
	for _, text := range e.templates.Alarms().Texts() {
		err = errors.Join(err, errors.New(text))
	}
	return err
}

// alive returns once the proxy has taken or refused all that the catalog shows. DNS has
// nothing to wait for: it answers from the catalog.
func (e *Edge) alive(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx) // side by side, so that the waits do not add up
	g.Go(func() error { return e.templates.Alive(ctx) })
	if e.xds != nil {
		g.Go(func() error { return e.xds.Alive(ctx) })
	}
	return g.Wait()
}

// alarms returns what needs a person.
func (e *Edge) alarms() (out trouble.Alarms) {
	out.Add(trouble.Certificate, e.cfg.Identity.Expiry())
	out.Add(trouble.BadCertificate, e.cfg.Identity.Unusable())
	out = append(out, e.templates.Alarms()...)
	if e.xds != nil {
		out = append(out, e.xds.Alarms()...)
	}
	if err := e.catalog.Err(); err != nil {
		out.Raise(trouble.EdgeHasNoRouter, trouble.Args{"detail": err.Error()})
	}
	return out
}

// report keeps the router informed of the alarms until ctx ends.
func (e *Edge) report(ctx context.Context) error {
	tick := time.NewTicker(reportEvery)
	defer tick.Stop()
	for {
		r := catalog.Report{Version: e.cfg.Version, NotReady: e.Ready() != nil, CertificateEnds: e.cfg.Identity.NotAfter()}
		for _, a := range e.alarms() {
			if a.Kind != trouble.NodeSilent { // it is over once a router gets the report
				r.Alarms = append(r.Alarms, catalog.Alarm{Kind: string(a.Kind), Text: a.Text})
			}
		}
		e.catalog.SetReport(r)
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
	}
}

// gauges are the metrics that are computed when Prometheus reads them.
type gauges struct{ e *Edge }

var (
	alarmsDesc = prometheus.NewDesc("firebreak_edge_alarms", "Troubles of this edge that need a person: /readyz names them, and so does firebreak status while a router answers.", nil, nil)
	ageDesc    = prometheus.NewDesc("firebreak_edge_router_silent_seconds", "Time since this edge last followed a router; 0 while it does.", nil, nil)
)

// Describe implements [prometheus.Collector].
func (gauges) Describe(ch chan<- *prometheus.Desc) {
	ch <- alarmsDesc
	ch <- ageDesc
}

// Collect implements [prometheus.Collector].
func (g gauges) Collect(ch chan<- prometheus.Metric) {
	noApp, _ := g.e.catalog.Lookup("") // its age is that of the catalog
	ch <- prometheus.MustNewConstMetric(alarmsDesc, prometheus.GaugeValue, float64(len(g.e.alarms())))
	ch <- prometheus.MustNewConstMetric(ageDesc, prometheus.GaugeValue, noApp.Age.Seconds())
}
