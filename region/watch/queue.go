package watch

import (
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// queue has the changed keys that a session has not sent yet. A key is queued once,
// however often it changes. If the queue exceeds its limit, it is emptied and marked as
// overflowed, and the client gets a new snapshot.
type queue struct {
	order      []record.Key
	has        map[record.Key]struct{} // nil while the queue is empty, as most are, or has only a snapshot
	limit      int
	overflowed bool
	promoted   int // keys that have gone to the front since the last take
}

// add queues k. It reports whether the queue overflowed just now.
func (q *queue) add(k record.Key) bool {
	if q.has == nil && len(q.order) > 0 {
		q.indexSnapshot()
	}
	if _, ok := q.has[k]; ok || q.overflowed {
		return false
	}
	if len(q.order) >= q.limit {
		q.order, q.has, q.overflowed = nil, nil, true
		return true
	}
	if q.has == nil {
		q.has = map[record.Key]struct{}{}
	}
	q.order = append(q.order, k)
	q.has[k] = struct{}{}
	return false
}

func (q *queue) indexSnapshot() {
	q.has = make(map[record.Key]struct{}, len(q.order))
	for _, k := range q.order {
		q.has[k] = struct{}{}
	}
}

// maxPromoted limits the keys that go to the front between two takes, because each costs a pass over the queue.
const maxPromoted = 16

// promote moves a queued key to the front, unless the next batch has it anyway.
func (q *queue) promote(k record.Key) {
	if len(q.order) <= batchSize || q.promoted >= maxPromoted {
		return
	}
	q.promoted++
	if i := slices.Index(q.order, k); i >= 0 {
		copy(q.order[1:i+1], q.order[:i])
		q.order[0] = k
	}
}

// restart begins a snapshot: it puts keys before the pending changes, and raises the
// limit by len(keys). The keys must all differ, and the queue keeps the slice. Most snapshots are sent
// before anything changes, and then need no map.
func (q *queue) restart(keys []record.Key) {
	waiting := q.order
	*q = queue{order: keys, limit: queueLimit + len(keys), overflowed: q.overflowed}
	for _, k := range waiting {
		q.add(k)
	}
}

// takeFirst removes and returns up to n keys.
func (q *queue) takeFirst(n int) []record.Key {
	q.promoted = 0
	if n >= len(q.order) {
		all := q.order
		q.order = nil
		q.has = nil
		return all
	}
	out := q.order[:n:n]
	q.order = q.order[n:]
	for _, k := range out {
		delete(q.has, k)
	}
	return out
}
