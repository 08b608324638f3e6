// Package kernel runs the replication cores that ship in virtual time and one
// goroutine, over links and nodes that can fail. It knows nothing of machines,
// reports and routers.
//
// Everything random comes from streams that are named: a stream depends on the
// seed and its name alone, so what happens on one link changes nothing on
// another. Equal seeds give equal traces, on any number of processors.
package kernel

import (
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"sync/atomic"
	"time"
)

// Scheduler has virtual time, and the events to come. Not safe for concurrent use.
type Scheduler struct {
	Traces map[string]Trace                     // by subject
	Listen func(what, subject string, b []byte) // called with each Note; may be nil

	seed    uint64
	now     time.Duration
	events  events
	added   uint64 // events so far
	streams map[string]*rand.Rand
	done    uint64
	err     error        // the first one of Fail
	clock   atomic.Int64 // now, for goroutines of what is simulated
}

// NewScheduler returns one without events.
func NewScheduler(seed uint64) *Scheduler {
	return &Scheduler{seed: seed, streams: map[string]*rand.Rand{}, Traces: map[string]Trace{}}
}

// Now returns the time since the world began.
func (w *Scheduler) Now() time.Duration { return w.now }

// Clock is Now, and safe for concurrent use.
func (w *Scheduler) Clock() time.Duration { return time.Duration(w.clock.Load()) }

// Events returns how many things have happened.
func (w *Scheduler) Events() uint64 { return w.done }

// Stream returns the source of chance of a name.
func (w *Scheduler) Stream(name string) *rand.Rand {
	r := w.streams[name]
	if r == nil {
		h := fnv.New64a()
		_, _ = h.Write([]byte(name))
		r = rand.New(rand.NewPCG(w.seed, h.Sum64()))
		w.streams[name] = r
	}
	return r
}

// Life is one start of a process. What is to happen in it does not once it is
// over.
type Life struct{ over bool }

// End ends l.
func (l *Life) End() { l.over = true }

// At has something happen to a life, or to the world itself if that is nil.
// A time that has passed means now.
func (w *Scheduler) At(when time.Duration, l *Life, do func()) {
	w.added++
	w.events.push(event{max(when, w.now), w.added, l, do})
}

// After has something happen to a life after some time.
func (w *Scheduler) After(d time.Duration, l *Life, do func()) { w.At(w.now+d, l, do) }

// Fail ends the run with an error. Only the first call counts.
func (w *Scheduler) Fail(err error) {
	if w.err == nil && err != nil {
		w.err = fmt.Errorf("at %v: %w", w.now, err)
	}
}

// Failed reports whether the run has ended with an error.
func (w *Scheduler) Failed() bool { return w.err != nil }

// Run lets time pass until end, or until the run fails.
func (w *Scheduler) Run(end time.Duration) error {
	for w.err == nil && len(w.events) > 0 && w.events[0].at <= end {
		e := w.events.pop()
		w.now = e.at
		w.clock.Store(int64(e.at))
		if e.life == nil || !e.life.over {
			w.done++
			e.do()
		}
	}
	if w.err == nil {
		w.now = max(w.now, end)
	}
	return w.err
}

// Note adds to the trace of a subject: what happened to it, with which bytes.
func (w *Scheduler) Note(what, subject string, b []byte) {
	t := w.Traces[subject]
	t.Note(w.now, what, b)
	w.Traces[subject] = t
	if w.Listen != nil {
		w.Listen(what, subject, b)
	}
}

// Trace returns a checksum of all traces.
func (w *Scheduler) Trace() (sum Trace) {
	for subject, t := range w.Traces {
		t.Note(0, subject, nil)
		sum += t
	}
	return sum
}

// event is something that happens to a life.
type event struct {
	at     time.Duration
	number uint64 // events of the same time happen in the order in which they were added
	life   *Life
	do     func()
}

func (e *event) before(o *event) bool { return e.at < o.at || e.at == o.at && e.number < o.number }

// events is a binary heap with the next event first. Package heap would allocate each event.
type events []event

func (h *events) push(e event) {
	*h = append(*h, e)
	h.siftUp(len(*h)-1, e)
}

// siftUp puts e into the hole at i, or into the place of an ancestor.
func (h events) siftUp(i int, e event) {
	for ; i > 0 && e.before(&h[(i-1)/2]); i = (i - 1) / 2 {
		h[i] = h[(i-1)/2]
	}
	h[i] = e
}

// pop moves the hole from the root down to a leaf, and fills it with the last event.
func (h *events) pop() event {
	all, last := *h, len(*h)-1
	first, i := all[0], 0
	for child := 1; child < last; child = 2*i + 1 {
		if child+1 < last && all[child+1].before(&all[child]) {
			child++
		}
		all[i], i = all[child], child
	}
	all.siftUp(i, all[last])
	all[last], *h = event{}, all[:last]
	return first
}
