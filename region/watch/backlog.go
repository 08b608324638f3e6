package watch

import (
	"container/heap"
	"time"
)

// backlog has the interests in apps that wait for their snapshot, or for the changes since
// their position. The app that changed last comes first: a client that reconnects probably
// has the others as they are. Among equals the newest interest comes first, so that a single
// request does not wait for an earlier burst.
type backlog struct {
	waiting  []*interest // a heap
	arrivals uint64

	added int              // apps that the client has added since the last call of isPaused that found no pause
	pause <-chan time.Time // gets a value at the end of the pause; nil while there is none
}

// While a client adds burstApps apps or more between two rounds, the backlog waits for burstPause
// at a time: the app that changed last may be at the end of the burst.
const (
	burstApps  = 64
	burstPause = 20 * time.Millisecond
)

// isPaused reports whether the backlog waits. The caller clears b.pause when it has ended.
func (b *backlog) isPaused() bool {
	if b.pause == nil {
		if b.added >= burstApps {
			b.pause = time.After(burstPause)
		}
		b.added = 0
	}
	return b.pause != nil
}

// backlogPlace is the place of an interest in the backlog.
type backlogPlace struct {
	recency uint64 // see Hub.recency
	arrival uint64 // zero while it is not in the backlog
	index   int    // in backlog.waiting
}

func (p backlogPlace) waits() bool { return p.arrival != 0 }

// put adds an interest, or moves one that waits already.
func (b *backlog) put(in *interest, recency uint64) {
	b.remove(in)
	b.arrivals++
	in.place = backlogPlace{recency: recency, arrival: b.arrivals}
	heap.Push(b, in)
}

func (b *backlog) remove(in *interest) {
	if in.place.waits() {
		heap.Remove(b, in.place.index)
	}
}

// next takes the first interest, or returns nil.
func (b *backlog) next() *interest {
	if len(b.waiting) == 0 {
		b.waiting = nil
		return nil
	}
	return heap.Pop(b).(*interest)
}

// The methods below are for package heap.

func (b *backlog) Len() int { return len(b.waiting) }

func (b *backlog) Less(i, j int) bool {
	p, q := b.waiting[i].place, b.waiting[j].place
	return p.recency > q.recency || p.recency == q.recency && p.arrival > q.arrival
}

func (b *backlog) Swap(i, j int) {
	b.waiting[i], b.waiting[j] = b.waiting[j], b.waiting[i]
	b.waiting[i].place.index, b.waiting[j].place.index = i, j
}

func (b *backlog) Push(x any) {
	in := x.(*interest)
	in.place.index, b.waiting = len(b.waiting), append(b.waiting, in)
}

func (b *backlog) Pop() any {
	last := len(b.waiting) - 1
	in := b.waiting[last]
	b.waiting[last], in.place = nil, backlogPlace{}
	b.waiting = b.waiting[:last]
	return in
}
