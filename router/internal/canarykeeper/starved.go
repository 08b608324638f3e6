package canarykeeper

import (
	"context"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

// A process is starved if a series of short sleeps takes ten times as long as it should.
const (
	probeSleeps  = 10
	probeSleep   = 10 * time.Millisecond
	starvedAfter = 10 * probeSleeps * probeSleep
)

// isStarved measures whether this process hardly runs.
func isStarved(ctx context.Context) bool {
	begun := time.Now()
	for range probeSleeps {
		if backoff.Wait(ctx, probeSleep) != nil {
			return false
		}
		if time.Since(begun) > starvedAfter {
			return true
		}
	}
	return false
}
