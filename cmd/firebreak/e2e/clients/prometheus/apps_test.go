//go:build integration

package prometheus

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

func TestOnlyALastingShortageOfHealthyMachinesIsAnAlert(t *testing.T) {
	series := func(name, node, more, values string) string {
		return fmt.Sprintf("  - {series: '%s{job=\"firebreak\",region=\"fra\",node=%q%s}', values: '%s'}\n", name, node, more, values)
	}
	web := func(node, healthy, all string) string {
		return series("firebreak_region_app_healthy_machines", node, `,app="web"`, healthy) + series("firebreak_region_app_machines", node, `,app="web"`, all)
	}
	short := web("f1", "1x20", "6x20")
	router := scraped("router", "r1", 1)
	var text strings.Builder
	for name, input := range map[string]string{
		"a rolling deploy":                         web("f1", "5x20", "6x20"),
		"a slow deploy beside the old machines":    web("f1", "6x20", "12x20"),
		"a deploy that replaces all at once":       web("f1", "6x3 0x8 6x9", "6x20"),
		"drained machines":                         web("f1", "0x20", "0x20"),
		"a drained region":                         short + series("firebreak_router_region_draining", "r1", "", "1x20"),
		"a gateway that is cut off":                short + web("f2", "6x20", "6x20"),
		"the same with too many apps for a series": short + series("firebreak_region_short_apps", "f2", "", "0x20"),
		"a region that is lost during a deploy":    web("f1", "0x2 stale", "6x2 stale") + series("up", "f1", "", "1x2 0x20"),
		"many healthy apps":                        series("firebreak_region_omitted_apps", "f1", `,short="false"`, "9500x20"),
	} {
		text.WriteString(strings.Replace(expect(name, router+input, 16), "ALERTS{", `ALERTS{alertname!="FirebreakNodeDown",`, 1))
	}
	text.WriteString(expect("two gateways", router+short+web("f2", "1x20", "6x20"), 16, "FirebreakAppShort"))
	text.WriteString(expect("with its alarm", router+short+alarmAt("fra/f1", "apps-unroutable", ""), 16, "FirebreakAppShort"))
	promtoolEvery(t, "2m", text.String())
}

// appFallsShort fails the only machine of an app, and then drains it.
func (p prometheus) appFallsShort(dir string) {
	run := func(args ...string) {
		p.t.Helper()
		if out, code := firebreak(p.t.Context(), append(args, "--dev", dir, "--node", "iad/iad-2")...); code != exit.Complete {
			p.t.Fatalf("%v: %s", args, out)
		}
	}
	const alert = `ALERTS{alertname="FirebreakAppShort", region="iad", app="sick"}`
	file := filepath.Join(p.t.TempDir(), "sick.ndjson")
	if err := os.WriteFile(file, []byte(`{"id": "sick-1", "app": "sick", "addresses": ["192.0.2.9"], "health": "failing"}`), 0o600); err != nil {
		p.t.Fatal(err)
	}
	run("machine", "publish", "-f", file)
	harness.Await(p.t, "the app is short", func() error { return p.has(alert) })
	harness.Await(p.t, "the alert's command says why", func() error {
		if out, _ := firebreak(p.t.Context(), "explain", "sick", "--dev", dir); !strings.Contains(out, "failing") {
			return fmt.Errorf("it prints %q", out)
		}
		return nil
	})
	run("machine", "drain", "sick-1")
	harness.Await(p.t, "a drained machine is not missed", func() error { return p.has("absent(" + alert + ")") })
}
