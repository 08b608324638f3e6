package subscription

import (
	"context"
	"sync"

	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
)

// queue holds the watches that wait for an evaluator, in order. Each is in it at most once,
// because a watch is only added when its field running is not set.
type queue struct {
	mu      sync.Mutex
	waiting []*Watch
	more    chan struct{} // of size 1: there may be waiting watches
}

func newQueue() *queue { return &queue{more: make(chan struct{}, 1)} }

func (q *queue) push(w *Watch) {
	q.mu.Lock()
	q.waiting = append(q.waiting, w)
	q.mu.Unlock()
	wakeup.Send(q.more)
}

func (q *queue) pop() *Watch {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.waiting) == 0 {
		return nil
	}
	w := q.waiting[0]
	q.waiting[0] = nil
	if q.waiting = q.waiting[1:]; len(q.waiting) > 0 {
		wakeup.Send(q.more) // for the next evaluator
	} else {
		q.waiting = nil
	}
	return w
}

// serve refreshes the waiting watches until ctx ends.
func (q *queue) serve(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-q.more:
		}
		for w := q.pop(); w != nil && ctx.Err() == nil; w = q.pop() {
			if w.e.restIfAbandoned(w) {
				continue
			}
			if to := w.currentQueue(); to != q {
				to.push(w) // it has more to check than when it was queued
				continue
			}
			w.refresh(ctx)
		}
	}
}
