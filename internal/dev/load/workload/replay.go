package workload

import (
	"context"
	"sort"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/load/trace"
)

// Replay carries out a trace.
type Replay struct {
	Events   []trace.Event // up to Until
	Until    trace.Time    // where the trace's clock stops; trace.Never for the last event
	Speed    float64       // trace seconds per second
	Workers  int
	Progress func(now trace.Time, done int) // called now and then; required
}

const (
	tick          = 20 * time.Millisecond // between two offers of due events
	progressEvery = 5 * time.Second       // between two calls of Progress
)

// split separates the machines from before the trace from its events.
func (r Replay) split() (before, events []trace.Event) {
	n := sort.Search(len(r.Events), func(i int) bool { return r.Events[i].At > trace.Before })
	return r.Events[:n], r.Events[n:]
}

// Initial offers the machines from before the trace.
func (r Replay) Initial(ctx context.Context, sink Sink) error {
	before, _ := r.split()
	return r.offer(ctx, sink, before)
}

func (r Replay) offer(ctx context.Context, sink Sink, events []trace.Event) error {
	perWorker := make([][]devfleet.Change, r.Workers)
	for _, e := range events {
		w := trace.Place(e.ID, r.Workers)
		perWorker[w] = append(perWorker[w], devfleet.Change{ID: e.ID, App: e.App, Gone: e.Gone})
	}
	for w, changes := range perWorker {
		if len(changes) == 0 {
			continue
		}
		if err := sink.Offer(ctx, w, changes...); err != nil {
			return err
		}
	}
	return nil
}

// Run offers the events in their time and returns once all are offered. A sink that waits
// makes the replay late, never wrong: the order of each worker's events stays. It returns
// the trace time up to which everything was offered: Until, or an earlier one if ctx ended.
func (r Replay) Run(ctx context.Context, sink Sink) (trace.Time, error) {
	before, events := r.split()
	var first, last trace.Time // a trace in Unix seconds does not begin at zero
	if len(events) > 0 {
		first, last = events[0].At, events[len(events)-1].At
	}
	if r.Until == trace.Never {
		r.Until = last
	}
	t := time.NewTicker(tick)
	defer t.Stop()
	start := time.Now()
	told := start
	for done := 0; ; {
		at, now := time.Now(), last
		if ran := float64(at.Sub(start)) * r.Speed; ran < float64(last-first) {
			now = first + trace.Time(ran)
		}
		due := sort.Search(len(events), func(i int) bool { return events[i].At > now })
		if err := r.offer(ctx, sink, events[done:due]); err != nil {
			return now, stopped(ctx, err)
		}
		if done = due; done == len(events) {
			r.Progress(r.Until, len(r.Events))
			return r.Until, nil
		}
		if at.Sub(told) >= progressEvery {
			told = at
			r.Progress(now, len(before)+done)
		}
		select {
		case <-t.C:
		case <-ctx.Done():
			return now, nil
		}
	}
}
