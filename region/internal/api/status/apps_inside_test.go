package status

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/apphealth"
)

func TestTheSeriesOfAppsAreBoundedAndShortAppsComeFirst(t *testing.T) {
	counts := map[fleet.App]apphealth.Count{"web": {Healthy: 1, Failing: 5}, "www": {Healthy: 9, HostDown: 1}, "\xff": {Failing: 1}}
	active := false
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(AppGauges{Active: func() bool { return active }, Counts: func() map[fleet.App]apphealth.Count { return counts }})
	expect := func(each apphealth.Count, series int, want map[string]float64) {
		t.Helper()
		for i := range 10_000 {
			counts[fleet.App(fmt.Sprint("app-", i))] = each
		}
		families, err := registry.Gather()
		got := map[string]float64{}
		for _, f := range families {
			for _, m := range f.GetMetric() {
				name := strings.TrimPrefix(f.GetName(), "firebreak_region_")
				for _, label := range m.GetLabel() {
					name += " " + label.GetValue()
				}
				got[name] = m.GetGauge().GetValue()
			}
		}
		if err != nil || len(got) != series {
			t.Errorf("got %d series and the error %v, want %d series", len(got), err, series)
		}
		for name, value := range want {
			if got[name] != value {
				t.Errorf("%s is %v, want %v", name, got[name], value)
			}
		}
	}
	expect(apphealth.Count{Healthy: 1}, 0, nil)
	active = true
	expect(apphealth.Count{Healthy: 2, Starting: 2, OutOfService: 9}, 1003, map[string]float64{
		"app_healthy_machines web": 1, "app_machines web": 6, "app_machines www": 10, "app_machines app-0": 4,
		"short_apps": 1, "omitted_apps true": 0, "omitted_apps false": 9502,
	})
	expect(apphealth.Count{HostDown: 1}, 1003, map[string]float64{"short_apps": 10_001, "omitted_apps true": 9501, "omitted_apps false": 1})
}
