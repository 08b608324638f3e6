package ledger_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/region/internal/machines/ledger"
	"github.com/firebreak-dev/firebreak/region/machine"
)

// withTraits returns a started machine. traits is the text between the braces of their object.
func withTraits(id, traits string) machine.Input {
	m := in(id, claim.Started)
	m.Machine.Metadata = `{"firebreak":{` + traits + `}}`
	return m
}

// restart replaces the ledger and the remover, as a restart of the node does. change may be nil.
func (w *world) restart(change func(*ledger.Config)) {
	w.t.Helper()
	cfg := ledger.Config{Region: "iad", Worker: "w1", Store: w.store, Index: w.hub, Peers: w.peers, Now: func() time.Time { return w.now }}
	if change != nil {
		change(&cfg)
	}
	var err error
	if w.Ledger, err = ledger.New(cfg); err != nil {
		w.t.Fatal(err)
	}
	w.Remover = ledger.NewRemover(w.Ledger)
}

func (w *world) setDrained(drained bool, names ...fleet.MachineID) (ledger.Written, []fleet.MachineID) {
	w.t.Helper()
	out, ids, err := w.SetDrained(w.t.Context(), names, drained)
	if err != nil {
		w.t.Fatal(err)
	}
	w.settleHub()
	return out, ids
}

// isDrained reports whether readers find the trait in the row of a machine.
func (w *world) isDrained(id string) bool {
	w.t.Helper()
	m, _ := w.row(id)
	return machine.IsDrained(m.Metadata)
}

func TestDrainLastsUntilAnotherInstanceIsPublished(t *testing.T) {
	for metadata, want := range map[string]bool{
		`{"firebreak":{"instance":"1"}}`:                 true,
		`{"firebreak":{"instance":"1","drained":false}}`: true,
		`{"firebreak":{"instance":"1","Drained":true}}`:  true,
		``:                               true,
		`{"firebreak":"of the user"}`:    true,
		`{"firebreak":{"instance":"2"}}`: false,
		`{"firebreak":{"instance":"2","drained":true}}`: false,
	} {
		next := in("a", claim.Started)
		next.Machine.Metadata = metadata
		list := []machine.Input{next}
		for name, write := range map[string]func(*world) error{
			"publish":   func(w *world) error { _, err := w.Publish(t.Context(), list); return err },
			"reconcile": func(w *world) error { _, err := w.Reconcile(t.Context(), list, false); return err },
			"take over": func(w *world) error { _, _, err := w.TakeOver(t.Context(), list, 0); return err },
		} {
			w := newWorld(t)
			w.publish(withTraits("a", `"instance":"1"`))
			w.setDrained(true, "a")
			w.restart(nil)
			if err := write(w); err != nil || w.isDrained("a") != want {
				t.Errorf("%s %s: drained is %v: %v", name, metadata, !want, err)
			}
		}
	}
}

func TestDrainLastsWhenADaemonBeginsToNameInstances(t *testing.T) {
	w := newWorld(t)
	w.publish(in("a", claim.Started))
	w.setDrained(true, "a")
	if w.publish(withTraits("a", `"instance":"1"`)); !w.isDrained("a") {
		t.Error("the first instance ended the drain")
	}
}

func TestDaemonNeitherDrainsNorCausesWrites(t *testing.T) {
	w := newWorld(t)
	plain := withTraits("a", `"source":"docker"`)
	claimsDrain := withTraits("a", `"source":"docker","drained":true`)
	if w.publish(claimsDrain); w.isDrained("a") {
		t.Error("a daemon drained its machine")
	}
	for _, drained := range []bool{true, false} {
		first, _ := w.setDrained(drained, "a")
		again, _ := w.setDrained(drained, "a")
		if first.Changed != 1 || again.Changed != 0 || again.Unchanged != 1 {
			t.Errorf("drained %v: first %+v, again %+v", drained, first, again)
		}
		if n := w.publish(plain).Changed + w.publish(claimsDrain).Changed; n != 0 || w.isDrained("a") != drained {
			t.Errorf("drained %v: the daemon changed %d rows", drained, n)
		}
	}
}

func TestDrainResolvesNamesAndWritesAllOrNone(t *testing.T) {
	w := newWorld(t)
	reserved := in("reserved", claim.Started)
	reserved.Machine.Metadata = `{"firebreak":1}`
	w.publish(in("a.w1.iad", claim.Started), in("b", claim.Started), in("b.w1.iad", claim.Started), in("over", claim.Started), reserved)
	w.withdraw(claim.Withdrawn, "over")
	w.other("w2", 1, in("foreign", claim.Started).Machine)
	for name, want := range map[fleet.MachineID]any{
		"nobody": new(*ledger.UnknownError), "over": new(*ledger.UnknownError), "foreign": new(*ledger.UnknownError),
		"reserved": new(*ledger.MetadataError),
	} {
		if _, _, err := w.SetDrained(t.Context(), []fleet.MachineID{"b", name}, true); !errors.As(err, want) || w.isDrained("b") {
			t.Errorf("%s: %v; b is drained: %v", name, err, w.isDrained("b"))
		}
	}
	out, ids := w.setDrained(true, "b", "a", "a.w1.iad")
	if !slices.Equal(ids, []fleet.MachineID{"a.w1.iad", "b"}) || out.Changed != 2 || out.Unchanged != 0 || w.isDrained("b.w1.iad") {
		t.Errorf("drained %v: %+v", ids, out)
	}
}

func TestEndedRowKeepsItsDrainForADay(t *testing.T) {
	w := newWorld(t)
	a := withTraits("a", `"instance":"1"`)
	w.publish(a)
	w.setDrained(true, "a")
	pass := func(d time.Duration) {
		w.settle()
		w.now = w.now.Add(d)
		w.settle()
	}
	for range 2 { // each end has a day of its own
		w.withdraw(claim.Withdrawn, "a")
		pass(23 * time.Hour)
		if w.publish(a); !w.isDrained("a") {
			t.Fatal("the machine is not drained after its restart")
		}
		pass(time.Minute)
	}
	w.withdraw(claim.Withdrawn, "a")
	if pass(24 * time.Hour); has(w, "a") {
		t.Error("the row is there after a day")
	}
}

func TestEndedMachineCanBeUndrained(t *testing.T) {
	w := newWorld(t)
	w.publish(in("a", claim.Started))
	w.setDrained(true, "a")
	w.withdraw(claim.Withdrawn, "a")
	w.settle()
	w.setDrained(false, "a")
	w.now = w.now.Add(time.Minute)
	if w.settle(); has(w, "a") {
		t.Error("the row is still kept")
	}
}

func TestRowThatIsDrainedDuringItsRemovalStays(t *testing.T) {
	w := newWorld(t)
	w.publish(in("a", claim.Started))
	w.withdraw(claim.Withdrawn, "a")
	w.peers.during = func() {
		w.publish(in("a", claim.Started))
		w.setDrained(true, "a")
		w.withdraw(claim.Withdrawn, "a")
	}
	if w.settle(); !w.isDrained("a") {
		t.Error("the drain was removed")
	}
}

func TestKeptDrainsNeitherBusyNorStarveTheRemover(t *testing.T) {
	w := newWorld(t)
	rows := 0
	w.restart(func(c *ledger.Config) { c.Store = counted{w.store, &rows} })
	w.settle() // the next full round is a minute away
	var ids []fleet.MachineID
	for _, m := range ins(record.MaxRecords) { // as many as one round takes
		ids = append(ids, m.Machine.ID)
	}
	w.publish(ins(len(ids))...)
	w.setDrained(true, ids...)
	w.withdraw(claim.Withdrawn, ids...)
	w.peers.missing = true
	if removed, waiting := w.settle(); removed != 0 || waiting != 0 {
		t.Errorf("%d removed, %d waiting", removed, waiting)
	}
	w.peers.missing = false
	w.publish(in("z", claim.Started))
	w.withdraw(claim.Withdrawn, "z")
	rows = 0
	if removed, _ := w.settle(); removed != 1 || has(w, "z") || rows != 1 {
		t.Errorf("a round read %d rows and removed %d, want 1 each", rows, removed)
	}
}

func TestDrainOutlastsAReboot(t *testing.T) {
	w := newWorld(t)
	w.boot("1")
	w.publish(withTraits("a", `"instance":"x","boot":"1"`))
	w.setDrained(true, "a")
	w.boot("2")
	w.publish()
	if m, _ := w.row("a"); m.State != claim.Stopping || !w.isDrained("a") {
		t.Errorf("after the reboot: %+v", m)
	}
	w.publish(withTraits("a", `"instance":"x","boot":"2"`))
	if m, _ := w.row("a"); m.State != claim.Started || !w.isDrained("a") || trait.Of(m.Metadata).Result != "" {
		t.Errorf("after it is listed again: %+v", m)
	}
}
