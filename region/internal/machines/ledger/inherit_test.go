package ledger_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/region/internal/machines/ledger"
	"github.com/firebreak-dev/firebreak/region/machine"
	"github.com/firebreak-dev/firebreak/region/table"
)

func TestDestroysAreInheritedForADayAndWhileClaimed(t *testing.T) {
	w := newWorld(t)
	w.publish(in("here", claim.Started))
	ago := func(d time.Duration) int64 { return w.now.Add(-d).UnixMilli() }
	want := map[fleet.MachineID]int64{"no-time": ago(0), "here": ago(time.Hour), "fresh": ago(time.Hour), "claimed": ago(48 * time.Hour)}
	for i, m := range []table.Machine{
		{ID: "no-time"}, {ID: "here", DestroyedAt: want["here"]}, {ID: "fresh", DestroyedAt: want["fresh"]},
		{ID: "claimed", DestroyedAt: want["claimed"]}, {ID: "done", DestroyedAt: ago(25 * time.Hour)},
	} {
		m.App, m.State, m.Why, m.Epoch = "web", claim.Ended, claim.Destroyed, claim.DestroyEpoch
		w.other("w2", record.Sequence(i+1), m)
	}
	w.other("w2", 6, table.Machine{ID: "withdrawn", App: "web", State: claim.Ended, Why: claim.Withdrawn, Epoch: 1})
	w.other("w3", 1, table.Machine{ID: "claimed", App: "web", State: claim.Started, Epoch: 1})
	for range 2 { // an eviction may be repeated
		if err := w.InheritDestroys(t.Context(), "w2"); err != nil {
			t.Fatal(err)
		}
		w.now = w.now.Add(time.Minute)
	}
	if _, err := w.store.Evict(t.Context(), "w2", record.Position{}); err != nil {
		t.Fatal(err)
	}
	w.settleHub()
	w.settle()

	snap, err := w.store.Snapshot(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer snap.Close()
	err = snap.Scan(table.Machines, store.Row{record.Of("w1")}, func(row store.Row, _ record.Position, _ int64) error {
		m, err := table.MachineOf(row)
		if at, ok := want[m.ID]; !ok || m.DestroyedAt != at || m.Epoch != claim.DestroyEpoch {
			t.Errorf("inherited %+v, want the time %d", m, at)
		}
		delete(want, m.ID)
		return err
	})
	if err != nil || len(want) > 0 {
		t.Errorf("not inherited: %v, %v", want, err)
	}
	if got := w.StopRequired(); !slices.Equal(got, []fleet.MachineID{"here"}) {
		t.Errorf("the daemon must stop %q, want here", got)
	}
	if _, err := w.Publish(t.Context(), []machine.Input{in("fresh", claim.Starting)}); !errors.As(err, new(*ledger.DestroyedError)) {
		t.Errorf("a destroyed id starts again: %v", err)
	}
}
