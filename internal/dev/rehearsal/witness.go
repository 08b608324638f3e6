package rehearsal

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/audit"
)

// How often each writer and each reader calls.
const (
	writeEvery = 200 * time.Millisecond
	askEvery   = 250 * time.Millisecond
)

// witness writes at every region node, and asks every region node and router. It counts the calls
// that fail. The world's truth judges the answers.
type witness struct {
	// Set by startWitness, then constant.
	audit *audit.Auditor
	plan  devfleet.Plan
	nodes map[devfleet.Node]*watched
	stops []func()

	mu      sync.Mutex
	answers Answers
}

// watched is the witness's state of one node.
type watched struct {
	restarts atomic.Int64  // rises before and after each restart, so it is odd during one
	writing  chan struct{} // of size 1: held during a write, and by holdWrites
}

func startWitness(ctx context.Context, world devfleet.World, a *audit.Auditor) *witness {
	plan := world.Plan()
	w := &witness{audit: a, plan: plan, nodes: map[devfleet.Node]*watched{}}
	repeat := func(every time.Duration, n devfleet.Node, call func(context.Context, devfleet.Node) (Answers, error)) {
		w.stops = append(w.stops, world.Repeat(every, func(context.Context) error {
			w.count(ctx, n, call) // stop does not cancel a call, which would count as failed
			return nil
		}))
	}
	for _, n := range plan.Nodes {
		w.nodes[n] = &watched{writing: make(chan struct{}, 1)}
	}
	for _, n := range plan.Of(devfleet.Region) {
		repeat(writeEvery, n, w.write)
		repeat(askEvery, n, w.askNode)
	}
	for _, n := range plan.Of(devfleet.Router) {
		repeat(askEvery, n, w.askRouter)
	}
	return w
}

// stop waits for the calls that are under way, and returns what was counted.
func (w *witness) stop() Answers {
	for _, stop := range w.stops {
		stop()
	}
	return w.answers
}

// excuse stops counting the calls to a node until the result is called: a process that does not
// run cannot answer. Writes go on, so that some are acknowledged while the node stops.
func (w *witness) excuse(n devfleet.Node) (over func()) {
	w.nodes[n].restarts.Add(1)
	return func() { w.nodes[n].restarts.Add(1) }
}

// holdWrites stops the writes at a node until the result is called.
func (w *witness) holdWrites(n devfleet.Node) (release func()) {
	w.nodes[n].writing <- struct{}{}
	return func() { <-w.nodes[n].writing }
}

// count makes one call and counts its result, unless the node restarted meanwhile.
func (w *witness) count(ctx context.Context, n devfleet.Node, call func(context.Context, devfleet.Node) (Answers, error)) {
	before := w.nodes[n].restarts.Load()
	one, err := call(ctx, n)
	if before%2 == 1 || w.nodes[n].restarts.Load() != before {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	a := &w.answers
	a.Calls, a.Partial, a.OldestSeconds = a.Calls+1, a.Partial+one.Partial, max(a.OldestSeconds, one.OldestSeconds)
	if err != nil {
		a.Failed, a.Failure = a.Failed+1, cmp.Or(a.Failure, err.Error())
	}
}

func (w *witness) write(ctx context.Context, n devfleet.Node) (Answers, error) {
	defer w.holdWrites(n)()
	return Answers{}, w.audit.Write(ctx, n)
}

func (w *witness) askNode(ctx context.Context, n devfleet.Node) (Answers, error) {
	v, err := w.audit.AtNode(ctx, n)
	return Answers{OldestSeconds: v.Age.Seconds()}, err
}

// askRouter fails if a region has not contributed to the answer.
func (w *witness) askRouter(ctx context.Context, n devfleet.Node) (one Answers, err error) {
	a, err := w.audit.AtRouter(ctx, n, w.plan.Spec.Regions)
	for region, part := range a.Regions {
		if part.State != "live" && part.State != "stale" {
			return one, fmt.Errorf("query %v: region %s is %q: %s", n, region, part.State, part.Detail)
		}
		one.OldestSeconds = max(one.OldestSeconds, part.Age.Seconds())
	}
	if err == nil && !a.Complete {
		one.Partial = 1
	}
	return one, err
}
