package dbfile

import (
	"sync"
	"sync/atomic"
	"time"
)

// logSync writes commits to the disk, while other writes go on. One fsync serves all commits
// before it.
type logSync struct {
	mu     sync.Mutex
	synced uint64        // how many commits are on the disk
	now    chan struct{} // closed at the end of the current fsync; nil if there is none
	err    error         // of a failed fsync, after which no other is tried
}

// wait returns once so many commits are on the disk. Last returns the number of commits so far,
// and fsync writes the log to the disk.
func (d *logSync) wait(commits uint64, last func() uint64, fsync func() error) error {
	for {
		d.mu.Lock()
		switch {
		case d.err != nil || d.synced >= commits:
			err := d.err
			d.mu.Unlock()
			return err
		case d.now != nil:
			now := d.now
			d.mu.Unlock()
			<-now
			continue
		}
		over := make(chan struct{})
		d.now = over
		d.mu.Unlock()
		upTo := last()
		err := fsync()
		d.mu.Lock()
		d.err, d.now = err, nil
		if err == nil {
			d.synced = upTo
		}
		d.mu.Unlock()
		close(over)
	}
}

// syncTimer measures fsyncs, which must not overlap. Any goroutine may call slowest.
type syncTimer struct {
	started atomic.Pointer[time.Time] // start of the fsync in progress; nil if there is none
	last    atomic.Pointer[timedSync] // nil before the first fsync has ended
}

type timedSync struct {
	took  time.Duration
	ended time.Time
}

func (t *syncTimer) start() { t.started.Store(new(time.Now())) }

// stop returns the time since start.
func (t *syncTimer) stop() time.Duration {
	took := time.Since(*t.started.Load())
	t.last.Store(&timedSync{took, time.Now()}) // before started is cleared, so that slowest never misses this fsync
	t.started.Store(nil)
	return took
}

func (t *syncTimer) slowest() time.Duration {
	var age time.Duration
	if started := t.started.Load(); started != nil {
		age = time.Since(*started)
	}
	if last := t.last.Load(); last != nil && time.Since(last.ended) < remembered {
		return max(age, last.took)
	}
	return age
}
