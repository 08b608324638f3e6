package sim

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/lab"
	"github.com/firebreak-dev/firebreak/internal/lab/real"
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

func small() lab.Spec {
	return lab.Spec{Regions: []fleet.Region{"iad", "ams"}, Workers: 2, Globals: 2, Routers: 1}
}

// course injects each fault in turn while machines come and go, heals it, and checks
// every tier. It returns what was true after each.
func course(t *testing.T, w lab.World) (truths []string) {
	t.Helper()
	f := lab.NewFaults(lab.FaultsConfig{World: w})
	defer f.Close()
	offer := func(worker int, changes ...lab.Change) {
		t.Helper()
		if err := w.Offer(t.Context(), worker, changes...); err != nil {
			t.Fatal(err)
		}
	}
	for i := range w.Plan().Places() {
		offer(i, lab.Change{ID: fleet.MachineID(fmt.Sprint("first-", i)), App: "web"}, lab.Change{ID: fleet.MachineID(fmt.Sprint("last-", i)), App: "api"})
	}
	for i, line := range both {
		for _, command := range []string{line, "heal"} {
			c, err := lab.Parse(strings.Fields(command))
			if err == nil {
				err = f.Do(t.Context(), c, func(string) {})
			}
			if err != nil {
				t.Fatalf("%s: %s: %v", line, command, err)
			}
			worker := i % len(w.Plan().Places())
			offer(worker, lab.Change{ID: fleet.MachineID(fmt.Sprintf("%s-%d", c.Kind, i)), App: fleet.App(c.Kind)})
			offer(worker, lab.Change{ID: "first-0", Gone: true})
		}
		result := lab.CheckAll(t.Context(), lab.CheckConfig{World: w, Apps: []fleet.App{"nowhere"}, Within: time.Minute})
		if err := result.Err(); err != nil {
			t.Errorf("after %s: %v", line, err)
		}
		truths = append(truths, fmt.Sprint(line, ": ", result.Truth))
	}
	return truths
}

// A fault is written once: it has the same outcome in virtual time and on real sockets,
// where the same checks hold each tier against the same truth.
func TestEveryFaultHealsInBothWorlds(t *testing.T) {
	for _, kind := range lab.Kinds() {
		tried := slices.ContainsFunc(both, func(line string) bool { return strings.HasPrefix(line, kind+" ") })
		if !tried && kind != string(lab.Heal) && kind != string(lab.PoisonEdge) { // these worlds have no edges
			t.Errorf("the list both has no example of %s", kind)
		}
	}
	simulated, err := NewWorld(1, small())
	if err != nil {
		t.Fatal(err)
	}
	want := course(t, simulated)
	if testing.Short() {
		t.Skip("the real world takes half a minute")
	}
	f, err := real.Start(t.Context(), real.Config{Spec: small()})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := f.Close(); err != nil {
			t.Error(err)
		}
	}()
	w, err := real.NewWorld(t.Context(), real.WorldConfig{Fleet: f})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- w.Run(ctx) }()
	defer func() {
		stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
	}()
	if diff := cmp.Diff(want, course(t, w)); diff != "" {
		t.Errorf("truth (-simulated +real):\n%s", diff)
	}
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
