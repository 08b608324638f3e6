//go:build integration

package hosts

import (
	"slices"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/testkit/external/hosttest"
)

// routeProxies has the proxy that serves routes in the first, second and third region.
var routeProxies = []string{"caddy", "nginx", "haproxy"}

// bootWithSecond is bootWorld with a host for a second global node and router.
func bootWithSecond(t *testing.T, regions ...fleet.Region) *world {
	w := bootWorld(t, regions...)
	w.second = hosttest.New(t, "global-2")
	w.boot(w.second)
	return w
}

// setUpWithRoutes sets up a fleet in which each worker runs shop and its region's local app. Each edge
// has the example for nginx on port 8080, and routes on port 80. It returns the traffic for all proxies.
func (w *world) setUpWithRoutes(every time.Duration) (traffic []judge.Route) {
	w.public = true
	w.setUp()
	for i, r := range w.regions {
		r.kind = routeProxies[i]
		run(w.t, r.edge, "rm /etc/nginx/sites-enabled/default; systemctl restart nginx; systemctl enable --now "+r.kind)
		w.paste(r.edge, "firebreak join --acme off --proxy "+r.kind)
		for _, h := range r.workers {
			w.composeUp(h, v1)
			w.dockerRunForGood(h, localApp(r.name))
		}
		traffic = slices.Concat(traffic,
			w.routesThrough(r, r.edge.Name+"/example", r.proxy(), every),
			w.routesThrough(r, r.edge.Name+"/"+r.kind, r.edge.IP+":80", every))
	}
	return traffic
}

// routesThrough returns the traffic of one proxy of a region: for shop, and for the next region's local app.
func (w *world) routesThrough(r *region, proxy, address string, every time.Duration) (routes []judge.Route) {
	next := w.regions[(slices.Index(w.regions, r)+1)%len(w.regions)]
	for _, app := range append([]fleet.App{localApp(next.name)}, shopApps...) {
		routes = append(routes, judge.Route{Proxy: proxy, Region: r.name, App: app, Send: judge.HTTP(address, judge.Mixed...), Every: every})
	}
	return routes
}

// awaitAtHome waits until each route is served by the right region, ten times in a row.
func (w *world) awaitAtHome(routes []judge.Route) {
	poll.Until(w.t, "all routes work", func() error {
		for _, route := range slices.Repeat(routes, 10) {
			if err := verdict(route.Try(w.t.Context()), false); err != nil {
				return err
			}
		}
		return nil
	})
}
