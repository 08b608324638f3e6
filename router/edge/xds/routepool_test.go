package xds_test

import (
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
	"github.com/firebreak-dev/firebreak/router/edge/internal/envoyroute"
	"github.com/firebreak-dev/firebreak/router/edge/xds"
)

const (
	ofAll     = "web/http/http"
	ofA       = "web+a.test/http/http"
	ofB       = "web+b.test/http/http"
	ofStaging = "web+staging.test/http/http"
	vacant    = "firebreak.vacant" // no such cluster exists, so Envoy answers 503
)

func naming(region, address string, hosts ...string) routertest.Machine {
	return healthy(region, address, address, func(m *regionv1.Machine) { m.Metadata, _ = trait.Set("", trait.Traits{Routes: hosts}) })
}

func starting(m routertest.Machine) routertest.Machine {
	m.State = regionv1.MachineState_MACHINE_STATE_STARTING
	m.Routable = false
	return m
}

// envoy plays a proxy in iad that accepts everything.
type envoy struct {
	*client
	routes   string
	machines map[string]string // by cluster
	check    func()            // is called after each response
}

func startEnvoy(t *testing.T, r *routertest.Router) *envoy {
	f := &fixture{t: t}
	f.catalog, _ = r.Catalog(catalog.Config{Home: "iad", AllApps: true, Routes: true})
	c := serve(f, xds.Config{Proxy: backend.Proxy{Kind: "envoy"}}).connect("envoy")
	c.ask(clusters)
	c.ask(endpoints, ofA, ofB, ofStaging, ofA+",foreign", ofStaging+",foreign")
	c.ask(routes, envoyroute.PublicInner)
	return &envoy{client: c, machines: map[string]string{}, check: func() {}}
}

// awaitRoutes reads responses until the hosts have these clusters.
func (e *envoy) awaitRoutes(want ...string) {
	e.t.Helper()
	for e.routes != strings.Join(want, " ")+" *=404" {
		url, got := e.next()
		switch url {
		case routes:
			e.routes = got
		case endpoints:
			for one := range strings.SplitSeq(got, "; ") {
				cluster, list, _ := strings.Cut(one, ":")
				e.machines[cluster] = list
			}
		}
		e.check()
		e.ask(url, e.names[url]...)
	}
}

// leadsTo reports whether a request for a host can reach an address.
func (e *envoy) leadsTo(host, address string) bool {
	_, rest, _ := strings.Cut(e.routes, host+"=")
	cluster, _, _ := strings.Cut(rest, " ")
	return strings.Contains(e.machines[cluster], address+":")
}

func TestNoClusterOfProductionEverHasAStagingMachine(t *testing.T) {
	for region, suffix := range map[string]string{"iad": "", "ams": ",foreign"} {
		t.Run(region, func(t *testing.T) {
			production := func() routertest.Machine { return naming(region, "10.0.0.1", "a.test") }
			staging := func() routertest.Machine { return naming(region, "10.0.0.2", "staging.test") }
			r := routertest.Start(t)
			r.Set("web", starting(production()), starting(staging()))
			e := startEnvoy(t, r)
			e.check = func() {
				if e.leadsTo("a.test", "10.0.0.2") || e.leadsTo("staging.test", "10.0.0.1") || e.leadsTo("a.test", "10.0.0.3") {
					t.Fatalf("the routes are %s, and the clusters have %q", e.routes, e.machines)
				}
			}
			e.awaitRoutes("a.test="+ofA+suffix, "staging.test="+ofStaging+suffix)
			r.Set("web", production(), staging(), naming(region, "10.0.0.3"))
			r.Set("web", staging(), naming(region, "10.0.0.3"))
			e.awaitRoutes("a.test="+vacant, "staging.test="+ofStaging+suffix)
			r.Set("web", production(), staging(), naming(region, "10.0.0.3"))
			e.awaitRoutes("a.test="+ofA+suffix, "staging.test="+ofStaging+suffix)
		})
	}
}

func TestAHostKeepsItsMachineWhileOtherLabelsChange(t *testing.T) {
	r := routertest.Start(t)
	staging := naming("iad", "10.0.0.2", "staging.test")
	r.Set("web", naming("iad", "10.0.0.1", "a.test", "b.test"))
	e := startEnvoy(t, r)
	e.awaitRoutes("a.test="+ofA, "b.test="+ofB)
	e.check = func() {
		if !e.leadsTo("b.test", "10.0.0.1") || e.leadsTo("b.test", "10.0.0.2") {
			t.Fatalf("the routes are %s, and the clusters have %q", e.routes, e.machines)
		}
	}
	r.Set("web", naming("iad", "10.0.0.1", "a.test", "b.test"), staging)
	e.awaitRoutes("a.test="+ofA, "b.test="+ofB, "staging.test="+ofStaging)
	r.Set("web", naming("iad", "10.0.0.1", "b.test"), staging)
	e.awaitRoutes("a.test="+vacant, "b.test="+ofB, "staging.test="+ofStaging)
}
