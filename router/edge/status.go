package edge

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
	"github.com/firebreak-dev/firebreak/router/edge/internal/certwatch"
	"github.com/firebreak-dev/firebreak/router/edge/nameserver"
	"github.com/firebreak-dev/firebreak/router/edge/progress"
	"github.com/firebreak-dev/firebreak/router/internal/scope"
)

// Ready returns why the edge cannot serve its proxy yet, or nil. An edge that has lost its
// routers stays ready: it serves what it knows.
func (e *Edge) Ready() error {
	err := errors.Join(backend.Ready(e.catalog, false, e.awaitedApps()...), e.templates.Ready())
	if err == nil && len(e.awaitedApps())+len(e.cfg.Templates) == 0 && len(e.catalog.Apps()) == 0 && !e.catalog.Direct() {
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

// serves is what /readyz answers. A balancer must avoid a proxy that hangs. A slow reload does not count:
// the proxy serves meanwhile, and all edges would drop out together.
func (e *Edge) serves() error { return errors.Join(e.Ready(), e.pools.Hung()) }

// alive returns once the proxy has taken or refused all that the catalog shows. DNS has
// nothing to wait for: it answers from the catalog, or from a recent snapshot of it.
func (e *Edge) alive(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx) // side by side, so that the waits do not add up
	g.Go(func() error { return e.templates.Alive(ctx) })
	if e.xds != nil {
		g.Go(func() error { return e.xds.Alive(ctx) })
	}
	return g.Wait()
}

// check is the edge's check as a canary. It reports the apps on trial about which it proves nothing.
func (e *Edge) check(ctx context.Context) error {
	result, err := e.checkApps(ctx, catalog.AppsOnTrial(ctx))
	scope.Report(ctx, result)
	return err
}

// checkApps is alive, and also makes the clients of WatchPools test themselves. An app is tested if any
// output that checks has loaded it.
func (e *Edge) checkApps(ctx context.Context, onTrial []string) (result scope.Result, err error) {
	awaited := e.stillToLoad(onTrial)
	all := progress.Due(context.Background(), e.catalog)
	var inPools map[string]bool
	g, sideBySide := errgroup.WithContext(ctx)
	g.Go(func() error { return e.alive(sideBySide) })
	g.Go(func() (err error) {
		inPools, err = e.pools.Alive(sideBySide, onTrial)
		return err
	})
	err = g.Wait()
	lacks := func(app string) bool {
		inXDS := e.xds != nil && e.xds.Tested(app)
		return !inXDS && !inPools[app] && !e.templates.Tested(app)
	}
	if err == nil && slices.ContainsFunc(onTrial, lacks) {
		err = e.alive(scope.UpTo(ctx, uint64(all))) // a change after the rows may have completed their app
	}
	if crash := e.pools.TakeCrash(); crash != nil {
		return scope.Result{Died: true}, crash
	}
	if err != nil {
		return result, err
	}
	for _, app := range onTrial {
		result.Refused = append(result.Refused, e.templates.Refused(app)...)
		switch {
		case !lacks(app):
		case awaited[app]:
			result.Refused = append(result.Refused, scope.Topic{App: app})
		default:
			result.Untested = append(result.Untested, app)
		}
	}
	return result, nil
}

// stillToLoad returns the apps that the proxy may lack only because the edge waits for its first answers. Their
// rows stay on trial. Without a home, an edge may become ready only after a trial, so that does not count.
func (e *Edge) stillToLoad(apps []string) map[string]bool {
	starts := e.cfg.Home != "" && e.Ready() != nil
	awaited := map[string]bool{}
	for _, app := range apps {
		view, _ := e.catalog.Lookup(app)
		awaited[app] = starts || !view.Whole
	}
	return awaited
}

// loaded returns nil if the proxy has an app as the catalog shows it.
func (e *Edge) loaded(ctx context.Context, app string) error {
	for _, server := range []*nameserver.Server{e.dns, e.resolver} {
		if server != nil {
			server.Refresh(app)
		}
	}
	if err := cmp.Or(e.templates.Loaded(app), e.holdAtHome(app)); err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return e.poolsLoaded(ctx) })
	g.Go(func() error { return e.xdsLoaded(ctx) })
	return g.Wait()
}

func (e *Edge) xdsLoaded(ctx context.Context) error {
	if e.xds == nil {
		return nil
	}
	if e.cfg.Proxy.Kind == "envoy" && !e.xds.HasClients() {
		return errors.New("its Envoy is not connected, and may serve old machines")
	}
	return e.xds.Loaded(ctx)
}

// alarms returns what needs a person.
func (e *Edge) alarms() (out alarm.Findings) {
	out = append(e.absence.alarms(), e.templates.Alarms()...)
	if e.xds != nil {
		out = append(out, e.xds.Alarms()...)
	}
	if err := e.routerErr(); err != nil {
		out.Raise(alarm.EdgeHasNoRouter, alarm.Args{"detail": err.Error()})
	}
	return append(out, e.routeAlarms()...)
}

// routerErr returns why no router answers, or nil. The first attempt to connect has some time to end.
func (e *Edge) routerErr() error {
	err := e.catalog.Err()
	if errors.Is(err, catalog.ErrConnecting) && time.Since(e.opened) < patience.Alarm {
		return nil
	}
	return err
}

// allAlarms adds the alarms about the disk, the crashes and the certificate.
func (e *Edge) allAlarms() alarm.Findings { return alarm.FindingsOf(e.facts.Facts(e.alarms())) }

// remarks returns the lines that /readyz adds to "ready".
func (e *Edge) remarks() (lines []string) {
	if e.catalog.Direct() && e.routerErr() != nil {
		lines = append(lines, "No router answers, so only the machines of the home region "+e.cfg.Home+" are current.")
	}
	if e.catalog.HomeUnreachable() {
		lines = append(lines, "No node of the home region "+e.cfg.Home+" answers, so changes arrive only through a router. "+
			"Check that this host reaches their gRPC port (TCP 7401 by default).")
	} else if e.catalog.HomeUnready() {
		lines = append(lines, "No ready node of the home region "+e.cfg.Home+" answers, so the edge takes its machines from a router, if it has one. "+
			"If the region has a ready node, check that this host reaches its gRPC port (TCP 7401 by default).")
	}
	if age := e.lag.age(); age >= patience.Alarm {
		lines = append(lines, "The proxy has taken no change for "+age.Round(time.Second).String()+", so it may use outdated machines.")
	}
	return append(lines, e.allAlarms().Texts()...)
}

// registerGauges registers the metrics that are computed when Prometheus reads them.
func (e *Edge) registerGauges() {
	f := promauto.With(e.cfg.Registry)
	count := func(name, help string, labels prometheus.Labels, value func() int) {
		f.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help, ConstLabels: labels}, func() float64 { return float64(value()) })
	}
	count("firebreak_edge_alarms", "Active alarms of this edge. /readyz lists them, and so does 'firebreak status' while a router answers.",
		nil, func() int { return len(e.allAlarms()) })
	count("firebreak_edge_routes", "Routes of this edge, vacant ones included.",
		nil, func() int { return len(backend.Routes(e.catalog).All()) })
	count("firebreak_edge_vacant_routes", "Routes that no machine claims. They answer 503.", nil, e.vacantRoutes)
	count("firebreak_edge_refused_claims", "Claims on routes that this edge refuses, at most 1,000. 'firebreak route list' says why.",
		nil, func() int { return len(backend.Routes(e.catalog).Refusals()) })
	for _, cause := range certwatch.Causes {
		count("firebreak_edge_https_problems",
			"Host names without a usable certificate, and certificates that expire soon or lack their chain, by the cause of their warning.",
			prometheus.Labels{"cause": string(cause)}, func() int { return e.https.Result().Counts[cause] })
	}
	f.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "firebreak_edge_router_silent_seconds", Help: "Time since this edge was last connected to a router; 0 while it is connected.",
	}, func() float64 { return e.catalogAge().Seconds() })
}
