package link

import (
	"context"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

// queue sends things when they are due, one after the other.
type queue struct {
	mu   sync.Mutex
	sent *sync.Cond // one was sent, or err is set
	held []late     // the first one is being sent
	size int        // bytes held
	err  error      // of the first one that could not be sent; nothing is sent afterwards
}

type late struct {
	due  time.Time
	size int // bytes
	send func() error
}

func newQueue() *queue {
	q := &queue{}
	q.sent = sync.NewCond(&q.mu)
	return q
}

// add is called with mu held.
func (q *queue) add(l late) {
	q.held = append(q.held, l)
	q.size += l.size
	if len(q.held) == 1 {
		go q.run()
	}
}

// run ends when nothing is held.
func (q *queue) run() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.held) > 0 && q.err == nil {
		first := q.held[0]
		q.mu.Unlock()
		_ = backoff.Wait(context.Background(), time.Until(first.due)) // returns no error without an end of the context
		err := first.send()
		q.mu.Lock()
		q.held, q.size = q.held[1:], q.size-first.size
		if q.err == nil {
			q.err = err
		}
		q.sent.Broadcast()
	}
}

// fail ends the queue.
func (q *queue) fail(err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.err = err
	q.sent.Broadcast()
}
