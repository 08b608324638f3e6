package hub_test

import (
	"fmt"
	"slices"
	"testing"

	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/watch/hub"
)

func TestSettingsOfARegionComeBeforeItsMachinesAndAtEachChange(t *testing.T) {
	expect := func(c *hub.Client, want ...string) {
		t.Helper()
		var got []string
		messages, _ := responses(c)
		for _, m := range messages {
			for _, r := range m.GetRegionList().GetRegions() {
				got = append(got, fmt.Sprintf("%s draining=%v home_only=%v", r.GetRegion(), r.GetDraining(), r.GetHomeOnly()))
			}
			if m.GetMachine() != nil {
				got = append(got, m.GetMachine().GetId())
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	r := newRouter(t)
	r.homeOnly = true
	asks := r.join("p1", &routerv1.WatchHello{RegionList: true}, "web")
	other := r.join("p2", &routerv1.WatchHello{}, "web")
	r.connect(m1)
	expect(asks, "iad draining=false home_only=true", "m1")

	r.draining = true
	r.DirectoryChanged("iad", "")
	expect(asks, "iad draining=true home_only=true")
	r.DirectoryChanged("iad", "")
	expect(asks)

	r.draining = false // the drain expires, which changes no entry of the directory
	asks.Tick()
	expect(asks, "iad draining=false home_only=true")
	expect(other, "m1")
}
