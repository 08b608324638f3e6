// Package edgewait waits until the edges of a region serve some machines, or have stopped serving them:
// `firebreak wait --served`, --gone and --ready. It talks only to one region node, so it works at a worker.
//
// The node asks the edges that are connected to the region, and a router tells it which others should be. An
// edge that should answer and does not keeps the wait from succeeding. So does having no edge at all.
// The router is asked beside the wait, so a slow or silent one delays it by a second at most.
//
// A Judge asks the same edges how new machines answer: `firebreak wait --verdict` and `firebreak deploy`.
package edgewait

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// Goal is what a wait is for.
type Goal int

// The goals.
const (
	Ready  Goal = iota + 1 // the node lists the machines as able to take traffic; no edge is asked
	Served                 // they are ready, each edge sends them traffic, and the second of their trial is over
	Gone                   // no edge sends them traffic, even as backups
)

const (
	lookEvery = 200 * time.Millisecond

	// lookTimeout limits one look. It is well above the node's own limits, so that a look names the silent edges.
	lookTimeout = 30 * time.Second
)

// Request describes a wait.
type Request struct {
	Goal    Goal
	Names   []string      // ids, or NAME for NAME.WORKER.REGION of the node's worker
	Ignored []string      // names of edges
	Timeout time.Duration // no look begins later
}

// Result is the outcome of the last look.
type Result struct {
	Reached bool     `json:"reached"`
	Edges   []string `json:"edges"`   // that have confirmed the goal
	Pending []Reason `json:"pending"` // empty if the goal is reached
	// NoRouter says that edges which are down may have been missed.
	NoRouter bool `json:"no_router,omitempty"`
}

// Reason says why the goal is not reached. At most one of Machine, Edge and Node is set.
type Reason struct {
	Machine string `json:"machine,omitempty"`
	Edge    string `json:"edge,omitempty"`
	Node    string `json:"node,omitempty"`
	Reason  string `json:"reason"`
}

// waiter holds what one wait has learned.
type waiter struct {
	Request
	finder
	roster   *roster
	deadline time.Time
	readyAt  time.Time // of the first look at which the node listed all machines as ready

	machines map[string]*regionpb.Machine // by name, as last seen
	seen     map[string]bool              // the edges that have answered
}

// Wait looks until the goal is reached or the time is over. An error means that it cannot find out.
func Wait(ctx context.Context, node regionpb.RegionServiceClient, req Request) (Result, error) {
	w := &waiter{Request: req, finder: finder{node: node}, machines: map[string]*regionpb.Machine{}, seen: map[string]bool{}}
	w.deadline = time.Now().Add(req.Timeout)
	w.roster = &roster{node: node, begun: time.Now(), asked: make(chan struct{})}
	if req.Goal != Ready {
		var listing sync.WaitGroup
		beside, stop := context.WithCancel(ctx)
		listing.Go(func() { w.roster.run(beside) })
		defer listing.Wait()
		defer stop()
	}
	for {
		r, err := w.look(ctx)
		if r.Reached && req.Goal == Served { // if no edge here checks its proxy, a foreign one is still trying the machines
			err = backoff.Wait(ctx, time.Until(w.readyAt.Add(patience.Survival+lookEvery)))
		}
		if err != nil || r.Reached || !time.Now().Before(w.deadline) {
			return r, err
		}
		if err := backoff.Wait(ctx, lookEvery); err != nil {
			return r, err
		}
	}
}

func (w *waiter) look(ctx context.Context) (Result, error) {
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	r := Result{Edges: []string{}, Pending: []Reason{}}
	if err := w.lookAtMachines(ctx, &r); err != nil {
		return r, err
	}
	if len(r.Pending) == 0 && w.Goal != Ready {
		w.readyAt = cmp.Or(w.readyAt, time.Now())
		if err := w.lookAtEdges(ctx, &r); err != nil {
			return r, fmt.Errorf("ask the edges: %w", err)
		}
	}
	r.Reached = len(r.Pending) == 0
	return r, nil
}

// add adds a reason, unless there is one about the same thing.
func (r *Result) add(p Reason) {
	if !slices.ContainsFunc(r.Pending, func(q Reason) bool { return q.Machine == p.Machine && q.Edge == p.Edge && q.Node == p.Node }) {
		r.Pending = append(r.Pending, p)
	}
}
