package explain

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint/poolview"
	"github.com/firebreak-dev/firebreak/internal/ops/steer/canaryadmin"
)

func TestAHeldOrDeniedMachineGetsNoTraffic(t *testing.T) {
	for _, c := range []struct {
		name            string
		denied          bool
		passed          string // ids; "?" if unknown
		traffic, reason string // ids that get traffic, and a part of the reason of "bad"
	}{
		{"held", false, "old next", "next old", "held back: its latest change has not passed"},
		{"denied", true, "old next", "next old", "held back: an operator denied"},
		{"an update is held", false, "old next bad", "bad next old", "at most an earlier version"},
		{"the watch fails", false, "?", "next old", "held back"},
	} {
		for _, edge := range []string{"", "e1"} {
			v := &view{holds: []canaryadmin.Hold{{Region: "iad", Worker: "w1", Machine: "bad", App: "web", Denied: c.denied}}}
			v.app.Coverage = coverage.Entries{"iad": {State: "live"}}
			pool := &poolview.Pool{Edge: edge}
			if edge != "" {
				v.app.Pool = pool
			}
			if c.passed != "?" {
				v.passed = map[[3]string]bool{}
			}
			for i, id := range []string{"bad", "next", "old"} {
				v.app.Machines = append(v.app.Machines, json.RawMessage(fmt.Sprintf(`{"region": "iad", "worker": "w1", "id": %q, "app": "web",
					"state": "MACHINE_STATE_STARTED", "addresses": ["10.0.0.%d"], "services": [{"name": "http", "port": 80}],
					"current": true, "routable": true}`, id, i+1)))
				pool.Machines = append(pool.Machines, poolview.Machine{Region: "iad", Worker: "w1", ID: id, Listed: true, Share: 1.0 / 3})
				if strings.Contains(c.passed, id) {
					v.passed[[3]string{"iad", "w1", id}] = true
				}
			}
			a := explained(t, v)
			for _, m := range a.Machines {
				if m.Traffic != strings.Contains(c.traffic, m.ID) || m.ID == "bad" && !strings.Contains(m.Because, c.reason) {
					t.Errorf("%s at edge %q: %s has traffic %v: %s", c.name, edge, m.ID, m.Traffic, m.Because)
				}
			}
			n := len(strings.Fields(c.traffic))
			got := a.Summary(time.Time{})
			if !strings.HasPrefix(got, fmt.Sprint(n, " of 3")) || strings.HasSuffix(got, "1 held back") != (n == 2) {
				t.Errorf("%s at edge %q: %s", c.name, edge, got)
			}
		}
	}
}

func TestAHoldAtHomeConcernsOnlyTheEdgesThatItNames(t *testing.T) {
	for edge, held := range map[string]bool{"withholds": true, "other": false} {
		v := &view{holds: []canaryadmin.Hold{{Region: "iad", Worker: "w1", Machine: "bad", App: "web", Proxies: []string{"withholds"}}}}
		v.app.Coverage = coverage.Entries{"iad": {State: "live"}}
		v.app.Pool = &poolview.Pool{Edge: edge, Home: "iad", Machines: []poolview.Machine{{Region: "iad", Worker: "w1", ID: "bad", Listed: true, Share: 1}}}
		v.app.Machines = []json.RawMessage{json.RawMessage(`{"region": "iad", "worker": "w1", "id": "bad", "app": "web", "state": "MACHINE_STATE_STARTED",
			"addresses": ["10.0.0.1"], "services": [{"name": "http", "port": 80}], "current": true, "routable": true}`)}
		if m := explained(t, v).Machines[0]; m.Held != held || m.Traffic == held {
			t.Errorf("at edge %s: held %v, traffic %v: %s", edge, m.Held, m.Traffic, m.Because)
		}
	}
}

func TestTheSummarySaysWhyNoMachineGetsTraffic(t *testing.T) {
	v := silentView()
	a := Answer{App: "web"}
	if err := a.explain(v, "db"); err != nil {
		t.Fatal(err)
	}
	if got, want := a.Summary(time.Time{}), "0 of 1 machines of web get traffic (m1: it has no service db, only http)"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
