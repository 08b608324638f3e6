package fleetstatus

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/internal/directorycopy"
	"github.com/firebreak-dev/firebreak/router/monitor/health"
	"github.com/firebreak-dev/firebreak/router/monitor/history"
)

// startMonitor runs the monitor of a router whose only global node is down. It counts the questions to that node.
func startMonitor(t *testing.T, asked *atomic.Int64) *Monitor {
	start := time.Now()
	c := directorycopy.New(directorycopy.Config{Fleet: "test", Now: func() instant.Instant {
		return instant.Instant{UnixNano: time.Now().UnixNano(), Mono: time.Since(start)}
	}})
	l := NewMonitor(Config{
		Data: t.TempDir(), Directory: c, Changes: history.New(history.Config{}),
		Address: func() string { return "" },
		Globals: func() []string { return []string{"g1:1"} },
		Self:    func() *routerv1.StatusResponse { return &routerv1.StatusResponse{Node: "r1", Ready: true} },
		OnView:  func(*health.View) {},
		Ask: func(context.Context, health.Target, health.Request) health.Answer {
			asked.Add(1)
			return health.Answer{Reach: alarm.Closed}
		},
	})
	go func() { _ = l.Run(t.Context()) }()
	return l
}

// Alerts use the snapshots, whether or not somebody looks at them.
func TestEachIsAskedFourTimesAMinuteUnlessSomebodyLooks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var asked atomic.Int64
		l := startMonitor(t, &asked)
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
		l := &Monitor{roundWanted: make(chan struct{}, 1)}
		for range 64 { // select chooses at random
			wakeup.Send(l.roundWanted)
			if hurried, _ := l.waitForRound(t.Context(), time.Now().Add(-roundTimeout), roundEvery); !hurried {
				t.Fatal("the next round does not ask every node")
			}
		}
	})
}

// A page may open right after a round that nobody has asked for, and get that round's snapshot.
func TestAStreamThatBeginsWithAFreshSnapshotGetsEachRoundInTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := startMonitor(t, new(atomic.Int64))
		time.Sleep(firstRoundWait + idleRoundEvery + time.Second)
		var last uint64
		for range 5 {
			begun := time.Now()
			p, err := m.Snapshot(t.Context(), last)
			if waited := time.Since(begun); err != nil || waited > roundEvery {
				t.Fatalf("the snapshot after number %d took %v: %v", last, waited, err)
			}
			last = p.Number
		}
	})
}
