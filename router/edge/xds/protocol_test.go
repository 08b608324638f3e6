package xds_test

import (
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/xds"
)

func TestAnotherRegionDoesNotChooseTheProtocol(t *testing.T) {
	h2c := routertest.Serving(&regionv1.Service{Name: "http", Port: 80, Protocol: "h2c"})
	for _, cfg := range []catalog.Config{{Home: "iad"}, {Locality: "near"}} {
		r := routertest.Start(t)
		r.Set("web",
			healthy("iad", "a", "10.0.0.1"), healthy("iad", "b", "10.0.0.2", routertest.Failing), healthy("iad", "c", "10.0.0.3", routertest.Failing),
			healthy("ams", "d", "10.1.0.1", h2c), healthy("ams", "e", "10.1.0.2", h2c), healthy("ams", "f", "10.1.0.3", h2c), healthy("ams", "g", "10.1.0.4", h2c))
		f := &fixture{t: t}
		cfg.AllApps = true
		f.catalog, _ = r.Catalog(cfg)
		routertest.Located(t, f.catalog, "web")
		c := serve(f, xds.Config{Apps: []string{"*"}}).connect("envoy")
		c.ask(clusters)
		if _, got := c.next(); got != "web" {
			t.Errorf("home %q: the cluster is %s", cfg.Home, got)
		}
		c.ask(endpoints, "web")
		if _, got := c.next(); !strings.Contains(got, "10.0.0.1") || cfg.Home != "" && strings.Contains(got, "10.1.0.") {
			t.Errorf("home %q: the endpoints are %s", cfg.Home, got)
		}
	}
}

func TestOnlyTheServiceHTTPGetsTLS(t *testing.T) {
	r := routertest.Start(t)
	r.Set("web", healthy("iad", "a", "10.0.0.1", routertest.Serving(
		&regionv1.Service{Name: "http", Port: 8443, Protocol: "https"}, &regionv1.Service{Name: "https", Port: 443, Protocol: "https"})))
	c := start(t, r, false, "web").connect("envoy")
	c.ask(clusters)
	c.take(clusters, "web(tls); web/https")
}
