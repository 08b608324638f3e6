package runner

import (
	"sync"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
)

// queue holds changesets for one goroutine, which drains all of them at once, so that
// changesets that come together share a frame or a commit. Safe for concurrent use.
type queue struct {
	ready chan struct{} // has a token if the queue may have changesets

	mu    sync.Mutex
	cs    []record.Changeset
	size  int                 // of all, in bytes of memory
	sizes map[record.Node]int // of those of each node
}

// Limits of a queue, in bytes of memory.
const (
	maxQueue = 64 << 20
	maxShare = 8 << 20 // for changesets of one node
)

func newQueue() *queue {
	return &queue{ready: make(chan struct{}, 1), sizes: map[record.Node]int{}}
}

// put adds a changeset. It returns false if the queue is full.
func (q *queue) put(c record.Changeset) bool {
	size := sizeOf(c)
	q.mu.Lock()
	of := q.sizes[c.Incarnation.Node]
	fits := len(q.cs) == 0 || q.size+size <= maxQueue && of+size <= maxShare
	if fits {
		q.cs, q.size, q.sizes[c.Incarnation.Node] = append(q.cs, c), q.size+size, of+size
	}
	q.mu.Unlock()
	if fits {
		wakeup.Send(q.ready)
	}
	return fits
}

// drain empties the queue and returns what was in it.
func (q *queue) drain() []record.Changeset {
	q.mu.Lock()
	defer q.mu.Unlock()
	select {
	case <-q.ready: // its changesets are taken now
	default:
	}
	cs := q.cs
	q.cs, q.size = nil, 0
	clear(q.sizes)
	return cs
}

func (q *queue) bytes() (changesets, bytes int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.cs), q.size
}

// sizeOf estimates the memory that a changeset takes, in bytes.
func sizeOf(c record.Changeset) int {
	size := 256
	for _, r := range c.Records {
		size += 128 + len(r.Key) + len(r.Order) + len(r.Cells)
	}
	return size
}
