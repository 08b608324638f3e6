package explain

import (
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/ops/steer/machineadmin"
	"github.com/firebreak-dev/firebreak/region/machine"
	"github.com/firebreak-dev/firebreak/region/table"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

// sent returns a machine as a node sends it. traits is the text between the braces of their object.
func sent(address string, state claim.State, traits string, facts machine.Facts) Machine {
	row := table.Machine{
		Worker: "w1", ID: "a", App: "web", State: state, Addresses: []string{address},
		Services: []table.Service{{Port: 80}}, Metadata: `{"firebreak":{` + traits + `}}`,
	}
	p := machine.ToProto(row, claim.Verdict{Row: row.Claim("iad"), Current: true}, facts)
	m := Machine{Machine: machineadmin.FromProto(p), listed: endpoint.Machine{Machine: p}}
	m.Because, _ = m.reason(nil, coverage.Entry{State: "live"})
	return m
}

func TestEachConditionHasAPlainReason(t *testing.T) {
	passing := machine.Facts{Health: table.HealthRow{Status: claim.Passing}}
	failing := machine.Facts{Health: table.HealthRow{Status: claim.Failing}}
	for _, tt := range []struct {
		state   claim.State
		traits  string
		facts   machine.Facts
		traffic bool
		want    string // in the reason and in the marks
	}{
		{claim.Started, `"drained":true`, passing, false, "drained"},
		{claim.Started, `"drained":true`, failing, false, "drained"},
		{claim.Started, ``, machine.Facts{DisplacedBy: "b"}, false, "machine b has its address and port now"},
		{claim.Started, `"unconfirmed":true`, passing, true, "its source has not confirmed it for a minute"},
		{claim.Started, `"last_resort":false`, failing, false, "its health is failing, and it refuses to be a last resort"},
		{claim.Stopping, `"terminating":true`, passing, true, "told to stop, and is only a last resort while it passes its check"},
		{claim.Stopping, `"terminating":true,"last_resort":false`, passing, false, "told to stop, and it refuses to be a last resort"},
		{claim.Stopping, `"result":"its host is shutting down"`, passing, false, "its host is shutting down"},
		{claim.Stopping, `"result":"HTTP 200"`, passing, false, "its state is stopping"},
	} {
		a := Answer{App: "web", Machines: []Machine{sent("10.0.0.1", tt.state, tt.traits, tt.facts)}}
		a.chooseMachines("", "")
		if m := a.Machines[0]; m.Traffic != tt.traffic || !strings.Contains(m.Because, tt.want) || !strings.Contains(m.Marks(), tt.want) {
			t.Errorf("%v %s: traffic %v because %q, marks %q", tt.state, tt.traits, m.Traffic, m.Because, m.Marks())
		}
	}
}

func TestSummarySaysThatTerminatingMachinesAreTried(t *testing.T) {
	a := Answer{App: "web", Machines: []Machine{sent("10.0.0.1", claim.Stopping, `"terminating":true`, machine.Facts{})}}
	a.chooseMachines("", "")
	if got := a.Summary(time.Time{}); !strings.HasSuffix(got, "edges try those that have been told to stop") {
		t.Error(got)
	}
}

func TestADrainNeedsAttentionOnlyIfNoOtherMachineGetsTraffic(t *testing.T) {
	drained := sent("10.0.0.1", claim.Started, `"drained":true`, machine.Facts{})
	other := sent("10.0.0.2", claim.Started, ``, machine.Facts{})
	other.ID = "b"
	other.listed.Id = "b"
	for want, machines := range [][]Machine{{drained, other}, {drained}} {
		a := Answer{App: "web", Machines: machines}
		a.chooseMachines("", "")
		if a.findAttention(overview.Fleet{}, nil); len(a.Attention) != want {
			t.Errorf("%d machines: %v", len(machines), a.Attention)
		}
	}
}

func TestALastResortThatServesIsNotSaidToGetNoTraffic(t *testing.T) {
	failing := machine.Facts{Health: table.HealthRow{Status: claim.Failing}}
	for traits, want := range map[string]string{``: "Machine is a last resort", `"last_resort":false`: "Machine gets no traffic"} {
		a := Answer{App: "web", Machines: []Machine{sent("10.0.0.1", claim.Started, traits, failing)}}
		a.chooseMachines("", "")
		a.findAttention(overview.Fleet{}, nil)
		if len(a.Attention) != 1 || !strings.HasPrefix(a.Attention[0].Title, want) {
			t.Errorf("want %q, got %v", want, a.Attention)
		}
	}
}
