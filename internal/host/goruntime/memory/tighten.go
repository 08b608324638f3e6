package memory

import (
	"context"
	"os"
	"runtime/debug"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/beat"
)

const (
	leastPercent   = 15 // of the live heap that may be garbage
	collectEvery   = 4  // seconds between two collections that the percentage aims at
	defaultPercent = 100
)

// Tighten lets a large heap grow by only 15 % before a collection while this process allocates
// little, and by up to most percent while it allocates much, until ctx ends. Go's own value is 100. It
// is for processes that keep much and change little of it. It does nothing if the environment sets GOGC.
func Tighten(ctx context.Context, most int) {
	if os.Getenv("GOGC") == "" {
		tighten(ctx, most, readHeap, func(percent int) { debug.SetGCPercent(percent) })
	}
}

// tighten is Tighten with the source of figures and the setting as arguments.
func tighten(ctx context.Context, most int, read func() heap, set func(percent int)) {
	defer set(defaultPercent)
	percent, before := defaultPercent, read()
	for {
		select {
		case <-ctx.Done():
			return
		case <-beat.Next(time.Second):
		}
		now := read()
		garbage := max(min(collectEvery*(now.allocated-before.allocated), now.live*uint64(most)/100), leastGarbage)
		if next := int(min(max(100*garbage/max(now.live, 1), leastPercent), defaultPercent)); next != percent {
			percent = next
			set(percent)
		}
		before = now
	}
}
