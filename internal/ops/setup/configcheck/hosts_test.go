package configcheck_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/release"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
)

// save writes the files of an edge in iad that serves shop.test. Each machine is its region, followed by its labels.
func (h edgeHost) save(savedBy string, machines ...string) {
	c := core.New("")
	c.KeepRoutes = true
	c.Place.Home = "iad"
	c.Connected()
	now := time.Now()
	for i, text := range machines {
		words := strings.Fields(text)
		m := routertest.Healthy(words[0], fmt.Sprint("m", i), fmt.Sprint("10.0.0.", i+1), routertest.Serving(&regionv1.Service{Name: "http", Port: 80}))
		m.Metadata, _ = trait.Set("", trait.Traits{Routes: words[1:]})
		m.App = "shop"
		m.Worker = "w1"
		m.Current = true
		c.Step(&routerv1.WatchResponse{App: "shop", Region: words[0], Event: &routerv1.WatchResponse_Machine{Machine: m.Machine}}, now)
	}
	c.Step(&routerv1.WatchResponse{App: "shop", Event: &routerv1.WatchResponse_AppSynced{AppSynced: &routerv1.AppSynced{Complete: true}}}, now)
	c.Ready()
	h.write("data/"+catalog.LastGood, string(c.Append(nil, "acme", now)))
	h.write("data/"+core.RoutesFile, fmt.Sprintf(`{"release": %q, "fleet": "acme", "home": "iad", "routes": [
		{"host": "shop.test", "app": "shop", "service": "http", "protocol": "http", "region": "iad"}]}`, savedBy))
}

func TestAnUpgradeNamesTheMachinesThatARouteWouldLose(t *testing.T) {
	h := newEdgeHost(t)
	h.edit("[dns]", "home = 'iad'\n[dns]")
	h.save("", "iad shop.test", "iad", "iad staging.test", "fra eu.test", "ams *.test", "ams beta.test")
	const want = "shop.test would lose the machines of app shop that have no valid route: iad/m1. "
	if _, err := h.check(); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
	h.save("", "iad shop.test", "iad shop.test", "iad staging.test", "fra eu.test", "ams *.test", "ams beta.test")
	if notes, err := h.check(); err != nil || !strings.Contains(notes, "shop.test does not fail over to fra, where") {
		t.Errorf("with the label: got %q, %v", notes, err)
	}
	h.save(release.Number, "iad shop.test", "iad", "fra eu.test")
	if notes, err := h.check(); err != nil || strings.Contains(notes, "shop.test") {
		t.Errorf("after the upgrade: got %q, %v", notes, err)
	}
}

func TestAnExampleTemplateNeedsTheNamesOfItsApps(t *testing.T) {
	for _, example := range []string{"nginx.conf", "haproxy.cfg", "traefik.yml", "envoy-clusters.yaml"} {
		for apps, want := range map[string]string{"": "name the apps", `"*"`: "every app public", `"*", "web"`: "every app public", `"web"`: "<nil>"} {
			h := newEdgeHost(t)
			h.edit("caddy-routes.Caddyfile", example)
			h.edit("[dns]", "apps = ["+apps+"]\n[dns]")
			if _, err := h.check(); !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("%s with the apps %s: got %v, want %q", example, apps, err, want)
			}
		}
	}
}
