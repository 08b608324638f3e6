//go:build integration

package homefirst

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// lowLimit is a line of the table [proxy]. With it, a few routes are a flood in the short form.
const lowLimit = "max_foreign_routes = 20\n"

// newRoutedWorld returns a fleet in which each proxy of b serves routes, and has an edge of its own.
func newRoutedWorld(t *testing.T, long bool, kinds ...realproxy.Kind) *world {
	var w *world
	keys := ""
	if long {
		w = newSites(t, roundTrip, "a", "b")
	} else { // one bridge, so that a stall of this process delays no packet
		w = newSites(t, 0, "b")
		w.sites["a"] = w.sites["b"]
		keys = lowLimit
	}
	w.long = long
	w.routed = true
	w.addHost("b", "global-1").Init(t)
	w.a = w.addRegion("a", "east", 1)
	w.b = w.addRegion("b", localityOfB, 1)
	w.AwaitSeen(t, w.a[0].Host, w.b[0].Host)
	w.web = w.addMachines(w.b, "web", 2)
	w.api = w.addMachines(w.b, "api", 2)
	for _, kind := range kinds {
		e := w.addRoutingEdge("b", "edge-"+string(kind), kind, keys)
		w.routingEdges = append(w.routingEdges, e)
		w.fronts = append(w.fronts, e.fronts...)
	}
	w.awaitHome(w.fronts, "web")
	w.awaitHome(w.fronts, "api")
	return w
}

// addRoutingEdge writes what join --proxy would, which needs systemd. keys are further lines of [proxy].
func (w *world) addRoutingEdge(region, name string, kind realproxy.Kind, keys string) *edge {
	e := w.joinEdge(region, name, region)
	routes := config.Proxy{Kind: string(kind), HTTP: "127.0.0.1:8080", Health: healthAddress}
	table := fmt.Sprintf("\n[proxy]\nkind = %q\nhttp = %q\nhealth = %q\n%s", routes.Kind, routes.HTTP, routes.Health, keys)
	e.Write(w.t, "edge.toml", e.Read("edge.toml")+table)
	dir := e.proxyDir()
	harness.Check(w.t, os.MkdirAll(filepath.Join(dir, routes.Kind), 0o755))
	templates, stop, err := realproxy.StartRoutesBeside(w.t.Context(), dir, e.network, routes)
	harness.Check(w.t, err)
	w.t.Cleanup(stop)
	e.AddTemplates(w.t, templates...)
	w.t.Cleanup(e.KillAll) // before its proxy stops
	e.Start(w.t, "edge")
	e.fronts = []front{{name: routes.Kind, host: e.host, address: routes.HTTP, deployed: edgeApp}}
	return e
}

func (e *edge) proxyDir() string { return e.Dir + "-proxy" }

// routingEdge returns the edge of b that has a kind of proxy.
func (w *world) routingEdge(kind realproxy.Kind) *edge {
	return w.routingEdges[slices.IndexFunc(w.fronts, func(f front) bool { return f.name == string(kind) })]
}

// claim replaces the routes of a row.
func claim(row *regionv1.Machine, routes ...string) *regionv1.Machine {
	row.Metadata, _ = trait.Set("", trait.Traits{Routes: routes}) // only other metadata can be invalid
	return row
}

// addClaimant starts and publishes a machine with these routes.
func (w *world) addClaimant(h *host, app string, routes ...string) *machine {
	m := w.newMachine(h, app)
	w.publish(h, claim(m.row, routes...))
	return m
}

func (w *world) withdraw(m *machine) {
	harness.Check(w.t, m.host.withdraw(regionv1.EndWhy_END_WHY_WITHDRAWN, m.row))
}

// awaitURL waits until n answers in a row match at each proxy of b. The URL has no scheme.
func (w *world) awaitURL(url string, n int, match func(judge.Result) bool) {
	w.t.Helper()
	host, path, _ := strings.Cut(url, "/")
	w.each(w.fronts, time.Now(), func(f front) error {
		route := f.route(fleet.App(url)) // only for messages
		route.Send = judge.HTTP(f.address, judge.Request{Client: f.host.client, Host: host, Path: "/" + path})
		return probe(route, n, match)
	})
}

// hasStatus matches the answers that a proxy gives by itself.
func hasStatus(code int) func(judge.Result) bool {
	return func(r judge.Result) bool {
		return r.Failed() && r.Machine.App == "" && strings.Contains(r.Err.Error(), fmt.Sprint("status ", code))
	}
}
