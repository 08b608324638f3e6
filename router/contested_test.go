package router_test

import (
	"slices"
	"strings"
	"testing"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// A machine that runs in two regions raises an alarm until one copy has ended. A machine
// that moves between regions never does.
func TestMachineInTwoRegionsIsAnAlarm(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "ams", "iad")
	moving, moved := w.regions["ams"].machine("web", "moves"), w.regions["iad"].machine("web", "moves")
	moving.MovedTo, moved.Epoch = "iad/iad-w1", 2
	for name, more := range map[string]*regionv1.Machine{"ams": moving, "iad": moved} {
		r := w.regions[name]
		r.change(func() { r.apps["web"] = []*regionv1.Machine{r.machine("web", "m 1"), r.machine("web", name), more} })
		w.global.report(name, "web")
	}
	c, _, _ := w.router(t.TempDir(), w.global.addr)
	ready(t, c, 2)
	got := watch(t, c, "web")
	eventually(t, "the client has all machines", func() bool { return len(got.known()) == 6 })
	alarms := func() []string {
		s, err := c.Status(t.Context(), &routerv1.StatusRequest{})
		if err != nil {
			t.Fatal(err)
		}
		return slices.DeleteFunc(s.GetAlarms(), func(a string) bool { return !strings.Contains(a, "several regions") })
	}
	eventually(t, "an alarm with both places and the command", func() bool {
		all := alarms()
		return len(all) == 1 && strings.Contains(all[0], `"m 1"`) && strings.Contains(all[0], "ams/ams-w1 and iad/iad-w1") && strings.HasSuffix(all[0], "firebreak machine withdraw 'm 1'")
	})
	w.regions["ams"].replace("web", "m 1", "another")
	eventually(t, "it is over", func() bool { return len(alarms()) == 0 })
}
