package reseed

import (
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/testing/protocmp"

	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/table"
)

// databaseOf returns the path of a database with the worker w1, and its machines' metadata by their ids.
func databaseOf(t *testing.T, worker table.Worker, machines map[fleet.MachineID]string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "node.db")
	db, err := sqlite.Open(t.Context(), sqlite.Config{
		Path: path, Fleet: "acme", Cluster: "region/iad", Node: "w1", Tables: table.All(), Durability: sqlite.OS,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	_, err = db.Update(t.Context(), func(tx store.Tx) error {
		for id, metadata := range machines {
			m := table.Machine{Worker: "w1", ID: id, App: "web", State: claim.Started, Metadata: metadata, Epoch: 1}
			if err := tx.Put(table.Machines, m.Row()); err != nil {
				return err
			}
		}
		return tx.Put(table.Workers, worker.Row())
	})
	if err != nil {
		t.Fatal(err)
	}
	return path
}

func TestThePreviewNamesOnlyWhatNoDaemonWouldDoAgain(t *testing.T) {
	const drained, sourced = `{"firebreak":{"drained":true}}`, `{"firebreak":{"source":"docker"}}`
	then := databaseOf(t, table.Worker{Worker: "w1", State: table.WorkerActive}, map[fleet.MachineID]string{
		"same": "", "drained": "", "undrained": drained, "withdrawn": "", "weighted": "", "old-container": sourced,
	})
	now := databaseOf(t, table.Worker{Worker: "w1", State: table.WorkerDraining}, map[fleet.MachineID]string{
		"same": "", "drained": drained, "undrained": "", "published": "", "weighted": `{"firebreak":{"weight":5}}`, "new-container": sourced,
	})
	got, err := findUndone(t.Context(), now, then)
	want := &regionv1.Undone{
		Drains:    []string{"machine drained on w1", "worker w1"},
		Undrains:  []string{"machine undrained on w1"},
		Published: []string{"published (app web) on w1", "weighted (app web) on w1"},
		Withdrawn: []string{"withdrawn (app web) on w1"},
	}
	if diff := cmp.Diff(want, got, protocmp.Transform()); err != nil || diff != "" {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}

	daemon := table.Worker{Worker: "w1", State: table.WorkerActive}
	daemon.SetRestoreState(table.RestoreState{HasDaemon: true})
	got, err = findUndone(t.Context(), databaseOf(t, daemon, map[fleet.MachineID]string{"listed": ""}), databaseOf(t, daemon, nil))
	if err != nil || len(got.GetPublished()) > 0 {
		t.Errorf("a daemon's machine: %v, %v", got, err)
	}
}
