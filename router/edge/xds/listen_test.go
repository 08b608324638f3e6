package xds_test

import (
	"strings"
	"testing"

	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	"github.com/firebreak-dev/firebreak/router/edge/internal/envoyroute"
)

func TestThePortGetsNoSettingsAndNoRouteWithoutThem(t *testing.T) {
	f, _ := startRoutes(t, routertest.Start(t), "name: secret")
	envoy := f.connect("envoy")
	envoy.ask(routes, envoyroute.PublicInner)
	envoy.take(routes, open)

	f.dial(f.server.Addr())
	for _, version := range []string{"", "7"} {
		c := f.connect("envoy")
		c.names[routes] = []string{envoyroute.PublicInner, envoyroute.Trial}
		c.send(&discoveryv3.DiscoveryRequest{TypeUrl: routes, VersionInfo: version})
		c.take(routes, closed+"; "+trial)
	}
	routertest.Eventually(t, true, func() bool { return strings.Contains(strings.Join(f.server.Alarms().Texts(), ""), "socket") })
}

func TestAnEnvoyAtThePortKeepsItsRoutesAndGetsMachines(t *testing.T) {
	r := routertest.Start(t)
	f, _ := startRoutes(t, r, "name: secret")
	f.dial(f.server.Addr())
	c := f.connect("envoy")
	c.send(&discoveryv3.DiscoveryRequest{TypeUrl: clusters, VersionInfo: "7"})
	c.names[routes] = []string{envoyroute.PublicInner}
	c.send(&discoveryv3.DiscoveryRequest{TypeUrl: routes, VersionInfo: "7"})
	c.ask(endpoints, "web/http/http")
	c.take(endpoints, "web/http/http: 0/iad 10.0.0.1:80")
	r.Set("web", routed("http"), healthy("iad", "b", "10.0.0.2"))
	c.take(endpoints, "web/http/http: 0/iad 10.0.0.1:80 10.0.0.2:80")
}
