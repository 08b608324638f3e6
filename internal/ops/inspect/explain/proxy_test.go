package explain

import (
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint/poolview"
	"github.com/firebreak-dev/firebreak/internal/ops/steer/machineadmin"
)

func TestSummaryPromisesNoTrafficFromAHungProxy(t *testing.T) {
	hung := alarm.New(alarm.ProxyHangs, []string{"p1", "p2"}, nil)
	lines := []alarm.Alarm{{Kind: alarm.Held, Where: []string{"r1"}, Effects: []alarm.Alarm{hung}}}
	const broken = " hangs or fails, so requests there may fail or go to other machines"
	for edge, want := range map[string]string{
		"":   "1 of 1 machines of web are ready for traffic; the check of p1, p2" + broken,
		"p2": "1 of 1 machines of web are ready for traffic from edge p2; the check of p2" + broken,
		"p3": "1 of 1 machines of web get traffic from edge p3",
	} {
		a := Answer{App: "web", Machines: []Machine{{Machine: machineadmin.Machine{Derived: &machineadmin.Derived{Routable: true}}, Traffic: true}}}
		if edge != "" {
			a.Pool = &poolview.Pool{Edge: edge}
		}
		a.explainBrokenProxies(lines)
		if got := a.Summary(time.Time{}); got != want || (len(a.Attention) == 0) != (edge == "p3") {
			t.Errorf("got %q and %d alarms, want %q", got, len(a.Attention), want)
		}
	}
}
