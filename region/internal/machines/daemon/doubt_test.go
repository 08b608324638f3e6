package daemon_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/internal/machines/daemon"
)

func TestDaemonIsSilentWhileItIsGoneOrMissesItsHeartbeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRegistry(nil)
		expect := func(when string, want daemon.Doubts) {
			t.Helper()
			if got := r.Doubts(); !got.Equal(want) {
				t.Errorf("%s: %+v, want %+v", when, got, want)
			}
		}
		expect("at the start", daemon.Doubts{Silent: true})
		disconnect := connect(t, r, true)
		time.Sleep(time.Hour)
		expect("a daemon that has promised no heartbeats", daemon.Doubts{})
		disconnect()
		expect("it has left", daemon.Doubts{Silent: true})

		if _, err := r.Connect(&regionv1.InstructionsRequest{Exclusive: true, Heartbeat: true}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second)
		expect("one heartbeat is late", daemon.Doubts{})
		time.Sleep(2 * time.Second)
		expect("it hangs", daemon.Doubts{Silent: true})
		err := r.Report([]*regionv1.Problem{
			{Kind: regionv1.ProblemKind_PROBLEM_KIND_SOURCE_FAILS, Source: "consul"},
			{Kind: regionv1.ProblemKind_PROBLEM_KIND_MISSING, Source: "files", Machines: []string{"a"}},
			{Kind: regionv1.ProblemKind_PROBLEM_KIND_UNSTEADY, Source: "docker", Machines: []string{"b"}},
		})
		if err != nil {
			t.Fatal(err)
		}
		expect("it reports", daemon.Doubts{Sources: []string{"consul"}, Missing: map[fleet.MachineID]bool{"a": true}})
	})
}
