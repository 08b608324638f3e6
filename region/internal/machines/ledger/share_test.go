package ledger_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/region/internal/machines/ledger"
)

func (w *world) setShare(percent float64, names ...fleet.MachineID) {
	w.t.Helper()
	if _, _, err := w.SetShare(w.t.Context(), names, percent); err != nil {
		w.t.Fatal(err)
	}
	w.settleHub()
}

func (w *world) setShareBeforeStart(percent float64, names ...fleet.MachineID) {
	w.t.Helper()
	if _, _, err := w.SetShareBeforeStart(w.t.Context(), names, percent); err != nil {
		w.t.Fatal(err)
	}
	w.settleHub()
}

// shareOf returns the share that readers find in the row of a machine, or 0.
func (w *world) shareOf(id string) float64 {
	m, _ := w.row(id)
	return trait.ForTraffic(m.Metadata).MaxShare()
}

// wait lets time pass for the remover.
func (w *world) wait(d time.Duration) {
	w.settle()
	w.now = w.now.Add(d)
	w.settle()
}

func TestAShareLastsUntilAnotherInstanceIsPublished(t *testing.T) {
	w := newWorld(t)
	first := withTraits("a", `"instance":"1"`)
	w.publish(first)
	w.setShare(5, "a")
	w.restart(nil)
	if n := w.publish(first).Changed; n != 0 || w.shareOf("a") != 5 {
		t.Errorf("the same publication changed %d rows, and left the share %v", n, w.shareOf("a"))
	}
	w.withdraw(claim.Withdrawn, "a")
	w.wait(23 * time.Hour)
	if w.publish(first); w.shareOf("a") != 5 {
		t.Error("a restart of the machine ended the share")
	}
	w.publish(withTraits("a", `"instance":"2"`))
	if m, _ := w.row("a"); strings.Contains(m.Metadata, "share") {
		t.Errorf("another instance has %s", m.Metadata)
	}
}

func TestAShareHoldsFromTheFirstRowOfItsInstance(t *testing.T) {
	const id = "a.w1.iad"
	earlier := withTraits(id, `"instance":"0"`)
	for before, prepare := range map[string]func(*world){
		"no row":            func(*world) {},
		"an outdated claim": func(w *world) { w.publish(earlier) },
		"a drained end": func(w *world) {
			w.publish(earlier)
			w.setDrained(true, "a")
			w.withdraw(claim.Withdrawn, id)
		},
	} {
		for instance, want := range map[string]float64{"1": 5, "2": 0} {
			w := newWorld(t)
			prepare(w)
			w.setShareBeforeStart(5, "a@1")
			w.restart(nil)
			w.wait(time.Hour)
			w.publish(withTraits(id, `"instance":"`+instance+`"`))
			if w.shareOf(id) != want || w.isDrained(id) {
				t.Errorf("after %s, instance %s has the share %v; drained: %v", before, instance, w.shareOf(id), w.isDrained(id))
			}
		}
	}
}

func TestAShareWithoutAnInstanceWaitsTenMinutesForOneMachine(t *testing.T) {
	w := newWorld(t)
	w.setShareBeforeStart(5, "a", "late")
	w.wait(9 * time.Minute)
	if w.publish(withTraits("a.w1.iad", `"instance":"1"`)); w.shareOf("a.w1.iad") != 5 {
		t.Error("the first machine has no share")
	}
	if w.publish(withTraits("a.w1.iad", `"instance":"2"`)); w.shareOf("a.w1.iad") != 0 {
		t.Error("the second machine has the share too")
	}
	if w.wait(time.Minute); has(w, "late.w1.iad") {
		t.Error("the share still waits")
	}
}

func TestTheFullShareLeavesNothingBehind(t *testing.T) {
	w := newWorld(t)
	w.setShareBeforeStart(5, "a@1")
	w.setShare(100, "a")
	w.setShareBeforeStart(100, "never@1")
	if has(w, "never.w1.iad") {
		t.Error("a row was written for no limit")
	}
	if w.wait(time.Minute); has(w, "a.w1.iad") {
		t.Error("the row is still kept")
	}
}

func TestTheNodesShareOverridesThatOfTheDaemon(t *testing.T) {
	w := newWorld(t)
	own := withTraits("a", `"share":20`)
	for _, step := range []struct {
		name string
		do   func()
		want float64
	}{
		{"the daemon sets it", func() { w.publish(own) }, 20},
		{"the daemon removes it", func() { w.publish(in("a", claim.Started)) }, 0},
		{"the daemon claims that the node keeps it", func() { w.publish(withTraits("a", `"share":20,"share_for":"*"`)) }, 0},
		{"the node sets it", func() { w.setShare(5, "a") }, 5},
		{"the daemon sets it again", func() { w.publish(own) }, 5},
		{"the node removes it", func() { w.setShare(100, "a") }, 0},
		{"the daemon publishes again", func() { w.publish(own) }, 20},
	} {
		if step.do(); w.shareOf("a") != step.want {
			t.Errorf("%s: the share is %v, want %v", step.name, w.shareOf("a"), step.want)
		}
	}
}

func TestSharesAreSetForAllMachinesOrNone(t *testing.T) {
	w := newWorld(t)
	w.publish(in("a", claim.Started))
	if _, _, err := w.SetShare(t.Context(), []fleet.MachineID{"a", "typo"}, 5); !errors.As(err, new(*ledger.UnknownError)) {
		t.Errorf("an unknown name: %v", err)
	}
	if _, _, err := w.SetShareBeforeStart(t.Context(), []fleet.MachineID{"a", "@1"}, 5); !errors.As(err, new(*ledger.LimitError)) {
		t.Errorf("an empty name: %v", err)
	}
	if w.shareOf("a") != 0 {
		t.Error("a refused call has set a share")
	}
}
