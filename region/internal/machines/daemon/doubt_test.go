package daemon_test

import (
	"testing"
	"testing/synctest"
	"time"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

func TestDaemonIsSilentWhileItIsGoneOrMissesItsHeartbeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRegistry(nil)
		expect := func(when string, want bool) {
			t.Helper()
			if got := r.IsSilent(); got != want {
				t.Errorf("%s: %t, want %t", when, got, want)
			}
		}
		expect("at the start", true)
		disconnect := connect(t, r, true)
		time.Sleep(time.Hour)
		expect("a daemon that has promised no heartbeats", false)
		disconnect()
		expect("it has left", true)

		if _, err := r.Connect(&regionv1.InstructionsRequest{Exclusive: true, Heartbeat: true}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second)
		expect("one heartbeat is late", false)
		time.Sleep(2 * time.Second)
		expect("it hangs", true)
		if err := r.Report(nil); err != nil {
			t.Fatal(err)
		}
		expect("it reports", false)
	})
}
