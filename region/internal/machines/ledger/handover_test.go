package ledger_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/region/internal/machines/ledger"
	"github.com/firebreak-dev/firebreak/region/machine"
	"github.com/firebreak-dev/firebreak/region/table"
)

// restarted replaces the ledger of w with a new one on the same rows; copyOf returns
// the state of copies.
func (w *world) restarted(copyOf func(fleet.MachineID) claim.LocalCopy) {
	w.t.Helper()
	var err error
	w.Ledger, err = ledger.New(ledger.Config{
		Region: "iad", Worker: "w1", Store: w.store, Index: w.hub, Peers: w.peers, Now: func() time.Time { return w.now }, CopyState: copyOf,
	})
	if err != nil {
		w.t.Fatal(err)
	}
	w.Remover = ledger.NewRemover(w.Ledger)
}

func (w *world) take(in machine.Input, above uint64) ledger.TakenOver {
	w.t.Helper()
	_, taken, err := w.TakeOver(w.t.Context(), []machine.Input{in}, above)
	if err != nil {
		w.t.Fatal(err)
	}
	w.settleHub()
	return taken[0]
}

func here(id string) machine.Input {
	return machine.Input{Machine: table.Machine{Worker: "w1", ID: fleet.MachineID(id)}, Existing: true}
}

func TestTakeOverIsAboveEveryKnownEpoch(t *testing.T) {
	w := newWorld(t)
	w.other("w2", 1, table.Machine{ID: "a", App: "web", State: claim.Started, Epoch: 3})
	got := w.take(in("a", claim.Starting), 0)
	if got.Own.Epoch != 4 || len(got.Others) != 1 || got.Others[0].Location.Worker != "w2" {
		t.Errorf("taken %+v, want epoch 4 beside w2's claim", got)
	}
	w.publish(in("a", claim.Started))
	if m, _ := w.row("a"); m.Epoch != 4 || m.State != claim.Started {
		t.Errorf("published again it is %v at epoch %d", m.State, m.Epoch)
	}
	if got = w.take(here("a"), 0); got.Own.Epoch != 5 || got.Own.State != claim.Started || len(got.Others) != 0 {
		t.Errorf("taken again %+v, want epoch 5 alone", got)
	}
	if got = w.take(in("b", claim.Starting), 7); got.Own.Epoch != 8 {
		t.Errorf("epoch %d above 7", got.Own.Epoch)
	}
}

func TestHandOversAreRefusedWithWhatToDo(t *testing.T) {
	unlisted := func(fleet.MachineID) claim.LocalCopy { return claim.LocalCopy{} }
	yields := func(fleet.MachineID) claim.LocalCopy { return claim.LocalCopy{Listed: true, Yields: true} }
	take := func(in machine.Input, above uint64) func(*world) error {
		return func(w *world) error {
			_, _, err := w.TakeOver(w.t.Context(), []machine.Input{in}, above)
			return err
		}
	}
	move := func(id fleet.MachineID, to claim.Location) func(*world) error {
		return func(w *world) error { _, _, err := w.Move(w.t.Context(), id, to); return err }
	}
	destroy := func(id fleet.MachineID) func(*world) error {
		return func(w *world) error { _, _, err := w.Destroy(w.t.Context(), id, false); return err }
	}
	ams := claim.Location{Region: "ams", Worker: "w9"}
	for _, tt := range []struct {
		name string
		copy func(fleet.MachineID) claim.LocalCopy
		do   func(*world) error
		want string
	}{
		{"take-over of a destroyed machine", nil, take(in("gone", claim.Started), 0), "use another id"},
		{"take-over during a restart", unlisted, take(in("a", claim.Starting), 0), "firebreak machine confirm"},
		{"take-over while the copy stops", yields, take(here("a"), 0), "once it has stopped"},
		{"take-over without a copy", nil, take(here("none"), 0), "firebreak machine takeover none --app APP"},
		{"take-over at the highest epoch", nil, take(in("a", claim.Started), claim.DestroyEpoch-1), "use another id"},
		{"start of a job that was withdrawn as destroyed", nil, take(in("job", claim.Starting), 0), "use another id"},
		{"move of an unknown machine", nil, move("none", ams), "does not run on worker"},
		{"move of a destroyed machine", nil, move("gone", ams), "does not run on worker"},
		{"move of one that starts", nil, move("b", ams), "only a started machine can be moved"},
		{"move during a restart", unlisted, move("a", ams), "firebreak machine confirm"},
		{"move within the region", nil, move("a", claim.Location{Region: "iad", Worker: "w2"}), "run on that worker: firebreak machine takeover a --app APP"},
		{"destroy of an unknown machine", nil, destroy("none"), "not known in this region"},
		{"destroy of a contested machine", nil, destroy("twice"), "firebreak machine destroy twice --all"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			w := newWorld(t)
			w.publish(in("a", claim.Started), in("b", claim.Starting), in("twice", claim.Started), in("job", claim.Started))
			w.withdraw(claim.Destroyed, "job")
			w.other("w2", 1, table.Machine{ID: "gone", App: "web", State: claim.Ended, Why: claim.Destroyed, Epoch: claim.DestroyEpoch})
			w.other("w2", 2, table.Machine{ID: "twice", App: "web", State: claim.Started, Epoch: 1})
			if tt.copy != nil {
				w.restarted(tt.copy)
			}
			if err := tt.do(w); err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("%v, want %q", err, tt.want)
			}
		})
	}
}

func TestMoveIsUndoneByATakeOver(t *testing.T) {
	w := newWorld(t)
	w.publish(in("a", claim.Started))
	for i, want := range []int{1, 0} { // the second time the row exists
		out, own, err := w.Move(t.Context(), "a", claim.Location{Region: "ams", Worker: "w9"})
		if err != nil || own.Epoch != 1 || int(out.Changed) != want {
			t.Errorf("move %d: %+v, %d rows, %v", i+1, own, out.Changed, err)
		}
	}
	w.settleHub()
	w.publish(in("a", claim.Started))
	if m, _ := w.row("a"); m.MovedTo != "ams/w9" || m.State != claim.Started {
		t.Errorf("published again: %v, moved to %q", m.State, m.MovedTo)
	}
	w.take(here("a"), 0)
	if m, _ := w.row("a"); m.MovedTo != "" || m.Epoch != 2 {
		t.Errorf("taken back: moved to %q, epoch %d", m.MovedTo, m.Epoch)
	}
}

// After a destroy, daemons that run the machine are told to stop it, and no publish
// overwrites the destroy.
func TestDestroyHoldsWhateverComes(t *testing.T) {
	w := newWorld(t)
	w.publish(in("a", claim.Started))
	w.other("w2", 1, table.Machine{ID: "a", App: "web", State: claim.Starting, Epoch: 2})
	_, stops, err := w.Destroy(t.Context(), "a", false)
	if err != nil || len(stops) != 2 {
		t.Fatalf("stops %v, %v; want both copies", stops, err)
	}
	w.settleHub()
	if got := w.StopRequired(); len(got) != 1 || got[0] != "a" {
		t.Errorf("the daemon must stop %v, want a", got)
	}
	if out, _, err := w.Destroy(t.Context(), "a", false); err != nil || out.Changed != 0 {
		t.Errorf("destroyed again: %d rows, %v", out.Changed, err)
	}
	w.publish(in("a", claim.Stopping)) // as a daemon does that stops the machine
	var destroyed *ledger.DestroyedError
	if _, err := w.Publish(t.Context(), []machine.Input{in("a", claim.Started)}); !errors.As(err, &destroyed) {
		t.Errorf("published after the destroy: %v", err)
	}
	w.withdraw(claim.Withdrawn, "a")
	if m, _ := w.row("a"); m.Epoch != claim.DestroyEpoch || m.Why != claim.Destroyed || len(w.StopRequired()) > 0 {
		t.Errorf("%+v, refused %v", m, w.StopRequired())
	}
	// A node destroys a machine that only another worker runs.
	w.other("w2", 2, table.Machine{ID: "b", App: "api", State: claim.Started, Epoch: 1})
	if _, stops, err = w.Destroy(t.Context(), "b", false); err != nil || len(stops) != 1 {
		t.Fatalf("stops %v, %v", stops, err)
	}
	if m, _ := w.row("b"); m.App != "api" || m.Epoch != claim.DestroyEpoch || len(w.StopRequired()) > 0 {
		t.Errorf("%+v, refused %v", m, w.StopRequired())
	}
}

func TestAForwardStaysUntilTheOldCopyHasEnded(t *testing.T) {
	w := newWorld(t)
	ams := claim.Location{Region: "ams", Worker: "w9"}
	w.other("w2", 1, table.Machine{ID: "a", App: "web", State: claim.Started, Epoch: 2})
	if _, err := w.Forward(t.Context(), "a", ams, 2); err == nil {
		t.Error("an equal epoch is accepted")
	}
	if _, err := w.Forward(t.Context(), "a", ams, 3); err != nil {
		t.Fatal(err)
	}
	if removed, waiting := w.settle(); removed+waiting > 0 || !has(w, "a") {
		t.Fatalf("beside the old copy, %d rows are removed and %d wait", removed, waiting)
	}
	w.other("w2", 2, table.Machine{ID: "a", App: "web", State: claim.Ended, Why: claim.Moved, Epoch: 2})
	w.settle()
	if has(w, "a") {
		t.Error("it outlasts the old copy")
	}
}

func TestHiddenCopyEndsAsMoved(t *testing.T) {
	w := newWorld(t)
	w.peers.missing = true
	w.publish(in("a", claim.Started), in("b", claim.Started))
	w.other("w2", 1, table.Machine{ID: "a", App: "web", State: claim.Started, Epoch: 2})
	w.withdraw(claim.Withdrawn, "a", "b")
	a, _ := w.row("a")
	b, _ := w.row("b")
	if a.Why != claim.Moved || b.Why != claim.Withdrawn {
		t.Errorf("a ended as %v, b as %v", a.Why, b.Why)
	}
}

// Ids of destroyed machines become free again even if the node restarts every day.
func TestADayOfADestroyCountsOverRestarts(t *testing.T) {
	w := newWorld(t)
	w.restarted(nil)
	w.publish(in("job", claim.Started))
	w.withdraw(claim.Destroyed, "job")
	for range 3 {
		w.settle()
		if !has(w, "job") {
			t.Fatal("it was forgotten within a day")
		}
		w.restarted(nil)
		w.now = w.now.Add(9 * time.Hour)
	}
	if w.settle(); has(w, "job") {
		t.Error("it is there after a day of restarts")
	}
}
