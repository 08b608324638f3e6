// Package cpus runs Go code on one CPU while that is enough, and on all CPUs while it is not.
//
// With a spare CPU, Go's scheduler wakes another thread whenever a goroutine passes work on. That
// takes longer than most steps of an update do. With one CPU, the next goroutine runs on the
// thread that is already awake. Calls of SQLite and of the kernel that take long still get a thread
// of their own.
package cpus

import (
	"context"
	"os"
	"runtime"
	"syscall"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/timing/beat"
)

// period is the time from one look at the load to the next.
const period = time.Second

// The load is CPU time for each second. The same work costs up to 40 % more on several CPUs, so
// the two limits are far enough apart that a steady load does not switch back and forth.
const (
	busy  = 0.7 // above it the process uses all CPUs
	quiet = 0.5 // below it the process uses one
)

// Fit follows the load of this process until ctx ends, and then gives it all CPUs back. It does
// nothing if the environment sets GOMAXPROCS.
func Fit(ctx context.Context) {
	if os.Getenv("GOMAXPROCS") != "" {
		return
	}
	fit(ctx, used, func(one bool) {
		if one {
			runtime.GOMAXPROCS(1)
		} else {
			runtime.SetDefaultGOMAXPROCS()
		}
	})
}

// fit is Fit with the source of CPU time and the switch as arguments.
func fit(ctx context.Context, used func() time.Duration, set func(one bool)) {
	defer set(false)
	one, since, before := false, time.Now(), used()
	for backoff.Wait(ctx, beat.Until(period)) == nil {
		elapsed, now := time.Since(since), used()
		if elapsed < period/2 {
			continue // too short to tell
		}
		load := float64(now-before) / float64(elapsed)
		since, before = since.Add(elapsed), now
		if one && load > busy || !one && load < quiet {
			one = !one
			set(one)
		}
	}
}

// used returns the CPU time of this process since its start.
func used() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // fails only for a wrong argument
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
