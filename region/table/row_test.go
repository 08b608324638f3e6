package table_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/region/table"
)

func TestRowsReadBack(t *testing.T) {
	m := table.Machine{
		Worker: "w1", ID: "m-1", App: "web", State: claim.Ended, Why: claim.Moved,
		Services:  []table.Service{{Name: "http", Port: 80}, {Port: 53, Protocol: "udp"}},
		Addresses: []string{"10.0.0.1", "fd00::1"}, Image: "img", Resources: `{"cpu":1}`, Metadata: `{"a":"b"}`,
		Epoch: 3, MovedTo: "iad/w2",
	}
	got, err := table.MachineOf(m.Row())
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(m, got); diff != "" {
		t.Errorf("machine (-want +got):\n%s", diff)
	}
	if c, err := table.ClaimOf("iad", m.Row()); err != nil || c != m.Claim("iad") {
		t.Errorf("its claim reads as %+v, %v", c, err)
	}
	h := table.HealthRow{Worker: "w1", ID: "m-1", Status: claim.Failing, Since: 9}
	if got, err := table.HealthOf(h.Row()); err != nil || got != h {
		t.Errorf("health = %+v, %v", got, err)
	}
	w := table.Worker{Worker: "w1", Locality: "us-east", Addresses: []string{"10.0.0.9"}, Capacity: `{"cpu":8}`, State: table.WorkerDraining, Gateway: "10.0.0.9:7000"}
	gotWorker, err := table.WorkerOf(w.Row())
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(w, gotWorker); diff != "" {
		t.Errorf("worker (-want +got):\n%s", diff)
	}
}

func TestMissingObjectIsStoredAsJSONAndReadAsEmpty(t *testing.T) {
	machine := table.Machine{}.Row()
	worker := table.Worker{}.Row()
	if got := machine[8].Data + machine[9].Data + worker[3].Data; got != "{}{}{}" {
		t.Errorf("the three objects are stored as %q", got)
	}
	for _, stored := range []string{"{}", ""} { // a stored row may have empty text
		machine[8] = record.Of(stored)
		machine[9] = record.Of(stored)
		worker[3] = record.Of(stored)
		m, _ := table.MachineOf(machine)
		w, _ := table.WorkerOf(worker)
		if got := m.Resources + m.Metadata + w.Capacity; got != "" {
			t.Errorf("%q is read as %q", stored, got)
		}
	}
}

// A row with unknown values, from another version or forged, is still a claim, but gets
// no traffic.
func TestRowsWithUnknownValuesAreStillClaims(t *testing.T) {
	row := table.Machine{Worker: "w1", ID: "m", App: "web", State: claim.Started, Epoch: 1}.Row()
	row[3] = record.Of("paused")
	row[5] = record.Of("{")
	row[6] = record.Of("not json")
	row[10] = record.Of(-1)
	m, err := table.MachineOf(row)
	if err != nil {
		t.Fatal(err)
	}
	v := claim.Resolve([]claim.Row{m.Claim("iad")})[0]
	if !v.Current || m.Epoch != 0 || len(claim.UnroutableReasons(v, claim.Endpoint{Addresses: m.Addresses})) != 2 {
		t.Errorf("machine = %+v, want a claim at epoch 0 that is not routable", m)
	}
	for _, bad := range []store.Row{nil, row[:12]} {
		if _, err := table.MachineOf(bad); err == nil {
			t.Errorf("a row of %d values reads as a machine", len(bad))
		}
	}
}

func TestMachineRecordLeavesOutDefaults(t *testing.T) {
	tab := table.All()[0]
	r, err := tab.Record(table.Machine{Worker: "w1", ID: "m", App: "web", State: claim.Started, Epoch: 1}.Row(), "")
	if err != nil {
		t.Fatal(err)
	}
	cells, err := record.DecodeCells(r.Cells)
	if err != nil {
		t.Fatal(err)
	}
	if len(cells) != 4 {
		t.Errorf("a plain machine has %d cells, want app, state and the two objects alone", len(cells))
	}
}
