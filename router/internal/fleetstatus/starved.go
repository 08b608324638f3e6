package fleetstatus

import (
	"context"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
)

const (
	pulseEvery = 10 * time.Millisecond
	minStall   = 50 * time.Millisecond // a timer that is less late says nothing

	// doubtFor is how long after a starved round the router blames no other process. Circuit
	// breakers and confirmations of regions need that long to recover.
	doubtFor = coverage.MaxAge + 5*time.Second
)

// measureStalls measures for how long this process does not run. The result ends the measurement,
// and reports whether the process was starved meanwhile. It may be called again.
func measureStalls(ctx context.Context) (starved func() bool) {
	ctx, stop := context.WithCancel(context.WithoutCancel(ctx))
	begun, result := time.Now(), make(chan time.Duration)
	go func() {
		tick := time.NewTicker(pulseEvery)
		defer tick.Stop()
		var stalled time.Duration
		for last := begun; ctx.Err() == nil; last = time.Now() {
			select {
			case <-tick.C:
			case <-ctx.Done():
			}
			if gap := time.Since(last); gap > minStall {
				stalled += gap
			}
		}
		result <- stalled
	}()
	return sync.OnceValue(func() bool {
		stop()
		stalled := <-result
		return stalled > time.Second && 4*stalled > 3*time.Since(begun)
	})
}
