package router_test

import (
	"math"
	"testing"

	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

func TestSettingsOfARegionSurviveAnEntryWithoutThemAndAColdStart(t *testing.T) {
	w := newWorld(t, "iad")
	w.regions["iad"].set("web", 1)
	w.global.report("iad", "web")
	data := t.TempDir()
	c, _, stop := w.router(data, w.global.addr)
	ready(t, c, 1)
	found := func() *routerv1.Found { return lookup(t, c, "web").GetRegions()[0] }
	set := func(s *globalv1.RegionGeneration) { w.global.change(func() { w.global.settings = s }) }
	for i, on := range []bool{true, false, true} {
		set(&globalv1.RegionGeneration{HomeOnly: on, HomeOnlyNumber: int64(i + 1)})
		eventually(t, "the setting arrives", func() bool { return found().GetHomeOnly() == on })
	}
	set(&globalv1.RegionGeneration{DrainedUntilUnixMs: math.MaxInt64}) // from a global node that has not received the setting
	eventually(t, "the drain arrives", func() bool { return found().GetDraining() })

	stop()
	w.global.stop()
	c, _, _ = w.router(data, w.global.addr)
	list, err := c.ListRegions(t.Context(), &routerv1.ListRegionsRequest{})
	if err != nil {
		t.Fatal(err)
	}
	if r := list.GetRegions()[0]; !r.GetHomeOnly() || !r.GetDraining() {
		t.Errorf("after a cold start: %v", r)
	}
}
