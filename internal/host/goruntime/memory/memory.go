// Package memory gives the memory that a burst of work took back to the system, once the burst is
// over.
//
// Go collects garbage when its heap has doubled, so a process that falls quiet keeps up to twice its
// largest heap for minutes. The C library keeps what SQLite has freed forever.
//
// [Tighten] also limits the growth of the heap between two collections. While a process allocates
// little, its heap grows by 15 % or 8 MiB, whichever is more. Under load it may double, or grow by
// 35 % on a global node, 50 % on an edge and 60 % on a router. GOGC in the environment replaces
// that rule.
package memory

import (
	"context"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/timing/beat"
)

// period is the time from one look at the heap to the next.
const period = 5 * time.Second

// leastGarbage is how many bytes a small process allocates before a release is worth its cost.
const leastGarbage = 8 << 20

// trimPeriods is the number of periods between two trims of the C heap. Without them, a process that
// is never quiet keeps all that SQLite has freed. SQLite may wait for a trim, which takes 10 to 25 ms
// for a fragmented heap of 100 MB.
const trimPeriods = 6

// Release returns unused memory to the system until ctx ends: Go's whenever this process has become
// quiet, and the C library's regularly too.
func Release(ctx context.Context) { run(ctx, readHeap, debug.FreeOSMemory, trimC) }

// heap describes Go's heap, in bytes.
type heap struct {
	allocated uint64 // since the start of the process
	live      uint64 // at the last collection
}

// run is Release with the source of figures and its two actions as arguments.
//
// A release costs a collection, whose time grows with the live heap. So it waits until the process
// has allocated half of that, and for a period in which it allocates little. Under a steady load
// there are at least four periods between two releases.
//
// Some data of a burst expires only after that release. So a heap that has shrunk by an eighth
// since then gets another.
func run(ctx context.Context, read func() heap, release, trim func()) {
	var released, before heap // after the last release, and a period ago
	for periods := 1; backoff.Wait(ctx, beat.Until(period)) == nil; periods++ {
		now := read()
		worth := max(now.live/2, leastGarbage)
		quiet := now.allocated-before.allocated < worth/4
		shrunk := now.live+max(released.live/8, leastGarbage) <= released.live
		switch {
		case quiet && (shrunk || now.allocated-released.allocated >= worth):
			release()
			trim()
			released = read()
		case periods%trimPeriods == 0:
			trim()
		}
		before = now
	}
}

func readHeap() heap {
	samples := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/heap/live:bytes"}}
	metrics.Read(samples)
	return heap{allocated: samples[0].Value.Uint64(), live: samples[1].Value.Uint64()}
}
