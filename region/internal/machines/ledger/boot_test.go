package ledger_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/region/internal/machines/ledger"
	"github.com/firebreak-dev/firebreak/region/table"
)

// boot restarts the node in a boot of its host.
func (w *world) boot(id string) { w.restart(func(c *ledger.Config) { c.Boot = id }) }

// wantRow checks the state of a machine, and how its result begins.
func (w *world) wantRow(id string, state claim.State, result string) {
	w.t.Helper()
	m, _ := w.row(id)
	if got := trait.Of(m.Metadata); m.State != state || !strings.HasPrefix(got.Result, result) || result != "" && got.Terminating {
		w.t.Errorf("%s is %v with %s, want %v and the result %q", id, m.State, m.Metadata, state, result)
	}
}

func TestMachinesOfEarlierBootsStopBeforeTheFirstWrite(t *testing.T) {
	w := newWorld(t)
	w.boot("1")
	terminating := withTraits("terminating", `"boot":"1","terminating":true`)
	terminating.Machine.State = claim.Stopping
	w.publish(withTraits("old", `"boot":"1","routes":["a.example"]`), terminating, in("by-hand", claim.Started))
	byHand, _ := w.row("by-hand")

	w.boot("1")
	w.publish()
	w.wantRow("old", claim.Started, "") // only the node has restarted

	w.boot("2")
	first := w.publish(withTraits("new", `"boot":"2"`))
	w.wantRow("old", claim.Stopping, "its host has rebooted")
	w.wantRow("terminating", claim.Stopping, "its host has rebooted")
	w.wantRow("new", claim.Started, "")
	end, err := w.EndEarlierBoots(t.Context())
	if err != nil || end.Machines != 2 || end.Written.Points[0].Sequence >= first.Points[0].Sequence {
		t.Errorf("the end of the boot is %+v, the first write %+v: %v", end, first, err)
	}
	if m, _ := w.row("old"); len(trait.Routes(m.Metadata)) != 1 {
		t.Errorf("the end of its boot took the route from %s", m.Metadata)
	}
	if m, _ := w.row("by-hand"); m.State != claim.Started || m.Metadata != byHand.Metadata {
		t.Errorf("a machine without a boot became %+v", m)
	}

	w.publish(withTraits("old", `"boot":"1"`))
	w.wantRow("old", claim.Stopping, "its host has rebooted")
	w.publish(withTraits("old", `"boot":"2"`))
	w.wantRow("old", claim.Started, "")
}

func TestRowsThatPeersReturnLaterStopToo(t *testing.T) {
	w := newWorld(t)
	earlier := w.Ledger // writes in place of the peers
	w.boot("2")
	w.publish()
	later := w.Ledger
	w.Ledger = earlier
	w.publish(withTraits("old", `"boot":"1"`))
	w.Ledger = later
	w.NoteReturnedRows()
	w.publish()
	w.wantRow("old", claim.Stopping, "its host has rebooted")
}

func TestShutdownHoldsAgainstTheDaemonForFiveMinutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.boot("1")
		a := withTraits("a", `"boot":"1"`)
		w.publish(a, in("by-hand", claim.Started))
		if end, err := w.EndThisBoot(t.Context()); err != nil || end.Machines != 1 {
			t.Fatalf("%+v, %v", end, err)
		}
		w.wantRow("a", claim.Stopping, "its host is shutting down")
		w.wantRow("by-hand", claim.Started, "")

		time.Sleep(5*time.Minute - time.Second)
		w.publish(a, withTraits("b", `"boot":"1"`))
		w.wantRow("a", claim.Stopping, "its host is shutting down")
		w.wantRow("b", claim.Stopping, "its host is shutting down")

		time.Sleep(time.Second)
		w.publish(a)
		w.wantRow("a", claim.Started, "")
	})
}

// A daemon need not repeat a withdrawal. Readers learn of the end from its row, so that must stay.
func TestEndOfAMachineOfAnEarlierBootIsDeletedOnlyByAReadyNode(t *testing.T) {
	w := newWorld(t)
	w.boot("1")
	w.publish(withTraits("old", `"boot":"1"`))
	ready := false
	w.restart(func(c *ledger.Config) {
		c.Boot = "2"
		c.Ready = func() bool { return ready }
		c.Now = func() time.Time { return w.now }
	})
	remover := ledger.NewRemover(w.Ledger)
	sweep := func() {
		for range 2 {
			w.now = w.now.Add(time.Hour)
			if _, _, err := remover.RemoveEnded(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
	}
	w.publish(withTraits("new", `"boot":"2"`))
	w.withdraw(claim.Withdrawn, "old", "new")
	sweep()
	w.wantRow("old", claim.Ended, "")
	if m, found := w.row("new"); found {
		t.Errorf("a machine of this boot has stayed: %+v", m)
	}

	ready = true
	sweep()
	if m, found := w.row("old"); found {
		t.Errorf("a ready node has kept %+v", m)
	}
}

// A stored row of a daemon may lack its boot. The row of its worker then says that it has a daemon.
func TestStoredMachinesOfADaemonEndWithTheNextBoot(t *testing.T) {
	for hasDaemon, want := range map[bool]claim.State{true: claim.Stopping, false: claim.Started} {
		w := newWorld(t)
		w.publish(in("old", claim.Started), withTraits("fixed", `"fixed":true`), withTraits("elsewhere", `"source":"consul"`))
		w.restart(func(c *ledger.Config) {
			c.Boot = "1"
			c.Restored = func(context.Context) (table.RestoreState, bool, error) {
				return table.RestoreState{HasDaemon: hasDaemon}, false, nil
			}
		})
		w.publish()
		w.wantRow("old", claim.Started, "")
		w.boot("2")
		w.publish()
		w.wantRow("old", want, "")
		w.wantRow("fixed", claim.Started, "")
		w.wantRow("elsewhere", claim.Started, "")
	}
}
