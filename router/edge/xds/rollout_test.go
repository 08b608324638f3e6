package xds_test

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	"github.com/firebreak-dev/firebreak/internal/testkit/shortdir"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
	"github.com/firebreak-dev/firebreak/router/edge/internal/envoyroute"
	"github.com/firebreak-dev/firebreak/router/edge/xds"
)

const (
	routes  = "type.googleapis.com/envoy.config.route.v3.RouteConfiguration"
	bridges = "firebreak.private; firebreak.public; "
	trial   = "*=firebreak.trial"
	open    = "a.test=" + ofA + " b.test=" + ofB + " *=404"
	closed  = "a.test=503 b.test=" + ofB + " *=404"
)

func describeRoutes(m *routev3.RouteConfiguration) string {
	var out []string
	for _, host := range m.GetVirtualHosts() {
		for _, r := range host.GetRoutes() {
			out = append(out, host.GetDomains()[0]+"="+cmp.Or(r.GetRoute().GetCluster(), fmt.Sprint(r.GetDirectResponse().GetStatus())))
		}
	}
	return strings.Join(out, " ")
}

func routed(protocol string) routertest.Machine {
	return healthy("iad", "a", "10.0.0.1", func(m *regionv1.Machine) {
		m.Services[0].Protocol = protocol
		m.Metadata = `{"firebreak":{"routes":["a.test","b.test"]}}`
	})
}

// startRoutes serves the routes a.test and b.test. The first may have settings.
func startRoutes(t *testing.T, r *routertest.Router, settings string) (f *fixture, path string) {
	path = filepath.Join(t.TempDir(), "a.test.yaml")
	if settings != "" {
		if err := os.WriteFile(path, []byte(settings), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	r.Set("web", routed("http"))
	f = &fixture{t: t}
	f.catalog, _ = r.Catalog(catalog.Config{AllApps: true, Routes: true})
	routertest.Eventually(t, 2, func() int { return len(f.catalog.Routes().All()) })
	return serve(f, xds.Config{ListenersFile: shortdir.New(t) + "/listeners.yaml", Proxy: backend.Proxy{Kind: "envoy", Settings: filepath.Dir(path)}}), path
}

func TestAClusterComesBeforeItsRoutesAndGoesAfterThem(t *testing.T) {
	r := routertest.Start(t)
	f, _ := startRoutes(t, r, "")
	c := f.connect("envoy")
	c.ask(clusters)
	c.take(clusters, bridges+ofA+"; "+ofB)
	c.ask(endpoints, ofA, ofB)
	c.take(endpoints, ofA+": 0/iad 10.0.0.1:80; "+ofB+": 0/iad 10.0.0.1:80")
	c.ask(routes, envoyroute.PublicInner)
	c.take(routes, open)

	const newA, newB = "web+a.test/http/h2c", "web+b.test/http/h2c"
	r.Set("web", routed("h2c"))
	c.await(clusters, newA+"(h2)")
	c.ask(endpoints, ofA, ofB, newA, newB)
	c.await(endpoints, newA+": 0/iad 10.0.0.1:80")
	c.expect(routes, "a.test="+newA+" b.test="+newB+" *=404")
	c.nothingWaits()
	if !f.waits() {
		t.Error("Alive does not wait for the reply to routes")
	}
	c.ask(routes, envoyroute.PublicInner)
	c.take(clusters, bridges+newA+"(h2); "+newB+"(h2)")
	if got := f.alive(); got != "<nil>" {
		t.Error(got)
	}
}

func TestAReconnectedProxyKeepsTheClustersOfItsRoutesUntilItHasNewOnes(t *testing.T) {
	f, _ := startRoutes(t, routertest.Start(t), "")
	c := f.connect("envoy")
	c.send(&discoveryv3.DiscoveryRequest{TypeUrl: clusters, VersionInfo: "7"})
	c.take(clusters, bridges+ofA+"; "+ofB+"; "+ofAll)
	c.ask(endpoints, ofA, ofB, ofAll)
	c.await(endpoints, ofAll+": 0/iad 10.0.0.1:80")
	c.ask(routes, envoyroute.PublicInner)
	c.expect(routes, open)
	c.nothingWaits()
	c.ask(routes, envoyroute.PublicInner)
	c.take(clusters, bridges+ofA+"; "+ofB)
}

func TestSettingsThatBreakLaterCloseOnlyTheirRoute(t *testing.T) {
	f, path := startRoutes(t, routertest.Start(t), "name: mine")
	c := f.connect("envoy")
	c.ask(routes, envoyroute.PublicInner, envoyroute.Trial)
	c.take(routes, trial)
	c.expect(routes, open+"; "+trial)
	c.refuse(routes, "no such file")
	c.expect(routes, trial)
	c.refuse(routes, "no such file")
	c.take(routes, closed+"; "+trial)
	alarms := func() string { return strings.Join(f.server.Alarms().Texts(), "\n") }
	routertest.Eventually(t, true, func() bool { return strings.Contains(alarms(), path) })

	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	c.await(routes, open)
	routertest.Eventually(t, "", alarms)
}

func TestInvalidSettingsDoNotFailTheCanary(t *testing.T) {
	f, _ := startRoutes(t, routertest.Start(t), "unknown: field")
	c := f.connect("envoy")
	c.ask(routes, envoyroute.PublicInner)
	c.take(routes, closed)
	if got := f.alive(); got != "<nil>" {
		t.Error(got)
	}
}

func TestAProxyKeepsItsRoutesUntilAllRegionsHaveAnswered(t *testing.T) {
	r := routertest.Start(t)
	r.Silence("ams")
	f, _ := startRoutes(t, r, "")
	c := f.connect("envoy")
	c.names[routes] = []string{envoyroute.PublicInner}
	c.send(&discoveryv3.DiscoveryRequest{TypeUrl: routes, VersionInfo: "7"})
	c.nothingWaits()
	r.Silence("")
	c.take(routes, open)
}
