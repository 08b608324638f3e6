package explain

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/ops/steer/canaryadmin"
	"github.com/firebreak-dev/firebreak/internal/ops/steer/machineadmin"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/history"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

func TestExplainNamesOnlyTheHoldsThatConcernTheApp(t *testing.T) {
	for _, tt := range []struct {
		region, worker, app, scope string
		want                       int
	}{
		{"ams", "w9", "web", "machine", 1},
		{"iad", "w2", "web", "app", 1},
		{"iad", "w1", "api", "app", 0},
		{"iad", "w1", "api", "machine", 0},
	} {
		m := Machine{Machine: machineadmin.FromProto(&regionpb.Machine{Worker: "w1"})}
		m.Region = "iad"
		x := Answer{App: "web", Machines: []Machine{m}}
		x.explainHolds([]canaryadmin.Hold{{Region: tt.region, Worker: tt.worker, App: tt.app, Scope: tt.scope}})
		if len(x.Attention) != tt.want {
			t.Errorf("%+v: got %v", tt, x.Attention)
		}
	}
}

func TestAnAppIsRememberedThatMovedTogetherWithOthers(t *testing.T) {
	left := []history.Change{
		{What: "app", Region: "iad", Name: "api", Text: "left"},
		{What: "app", Region: "iad", Name: "web", Text: "left"},
	}
	all := []history.Change{
		{What: "app", Region: "iad", Name: "web", Text: "came to"},
		{What: "node", Region: "iad", Name: "web", Text: "is dead"},
		history.CombineApps(left),
	}
	var got []string
	for _, c := range changesOf("web", all) {
		got = append(got, c.String())
	}
	if want := "app web left iad; app web came to iad"; strings.Join(got, "; ") != want {
		t.Errorf("got %q, want %q", strings.Join(got, "; "), want)
	}
}

func TestAMachineOfWeight0NeedsAttentionOnlyIfNoOtherGetsTraffic(t *testing.T) {
	one := func(id, metadata string) Machine {
		m, err := parseMachine(fmt.Appendf(nil, `{"id": %q, "state": "MACHINE_STATE_STARTED", "current": true,
			"routable": true, "addresses": ["10.0.0.1"], "services": [{"port": 80}], "metadata": %q}`, id, metadata))
		if err != nil {
			t.Fatal(err)
		}
		return m
	}
	weightless := one("a", `{"firebreak": {"weight": 0}}`)
	for want, machines := range [][]Machine{{weightless, one("b", "")}, {weightless}} {
		a := Answer{App: "web", Machines: machines}
		a.chooseMachines("", "")
		if a.findAttention(overview.Fleet{}, nil); len(a.Attention) != want {
			t.Errorf("%d machines: %v", len(machines), a.Attention)
		}
	}
}

func TestSummarySaysThatMachinesWhoseChecksFailAreTried(t *testing.T) {
	one := func(routable, traffic bool) Machine {
		return Machine{Machine: machineadmin.Machine{Derived: &machineadmin.Derived{Routable: routable}}, Traffic: traffic}
	}
	const tried = "; no healthy machine is available, so edges try those whose checks fail"
	for want, machines := range map[string][]Machine{
		"0 of 1 machines of web are ready for traffic" + tried: {one(false, true)},
		"1 of 2 machines of web get traffic":                   {one(true, true), one(false, false)},
	} {
		a := Answer{App: "web", Machines: machines}
		if got := a.Summary(time.Time{}); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestAlarmsOfSourcesAreShownOnlyForAnAppWithoutMachines(t *testing.T) {
	around := overview.Fleet{Alarms: []alarm.Alarm{
		{Kind: alarm.LeftOut}, {Kind: alarm.Source}, {Kind: alarm.Unsteady},
	}}
	one := Machine{Machine: machineadmin.Machine{Derived: &machineadmin.Derived{}}}
	for want, machines := range map[int][]Machine{2: nil, 0: {one}} {
		a := Answer{App: "api", Machines: machines}
		if a.findAttention(around, nil); len(a.Attention) != want {
			t.Errorf("%d machines: %v", len(machines), a.Attention)
		}
	}
}

func TestExplainHasTheWarningsThatNameTheApp(t *testing.T) {
	fails := func(app string) alarm.Alarm {
		return alarm.New(alarm.RequestsFail, []string{"region iad"}, alarm.Args{"region": "iad", "app": app})
	}
	var v view
	v.fleet.Warnings = []alarm.Alarm{fails("web"), fails("checkout")}
	a := Answer{App: "checkout"}
	if err := a.explain(&v, ""); err != nil || len(a.AppWarnings) != 1 || a.AppWarnings[0].Args["app"] != "checkout" {
		t.Fatalf("got %+v, %v", a.AppWarnings, err)
	}
	if steps := a.AppWarnings[0].Steps; len(steps) != len(fails("checkout").Steps)-1 {
		t.Errorf("want all steps but the one that runs explain, got %+v", steps)
	}
}
