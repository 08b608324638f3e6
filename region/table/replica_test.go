package table_test

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/region/table"
)

func TestViewHasTheCopiesOfTheReplicaWithTheHighestTerm(t *testing.T) {
	db := openTables(t)
	for id, metadata := range map[fleet.MachineID]string{"own-key": `{"shared":true}`, "broken": `{"shared":true`} {
		insertMachine(t, db, table.Machine{Worker: "host", ID: id, State: claim.Started, Metadata: metadata})
	}
	exec(t, db, `INSERT INTO fleet_workers (worker, capacity) VALUES ('host', ''), ('z', '{"firebreak":{"term":"x"}}')`)
	for _, step := range []struct {
		worker fleet.Worker
		term   int64
		want   string
	}{{"r1", 9, "r1"}, {"r2", 9, "r2"}, {"r3", 0, "r2"}, {"r0", 10, "r0"}} {
		w := table.Worker{Worker: step.worker}
		w.SetReplica(table.Replica{Term: step.term})
		exec(t, db, `INSERT INTO fleet_workers (worker, capacity) VALUES (?, ?)`, w.Worker, w.Capacity)
		insertMachine(t, db, table.Machine{Worker: w.Worker, ID: "pod", State: claim.Started, Metadata: `{"firebreak":{"shared":true}}`})
		var got string
		err := db.QueryRow(`SELECT group_concat(worker, ' ' ORDER BY worker) FROM fleet_current`).Scan(&got)
		if want := "host host " + step.want; err != nil || got != want {
			t.Errorf("after %s: workers %q, %v; want %q", step.worker, got, err, want)
		}
	}
}

func FuzzReplicaSurvivesAnyCapacity(f *testing.F) {
	for _, seed := range []string{"", "null", `{"cpus":4}`, `{"firebreak":{"term":1.5}}`, `{"term"`} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, capacity string) {
		w := table.Worker{Capacity: capacity}
		if r, _ := w.Replica(); r.Term < 0 {
			t.Errorf("term %d", r.Term)
		}
		want := table.Replica{Current: true, Term: 3}
		w.SetReplica(want)
		w.SetCapacity(capacity)
		if got, ok := w.Replica(); !ok || got != want {
			t.Errorf("%s has %+v", w.Capacity, got)
		}
	})
}
