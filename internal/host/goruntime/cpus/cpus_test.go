package cpus

import (
	"context"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyABusyProcessUsesAllCPUs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var used atomic.Int64
		var one atomic.Bool
		ctx, stop := context.WithCancel(t.Context())
		go fit(ctx, func() time.Duration { return time.Duration(used.Load()) }, one.Store)
		for i, step := range []struct {
			load float64
			one  bool
		}{{0.6, false}, {0.1, true}, {0.6, true}, {0.9, false}, {0.6, false}, {3, false}, {0, true}} {
			synctest.Wait()
			used.Add(int64(step.load * float64(period)))
			time.Sleep(period)
			if synctest.Wait(); one.Load() != step.one {
				t.Errorf("step %d: one CPU is %v after a load of %v", i, one.Load(), step.load)
			}
		}
		stop()
		if synctest.Wait(); one.Load() {
			t.Error("the process keeps one CPU after the end")
		}
	})
}

// A second of fake time takes next to no CPU time.
func TestTheEnvironmentHasPriority(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	for env, want := range map[string]int{"": 1, "3": 3} {
		t.Setenv("GOMAXPROCS", env)
		runtime.GOMAXPROCS(3)
		synctest.Test(t, func(t *testing.T) {
			go Fit(t.Context())
			time.Sleep(10 * period)
			if synctest.Wait(); runtime.GOMAXPROCS(0) != want {
				t.Errorf("with GOMAXPROCS=%q an idle process uses %d CPUs, want %d", env, runtime.GOMAXPROCS(0), want)
			}
		})
	}
}
