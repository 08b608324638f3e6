package lagprobe

import (
	"sync"
	"time"
)

// longestTick is the longest time between two ticks of a process that runs.
const longestTick = 5 * time.Second

// interruptions remembers when the flow of changes to this node last resumed: after a
// pause of this process, or with a connection to a peer. Changes that were written before
// then may have come by catching up. Safe for concurrent use.
type interruptions struct {
	mu       sync.Mutex
	lastTick time.Time
	lastEnd  time.Time
}

// tick notes that the process runs. Call it every second.
func (i *interruptions) tick() {
	i.mu.Lock()
	defer i.mu.Unlock()
	now := time.Now()
	if now.Sub(i.lastTick) > longestTick {
		i.lastEnd = now
	}
	i.lastTick = now
}

// connected notes that a peer has connected.
func (i *interruptions) connected() {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.lastEnd = time.Now()
}

// since reports whether the flow was interrupted after the given time. After a pause,
// changes may arrive before the first tick.
func (i *interruptions) since(at time.Time) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	return at.Before(i.lastEnd) || time.Since(i.lastTick) > longestTick
}
