package memory

import (
	"context"
	"os"
	"runtime"
	"runtime/debug"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/beat"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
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
		tighten(ctx, most, readHeap, collections(ctx), func(percent int) { debug.SetGCPercent(percent) })
	}
}

// collections returns a channel that gets a value after each garbage collection, until ctx ends.
func collections(ctx context.Context) <-chan struct{} {
	collected := make(chan struct{}, 1)
	var await func()
	await = func() {
		garbage := new(*byte) // a small object without pointers could share its block with a live one
		runtime.AddCleanup(garbage, func(struct{}) {
			wakeup.Send(collected)
			if ctx.Err() == nil {
				await()
			}
		}, struct{}{})
	}
	await()
	return collected
}

// tighten is Tighten with the source of figures and the setting as arguments. It sets the percentage every
// second. After a collection it may raise it earlier, or a burst would begin with a second of collections.
func tighten(ctx context.Context, most int, read func() heap, collected <-chan struct{}, set func(percent int)) {
	defer set(defaultPercent)
	percent, before := defaultPercent, read()
	second := beat.Next(time.Second)
	for {
		least := leastPercent
		isDue := false
		select {
		case <-ctx.Done():
			return
		case <-collected:
			least = percent
		case <-second:
			isDue = true
		}
		now := read()
		garbage := max(min(collectEvery*(now.allocated-before.allocated), now.live*uint64(most)/100), leastGarbage)
		if next := int(min(max(100*garbage/max(now.live, 1), uint64(least)), defaultPercent)); next != percent {
			percent = next
			set(percent)
		}
		if isDue {
			before = now
			second = beat.Next(time.Second)
		}
	}
}
