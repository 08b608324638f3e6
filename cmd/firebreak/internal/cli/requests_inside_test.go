package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/requestcount"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/explain"
	"github.com/firebreak-dev/firebreak/internal/ops/steer/machineadmin"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

func TestStatusListsTheWorstFiveAppsUnlessVerbose(t *testing.T) {
	counts := requestcount.Table{}
	for i := range uint64(8) {
		counts.AddProto([]*routerv1.RequestCount{{App: fmt.Sprint("app-", i), Region: "iad", Foreign: true, Requests: 70, Errors: i}})
	}
	for verbose, wantLast := range map[bool]string{false: "and 3 more, which -v lists", true: "app-0 iad, from outside 1.17 0 of 70"} {
		var out strings.Builder
		if err := printAppRequests(&printer{out: &out}, counts.Apps(), verbose); err != nil {
			t.Fatal(err)
		}
		words := strings.Join(strings.Fields(out.String()), " ")
		if !strings.Contains(words, "MINUTE app-7 iad, from outside 1.17 7 of 70 (10.0 %)") || !strings.HasSuffix(words, wantLast) {
			t.Errorf("verbose %t:\n%s", verbose, &out)
		}
	}
}

func TestExplainNamesEachMachinesReleaseOnlyWhileRequestsFail(t *testing.T) {
	a := explain.Answer{Machines: []explain.Machine{
		{Machine: machineadmin.Machine{ID: "old", Worker: "w1", Derived: &machineadmin.Derived{Region: "iad", Release: "shop:v1"}}, Because: "routable"},
		{Machine: machineadmin.Machine{ID: "new", Worker: "w1", Derived: &machineadmin.Derived{Region: "iad", Release: "shop:v2"}}, Because: "routable"},
	}}
	wantTable := func(want string) {
		t.Helper()
		var out strings.Builder
		if err := (explainer{printer: &printer{out: &out}}).printMachines(a); err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(strings.Fields(out.String()), " "); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	wantTable("MACHINE WORKER TRAFFIC DURATION old iad/w1 routable new iad/w1 routable")
	a.AppWarnings = []alarm.Alarm{{Cause: alarm.RequestsFail}}
	wantTable("MACHINE WORKER TRAFFIC DURATION RELEASE old iad/w1 routable shop:v1 new iad/w1 routable shop:v2")
}
