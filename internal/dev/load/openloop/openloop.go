// Package openloop starts operations at a fixed rate, whether or not earlier ones have
// ended. The latency of an operation counts from when it was due, so it includes the
// time that it waited for a free worker.
package openloop

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// Config of a load.
type Config struct {
	Rate     float64       // operations per second; required
	Duration time.Duration // of arrivals; required
	Workers  int           // operations at once; zero means 64. Beyond it they wait, and are late
	// All begins every operation, even after Duration. Otherwise a stall near the end leaves the
	// slowest operations unsent, and percentiles lack them.
	All bool
	// Each is called after every operation, by one goroutine at a time. Nil is not
	// called.
	Each func(latency time.Duration, err error)
}

// Report counts the operations of a load.
type Report struct {
	Latency Sample // of operations that succeeded
	Sent    uint64 // were begun
	Failed  uint64
	Unsent  uint64 // were due and not begun before the end
	First   error  // of the first that failed
	Took    time.Duration
}

// Operation gets its number, from 0, and the time when it was due.
type Operation func(ctx context.Context, i uint64, due time.Time) error

// Run calls do at the rate until the duration is over or ctx ends, and waits until all
// calls have returned. It fails only for a bad Config.
func Run(ctx context.Context, cfg Config, do Operation) (*Report, error) {
	if cfg.Rate <= 0 || cfg.Rate > 1e7 {
		return nil, fmt.Errorf("load: rate %v must be from 0 to 10,000,000 per second", cfg.Rate)
	}
	if cfg.Workers == 0 {
		cfg.Workers = 64
	}
	if cfg.Workers < 0 || cfg.Duration <= 0 {
		return nil, errors.New("load: the number of workers and the duration must be above zero")
	}
	start := time.Now()
	busy := make(chan struct{}, cfg.Workers) // an operation without a free worker waits, and is late
	operations := make(chan arrival)
	var mu sync.Mutex // guards out
	out := &Report{}
	var workers sync.WaitGroup
	for range cfg.Workers {
		workers.Go(func() {
			for t := range operations {
				err := do(ctx, t.i, t.due)
				took := time.Since(t.due)
				<-busy
				mu.Lock()
				out.add(took, err, cfg.Each)
				mu.Unlock()
			}
		})
	}
	sent, unsent := offer(ctx, cfg, start, busy, operations)
	close(operations)
	workers.Wait()
	out.Sent, out.Unsent, out.Took = sent, unsent, time.Since(start)
	return out, nil
}

// arrival is an operation that is due.
type arrival struct {
	i   uint64 // counts from 0
	due time.Time
}

func (r *Report) add(took time.Duration, err error, each func(time.Duration, error)) {
	if err != nil {
		r.Failed++
		if r.First == nil {
			r.First = err
		}
	} else {
		r.Latency.Add(took)
	}
	if each != nil {
		each(took, err)
	}
}

// grace is how long after the end an operation still waits for a free worker.
const grace = 250 * time.Millisecond

// offer hands operations to the workers when they are due. It adds an element to busy for each.
func offer(ctx context.Context, cfg Config, start time.Time, busy chan<- struct{}, operations chan<- arrival) (sent, unsent uint64) {
	end := ctx.Done()
	var over <-chan time.Time
	if !cfg.All {
		over = time.After(cfg.Duration + grace)
	}
	for i := uint64(0); ; i++ {
		at := time.Duration(float64(i) / cfg.Rate * float64(time.Second))
		if at >= cfg.Duration {
			return i, 0
		}
		due := start.Add(at)
		if !waitUntil(due, end) {
			return i, 0
		}
		if ctx.Err() == nil && len(busy) < cap(busy) { // even after the end: this process may have stalled
			busy <- struct{}{}
			operations <- arrival{i, due}
			continue
		}
		select {
		case busy <- struct{}{}:
			operations <- arrival{i, due}
		case <-end:
			return i, missed(cfg, start, i)
		case <-over:
			return i, missed(cfg, start, i)
		}
	}
}

// exact is how long before an operation the kernel takes over from Go's timers, which
// may be a millisecond late. That would count as latency.
const exact = 2 * time.Millisecond

// waitUntil waits until due, or reports false if the end comes before.
func waitUntil(due time.Time, end <-chan struct{}) bool {
	if d := time.Until(due) - exact; d > 0 {
		select {
		case <-time.After(d):
		case <-end:
			return false
		}
	}
	if d := time.Until(due); d > 0 {
		rest := unix.NsecToTimeval(d.Nanoseconds())
		_, _ = unix.Select(0, nil, nil, nil, &rest)
	}
	if d := time.Until(due); d > 0 { // a signal ended the wait, or time is simulated
		<-time.After(d)
	}
	return true
}

// missed counts the operations that were due by now and have not begun.
func missed(cfg Config, start time.Time, begun uint64) uint64 {
	due := uint64(min(time.Since(start), cfg.Duration).Seconds() * cfg.Rate)
	return max(due, begun) - begun
}
