//go:build integration

package homefirst

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

// largeBody is more than a proxy keeps for a retry.
var largeBody = strings.Repeat("x", 2<<20)

// chunked sends a body without its length.
type chunked struct{ http.RoundTripper }

func (c chunked) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.ContentLength = -1
	return c.RoundTripper.RoundTrip(r)
}

// uploads takes turns between a GET, and a small, a large and a chunked POST.
func (f front) uploads(app fleet.App) *judge.Route {
	client := f.host.client
	route := f.route(app)
	route.Send = judge.HTTP(f.address,
		judge.Request{Client: client},
		judge.Request{Client: client, Body: "an order"},
		judge.Request{Client: client, Body: largeBody},
		judge.Request{Client: &http.Client{Transport: chunked{client.Transport}}, Body: "an order in chunks"},
	)
	return route
}

// steadyRoutes returns two requests a second for each proxy and app.
func steadyRoutes(fronts []front, apps ...fleet.App) (routes []judge.Route) {
	for _, f := range fronts {
		for _, app := range apps {
			route := f.route(app)
			route.Every = 500 * time.Millisecond
			routes = append(routes, *route)
		}
	}
	return routes
}

const healthAddress = "127.0.0.1:7780"

// withHealthURLs adds two requests a second for the health URL of each proxy.
func (p *probing) withHealthURLs(routes []judge.Route) []judge.Route {
	for _, f := range p.fronts {
		send := func(ctx context.Context, app fleet.App) (judge.Machine, error) {
			_, _, err := judge.Request{Client: f.host.client, Host: healthAddress}.Do(ctx, healthAddress, app)
			return judge.Machine{App: app}, err // the proxy itself answers
		}
		routes = append(routes, judge.Route{Proxy: "health URL of " + f.name, App: "health", Every: 500 * time.Millisecond, Send: send})
	}
	return routes
}

// startSteady sends requests until the result is called. That fails the test for a request that is not good.
func (p *probing) startSteady(routes []judge.Route, good func(judge.Result) bool) (finish func()) {
	tr := &traffic{}
	tr.stop = judge.Start(tr.Record, routes...)
	p.t.Cleanup(tr.stop)
	return func() {
		p.t.Helper()
		p.t.Log(p.finish(tr, good))
	}
}

// sendFor sends requests for some time, and fails the test for a request that is not good.
func (p *probing) sendFor(d time.Duration, routes []judge.Route, good func(judge.Result) bool) {
	p.t.Helper()
	tr := &traffic{stop: func() {}}
	ctx, cancel := context.WithTimeout(p.t.Context(), d)
	defer cancel()
	judge.Run(ctx, tr.Record, routes...)
	p.t.Log(p.finish(tr, good))
}

// awaitUploads waits until two rounds of uploads in a row match at each proxy.
func (p *probing) awaitUploads(match func(judge.Result) bool) {
	p.t.Helper()
	p.each(p.fronts, time.Now(), func(f front) error {
		route := f.uploads("web")
		send := route.Send
		route.Send = func(ctx context.Context, app fleet.App) (judge.Machine, error) {
			ctx, cancel := context.WithTimeout(ctx, 5*time.Second) // a proxy may retry its old machines for 20 s
			defer cancel()
			return send(ctx, app)
		}
		return probe(route, 8, match)
	})
}

// awaitWholeHome waits until b gets all requests, and each of its machines some.
func (p *probing) awaitWholeHome() {
	p.t.Helper()
	p.each(p.fronts, time.Now(), func(f front) error {
		var errs []error
		for _, w := range p.home() {
			for _, app := range w.apps {
				errs = append(errs, probe(f.route(app), 1, w.answered))
			}
		}
		return errors.Join(errs...)
	})
	p.awaitHome(p.fronts, "web")
}

func (w *worker) answered(r judge.Result) bool {
	return succeeded(r) && string(r.Machine.Worker) == w.Name
}

const findingsFile = "edge/catalog.findings"

// awaitFinding waits until each edge has saved a finding of its probes about a host.
func (p *probing) awaitFinding(h *host, finding string) {
	p.t.Helper()
	pattern := fmt.Sprintf(`"address":%q,"finding":%q`, h.IP, finding)
	for _, e := range p.edges {
		harness.AwaitText(p.t, pattern, func() string { return e.Read(findingsFile) })
	}
}
