package kernel

import (
	"sync"
	"sync/atomic"
)

// EachSeed calls run with 0, 1 and so on below n, from so many goroutines, and waits for them.
// Once a call has returned false, no further call begins; all with lower numbers still end.
func EachSeed(n, workers int, run func(i int) bool) {
	var next atomic.Int64
	var wg sync.WaitGroup
	for range workers {
		wg.Go(func() {
			for i := int(next.Add(1) - 1); i < n; i = int(next.Add(1) - 1) {
				if !run(i) {
					next.Store(int64(n))
				}
			}
		})
	}
	wg.Wait()
}
