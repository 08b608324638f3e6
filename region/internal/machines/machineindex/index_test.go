package machineindex_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
	"github.com/firebreak-dev/firebreak/region/internal/machines/machineindex"
)

func row(worker, id, app string, s claim.State) claim.Row {
	return claim.Row{Location: claim.Location{Region: "iad", Worker: fleet.Worker(worker)}, ID: fleet.MachineID(id), App: fleet.App(app), State: s, Epoch: 1}
}

func TestCountsFollowClaims(t *testing.T) {
	r := machineindex.New()
	if touch := r.Set(row("a", "1", "web", claim.Started), ""); !touch.CountsChanged {
		t.Error("a new machine changes no count")
	}
	if touch := r.Set(row("a", "1", "web", claim.Stopping), ""); touch.CountsChanged || len(touch.EndedApps) > 0 {
		t.Errorf("a new state of a claim: %+v, want no count changed and no end", touch)
	}
	r.Set(row("b", "2", "web", claim.Starting), "")
	if diff := cmp.Diff(map[fleet.App]int{"web": 2}, r.Counts()); diff != "" {
		t.Errorf("counts (-want +got):\n%s", diff)
	}
	touch := r.Set(row("a", "1", "web", claim.Ended), "")
	if diff := cmp.Diff([]fleet.App{"web"}, touch.EndedApps); diff != "" || !touch.CountsChanged {
		t.Errorf("an end: %+v", touch)
	}
	if r.Claims() != 1 || len(r.AppKeys("web")) != 2 {
		t.Errorf("%d claims, rows %v: want one claim, and the ended row still known", r.Claims(), r.AppKeys("web"))
	}
	if touch := r.Delete(machineindex.Key{Worker: "a", ID: "1"}); len(touch.EndedApps) > 0 || touch.CountsChanged {
		t.Errorf("dropping an ended row: %+v, want nothing ended", touch)
	}
}

func TestMachineThatChangesItsAppTouchesBoth(t *testing.T) {
	r := machineindex.New()
	r.Set(row("a", "1", "web", claim.Started), "")
	touch := r.Set(row("a", "1", "api", claim.Started), "")
	if diff := cmp.Diff([]fleet.App{"web", "api"}, touch.Apps); diff != "" {
		t.Errorf("apps (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff([]fleet.App{"web"}, touch.EndedApps); diff != "" {
		t.Errorf("ended (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(map[fleet.App]int{"api": 1}, r.Counts()); diff != "" {
		t.Errorf("counts (-want +got):\n%s", diff)
	}
}

func TestAnotherWorkersRowTouchesEveryRowOfTheMachine(t *testing.T) {
	r := machineindex.New()
	r.Set(row("a", "1", "web", claim.Started), "")
	touch := r.Set(row("b", "1", "web", claim.Started), "")
	if len(touch.Keys) != 2 {
		t.Errorf("keys = %v: the first claim is contested now and was not touched", touch.Keys)
	}
}

func TestTakeOverHidesAndUncounts(t *testing.T) {
	r := machineindex.New()
	if touch := r.Set(row("a", "1", "web", claim.Started), ""); touch.Handover || r.HandoverOpen("1") {
		t.Error("a lone claim is a hand-over")
	}
	b := row("b", "1", "web", claim.Started)
	b.Epoch = 2
	if touch := r.Set(b, ""); touch.CountsChanged || len(touch.Keys) != 2 || !touch.Handover {
		t.Errorf("take-over: %+v, want both rows touched and no count changed", touch)
	}
	if got := r.OpenHandovers()["1"]; len(got) != 2 || !got[0].Current || got[1].Current || got[1].HiddenBy != b {
		t.Errorf("open hand-over %+v, want a hidden by b", got)
	}
	if touch := r.Delete(machineindex.Key{Worker: "a", ID: "1"}); !touch.Handover || r.HandoverOpen("1") || r.Counts()["web"] != 1 {
		t.Errorf("%+v, open %v: the hand-over goes on after the old copy ended", touch, r.HandoverOpen("1"))
	}
	b.MovedTo = "ams/c"
	if r.Set(b, ""); !r.HandoverOpen("1") {
		t.Error("a machine that is to move is no open hand-over")
	}
}

func TestDeletingAnUnknownRowNamesItsKey(t *testing.T) {
	k := machineindex.Key{Worker: "a", ID: "1"}
	if touch := machineindex.New().Delete(k); len(touch.Keys) != 1 || touch.Keys[0] != k {
		t.Errorf("keys = %v, want %v", touch.Keys, k)
	}
}

// An index depends only on its current rows, not on earlier ones.
func TestIndexDependsOnItsRowsAlone(t *testing.T) {
	seeded.Check(t, func(t *rapid.T) {
		r := machineindex.New()
		last := map[machineindex.Key]claim.Row{}
		for range rapid.IntRange(0, 60).Draw(t, "steps") {
			k := machineindex.Key{
				Worker: fleet.Worker(rapid.SampledFrom([]string{"a", "b", "c"}).Draw(t, "worker")),
				ID:     fleet.MachineID(rapid.SampledFrom([]string{"1", "2"}).Draw(t, "id")),
			}
			if rapid.IntRange(0, 3).Draw(t, "drop") == 0 {
				delete(last, k)
				r.Delete(k)
				continue
			}
			c := row(string(k.Worker), string(k.ID), rapid.SampledFrom([]string{"web", "api"}).Draw(t, "app"), claim.State(rapid.IntRange(1, int(claim.Ended)).Draw(t, "state")))
			c.Epoch = rapid.Uint64Range(1, 3).Draw(t, "epoch")
			last[k] = c
			r.Set(c, "")
		}
		fresh := machineindex.New()
		for _, c := range last {
			fresh.Set(c, "")
		}
		if diff := cmp.Diff(fresh.Counts(), r.Counts()); diff != "" {
			t.Fatalf("counts (-fresh +got):\n%s", diff)
		}
		if diff := cmp.Diff(fresh.AllKeys(), r.AllKeys()); diff != "" || fresh.Claims() != r.Claims() {
			t.Fatalf("keys (-fresh +got), claims %d and %d:\n%s", fresh.Claims(), r.Claims(), diff)
		}
		for _, app := range []fleet.App{"web", "api"} {
			if diff := cmp.Diff(fresh.AppKeys(app), r.AppKeys(app)); diff != "" {
				t.Fatalf("app %s (-fresh +got):\n%s", app, diff)
			}
		}
		if diff := cmp.Diff(fresh.OpenHandovers(), r.OpenHandovers()); diff != "" {
			t.Fatalf("open hand-overs (-fresh +got):\n%s", diff)
		}
		claims := map[fleet.Worker]int{"a": 0, "b": 0, "c": 0}
		for k, c := range last {
			if c.IsClaim() {
				claims[k.Worker]++
			}
		}
		for w, want := range claims {
			if got := r.ClaimsOf(w); got != want {
				t.Fatalf("worker %s has %d claims, want %d", w, got, want)
			}
		}
		if diff := cmp.Diff(fresh.Workers(), r.Workers()); diff != "" {
			t.Fatalf("workers (-fresh +got):\n%s", diff)
		}
	})
}

func TestRemovableEndsOmitDestroyedMachines(t *testing.T) {
	r := machineindex.New()
	for id, change := range map[string]func(*claim.Row){
		"runs":      func(e *claim.Row) { e.State = claim.Started },
		"destroyed": func(e *claim.Row) { e.EndReason = claim.Destroyed },
		"over":      func(e *claim.Row) { e.Epoch = 2 },
		"again":     func(*claim.Row) {},
	} {
		e := row("a", id, "web", claim.Ended)
		change(&e)
		r.Set(e, "")
	}
	r.Set(row("a", "again", "web", claim.Started), "")
	if diff := cmp.Diff([]fleet.MachineID{"over"}, r.RemovableEnds("a")); diff != "" {
		t.Errorf("passing ends (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff([]fleet.MachineID{"destroyed", "over"}, r.Ends("a")); diff != "" {
		t.Errorf("all ends (-want +got):\n%s", diff)
	}
	r.Delete(machineindex.Key{Worker: "a", ID: "over"})
	if got := r.RemovableEnds("a"); len(got) > 0 {
		t.Errorf("%v are passing after their rows went", got)
	}
}

func TestAMachineTakesLittleMemory(t *testing.T) {
	const machines, most = 24_000, 200
	live := func() int {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc)
	}
	before, r := live(), machineindex.New()
	for i := range machines {
		record := strings.Fields(fmt.Sprintf("worker-%d machine-%d app-%d %0300d", i%4, i, i%900, 0))
		r.Set(row(record[0], record[1], record[2], claim.Started), at(fmt.Sprintf("192.0.2.1:%d", i)))
	}
	each := (live() - before) / r.Claims()
	if t.Logf("%d bytes a machine", each); each > most {
		t.Errorf("want at most %d", most)
	}
	runtime.KeepAlive(r)
}
