package sim

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/fault"
	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// both is every kind of fault, on the nodes of [small].
var both = []string{
	"partition region iad",
	"delay globals 20ms",
	"loss region ams 5%",
	"kill region iad",
	"stop globals",
	"kill routers",
	"upgrade region ams at-once",
	"storm region iad",
	"bad-deploy region iad",
	"poison region ams",
	"mass-delete node ams/ams-2",
}

func small() devfleet.Spec {
	return devfleet.Spec{Regions: []fleet.Region{"iad", "ams"}, Workers: 2, Globals: 2, Routers: 1}
}

// course injects each fault in turn while machines come and go, heals it, and checks
// every tier. It returns what was true after each.
func course(t *testing.T, w devfleet.World) (truths []string) {
	t.Helper()
	f := fault.NewFaults(fault.FaultsConfig{World: w})
	defer f.Close()
	offer := func(worker int, changes ...devfleet.Change) {
		t.Helper()
		if err := w.Offer(t.Context(), worker, changes...); err != nil {
			t.Fatal(err)
		}
	}
	for i := range w.Plan().Places() {
		offer(i, devfleet.Change{ID: fleet.MachineID(fmt.Sprint("first-", i)), App: "web"}, devfleet.Change{ID: fleet.MachineID(fmt.Sprint("last-", i)), App: "api"})
	}
	for i, line := range both {
		for _, command := range []string{line, "heal"} {
			c, err := fault.Parse(strings.Fields(command))
			if err == nil {
				err = f.Do(t.Context(), c, func(string) {})
			}
			if err != nil {
				t.Fatalf("%s: %s: %v", line, command, err)
			}
			worker := i % len(w.Plan().Places())
			offer(worker, devfleet.Change{ID: fleet.MachineID(fmt.Sprintf("%s-%d", c.Kind, i)), App: fleet.App(c.Kind)})
			offer(worker, devfleet.Change{ID: "first-0", Gone: true})
		}
		result := devfleet.CheckAll(t.Context(), devfleet.CheckConfig{World: w, Apps: []fleet.App{"nowhere"}, Within: time.Minute})
		if err := result.Err(); err != nil {
			t.Errorf("after %s: %v", line, err)
		}
		truths = append(truths, fmt.Sprint(line, ": ", result.Truth))
	}
	return truths
}

func TestEqualSeedsAndFaultsTakeOneCourse(t *testing.T) {
	var traces []string
	for _, seed := range []uint64{1, 1, 2} {
		w, err := NewWorld(seed, small())
		if err != nil {
			t.Fatal(err)
		}
		course(t, w)
		traces = append(traces, fmt.Sprint(w.Trace()))
	}
	if traces[0] != traces[1] || traces[0] == traces[2] {
		t.Errorf("traces %v", traces)
	}
}
