//go:build integration

package cli_test

import (
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/statussurvey"
	"github.com/firebreak-dev/firebreak/region"
	"github.com/firebreak-dev/firebreak/router"
)

// warnsFirst accepts a status that succeeds, and begins with a warning.
func warnsFirst(title string) func(outcome) bool {
	return func(o outcome) bool { return ok(o) && strings.HasPrefix(o.out, title+".\n\n"+title+" (warning") }
}

// newQuickToWarn starts the regions ams and iad, whose nodes do not wait before a warning.
func newQuickToWarn(t *testing.T) (_ *served, routerMetrics *prometheus.Registry) {
	f := newFleet(t)
	g, _ := f.Global("g1")
	operator := f.as(identity.Operator)
	s := &served{fleet: f, workers: map[string]*worker{}, global: g.GRPC}
	for _, name := range []string{"ams", "iad"} {
		addRegion(t, name+" --generation "+firstGeneration, words("--node "+g.GRPC, operator...)...)
		s.workers[name] = f.workerWith(name, name+"-1", func(c *region.Config) {
			c.Globals = []string{g.GRPC}
			c.AlarmsEarlier = 2 * time.Minute // less than a machine may take to start
		})
	}
	routerMetrics = prometheus.NewRegistry()
	r, err := router.New(t.Context(), router.Config{
		Fleet: "acme", Node: "r1", Data: t.TempDir(), Identity: f.Source(identity.ID{Role: identity.Router, Name: "r1"}),
		GRPC: "127.0.0.1:0", Globals: []string{g.GRPC}, Version: "test", Registry: routerMetrics,
	})
	if err != nil {
		t.Fatal(err)
	}
	f.Go(r.Run)
	s.flags = append([]string{"--router", r.Addresses().GRPC}, operator...)
	return s, routerMetrics
}

func TestTroubleOfAnAppLeadsStatusAndFailsOnlyStrict(t *testing.T) {
	s, metrics := newQuickToWarn(t)
	me := s.person()
	publish := func(region, state, health string, numbers ...int) {
		t.Helper()
		for _, n := range numbers {
			line := fmt.Sprintf(`{"id":"%s%d","app":"shop","state":%q,"health":%q,"addresses":["10.0.0.%[2]d"],"services":[{"name":"http","port":80,"protocol":"tcp"}]}`, region, n, state, health)
			me.acts(ok, "machine", "publish", "-f", s.write("machine", []byte(line)), "--socket", s.workers[region].socket)
		}
	}
	publish("ams", "started", "passing", 9)
	publish("iad", "started", "passing", 1, 2, 3)
	me.sees(ok, "status", "--strict")

	publish("iad", "started", "failing", 1, 2)
	me.sees(warnsFirst("Short of healthy machines: shop in iad"), "status")

	s.startEdgeOf("e1", s.flags[1], routedEdge("iad"))
	me.sees(warnsFirst("Short of healthy machines, so traffic spills: shop in iad"), "status")

	got := me.sees(prints(`App "shop" has 1 of 3 machines healthy in region iad`), "status")
	if !strings.Contains(got.out, " % of its traffic") || !strings.Contains(got.out, "firebreak explain shop\n") {
		t.Errorf("the warning lacks the share or the remedy: %v", got)
	}
	me.sees(says("iad1", "failing"), "explain", "shop")
	me.sees(exitsWith(exit.Partial, "--strict"), "status", "--strict")
	var told struct{ Warnings []statussurvey.Warning }
	if err := json.Unmarshal([]byte(me.sees(ok, "status", "--json").out), &told); err != nil || len(told.Warnings) != 1 {
		t.Fatalf("the warnings are %+v: %v", told.Warnings, err)
	}
	if w := told.Warnings[0]; w.Kind != alarm.Spills || w.Region != "iad" || !slices.Equal(w.Apps, []string{"shop"}) || w.SinceMS == 0 {
		t.Errorf("as JSON: %+v", w)
	}
	eventually(t, "the router's metric counts the spill", func() bool {
		page := httptest.NewRecorder()
		promhttp.HandlerFor(metrics, promhttp.HandlerOpts{}).ServeHTTP(page, httptest.NewRequest("GET", "/metrics", nil))
		return strings.Contains(page.Body.String(), `firebreak_router_warnings{kind="spill",region="iad"} 1`)
	})

	publish("iad", "started", "failing", 3)
	me.sees(func(o outcome) bool {
		return o.code == exit.Partial && strings.Contains(o.out, "App not ready") && strings.Contains(o.out, "send 100 % of its traffic")
	}, "status")

	publish("iad", "starting", "passing", 1, 2, 3) // a deploy replaces all machines at once
	me.sees(ok, "status", "--strict")
}

func TestARouteThatItsAppDropsLeadsStatusButNotOneWhoseAppEnds(t *testing.T) {
	t.Parallel()
	s := newServed(t, "iad")
	comesTo(t, ok, words("region list", s.flags...)...)
	s.workers["iad"].says("publish m1 --app shop --address 10.0.0.1 --port http=80 --route shop.test", 0)
	s.workers["iad"].says("publish m2 --app preview --address 10.0.0.1 --port http=81 --route preview.test", 0)
	s.startEdgeOf("e1", s.flags[1], routedEdge("iad"))
	comesTo(t, hasRow("preview.test", "preview", "http", "active", "iad", "e1"), words("route list", s.flags...)...)
	comesTo(t, hasRow("shop.test", "shop", "http", "active", "iad", "e1"), words("route list", s.flags...)...)

	s.workers["iad"].says("withdraw m2", 0)
	s.workers["iad"].says("publish m1 --app shop --address 10.0.0.1 --port http=80 --route store.test", 0)
	got := comesTo(t, warnsFirst("Route without machines: shop.test at e1"), words("status", s.flags...)...)
	_, rest, _ := strings.Cut(got.out, "remove it: firebreak ")
	command, _, _ := strings.Cut(rest, "\n")
	if got := run(t, "", words(command, s.flags...)...); !ok(got) {
		t.Fatalf("%s: %v", command, got)
	}
	comesTo(t, ok, words("status --strict", s.flags...)...)
}
