package router

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	"github.com/firebreak-dev/firebreak/internal/serve/control"
	"github.com/firebreak-dev/firebreak/internal/serve/facts"
	"github.com/firebreak-dev/firebreak/internal/testkit/certtest"
	"github.com/firebreak-dev/firebreak/router/monitor/health"
	"github.com/firebreak-dev/firebreak/router/monitor/history"
)

func loadIdentity(t *testing.T) *identity.Source {
	t.Helper()
	return certtest.New(t, "test").Source(identity.ID{Role: identity.Router, Name: "r1"})
}

// Alerts use the snapshots, whether or not somebody looks at them.
func TestEachIsAskedFourTimesAMinuteUnlessSomebodyLooks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		switches, err := control.Open("", nil)
		if err != nil {
			t.Fatal(err)
		}
		start := time.Now()
		c := newDirectoryCopy("test", func() instant.Instant {
			return instant.Instant{UnixNano: time.Now().UnixNano(), Mono: time.Since(start)}
		})
		s := &service{cfg: Config{Identity: loadIdentity(t)}, control: switches, directory: c, regions: newRegions(&regions{})}
		s.hub = idleHub(s)
		if s.facts, err = facts.New(facts.Config{Identity: s.cfg.Identity}); err != nil {
			t.Fatal(err)
		}
		var asked atomic.Int64
		s.cfg.Globals, s.cfg.Data = []string{"g1:1"}, t.TempDir()
		l := newMonitor(s, history.New(history.Config{}), func(context.Context, health.Target, health.Request) health.Answer {
			asked.Add(1)
			return health.Answer{Reach: alarm.Closed}
		})
		go func() { _ = l.run(t.Context()) }()
		time.Sleep(time.Hour)
		if n := asked.Swap(0); n < 230 || n > 250 {
			t.Errorf("asked %d times in an hour in which nobody looked", n)
		}
		first, err := l.Snapshot(t.Context(), 0)
		if err != nil || len(first.Fleet.Alarms) == 0 {
			t.Fatalf("%+v, %v; want an alarm about the global node", first, err)
		}
		time.Sleep(time.Hour)
		if n := asked.Load(); n < 230 || n > 250 {
			t.Errorf("asked %d times in the hour after one look", n)
		}
		if next, err := l.Snapshot(t.Context(), first.Number); err != nil || next.Number <= first.Number || time.Since(next.At) > roundEvery {
			t.Errorf("an hour later: %+v, %v", next, err)
		}
	})
}

// While something hangs, each round outlasts the pause. A user must not wait for several of them.
func TestAUserWhoWaitsGetsTheRoundAfterALongOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &monitor{roundWanted: make(chan struct{}, 1)}
		for range 64 { // select chooses at random
			wakeup.Send(l.roundWanted)
			if hurried, _ := l.waitForRound(t.Context(), time.Now().Add(-roundTimeout), roundEvery); !hurried {
				t.Fatal("the next round does not ask every node")
			}
		}
	})
}
