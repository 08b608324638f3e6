package explain

import (
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/routeview"
	"github.com/firebreak-dev/firebreak/internal/ops/steer/machineadmin"
)

func shopAnswer() (a URLAnswer) {
	a.Host = "shop.test"
	a.Route = &routeview.Route{Host: a.Host, App: "shop"}
	a.Edges = []routeview.Edge{{Name: "e1"}}
	a.Explanation = &Answer{Machines: []Machine{
		{Traffic: true, Machine: machineadmin.Machine{ID: "m1", Routes: []string{"shop.test=admin"}}},
		{Traffic: true, Machine: machineadmin.Machine{ID: "wide", Health: "passing", Routes: []string{"*.test"}}},
		{Traffic: true, Machine: machineadmin.Machine{ID: "staging", Health: "passing", Routes: []string{"staging.test"}}},
		{Traffic: true, Machine: machineadmin.Machine{ID: "bare", Health: "passing"}},
		{Machine: machineadmin.Machine{ID: "idle"}},
	}}
	return a
}

func TestAURLHasTheAlarmsOfItsEdgesAndLabels(t *testing.T) {
	lines := []alarm.Alarm{
		{ID: "edge", Kind: alarm.Template, Where: []string{"e1"}},
		{ID: "unasked", Kind: alarm.Template, Where: []string{"e2"}},
		{ID: "refusal", Kind: alarm.Route, Where: []string{"e1"}},
		{ID: "other", Kind: alarm.Ignored, Text: `m10: route "myshop.test"`, Effects: []alarm.Alarm{
			{ID: "host", Kind: alarm.Ignored, Text: `route "shop.test/api"`},
			{ID: "machine", Kind: alarm.Ignored, Text: "publishes m1, m2"},
		}},
	}
	a := shopAnswer()
	for _, want := range []string{"edge host machine ", "edge other host machine "} {
		a.findAttention(lines)
		got := ""
		for _, found := range a.Attention {
			got += found.ID + " "
		}
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		a.Route = nil
		a.Explanation = nil
	}
}

func TestAURLNamesTheDoubtfulMachinesOfItsPool(t *testing.T) {
	a := shopAnswer()
	a.findNotes()
	for _, want := range []string{"health check: m1.", "not cover certificates"} {
		if !strings.Contains(strings.Join(a.Notes, " "), want) {
			t.Errorf("got %q, want %q", a.Notes, want)
		}
	}
}
