package edgewait

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

const (
	listEvery = 2 * time.Second // between two requests for the router's list of edges

	// Without a list, an edge that is down goes unnoticed. So a wait that has reached its goal gives the
	// router until these times after its start.
	nearRouterWithin = 40 * time.Millisecond // if the node has a recent outcome to fall back on
	anyRouterWithin  = time.Second           // otherwise
)

// roster gets a router's list of edges beside a wait. Safe for concurrent use.
type roster struct {
	node  regionpb.RegionServiceClient
	begun time.Time
	asked chan struct{} // closed when the first request has ended

	mu   sync.Mutex
	list *regionpb.ListEdgesResponse // the latest; nil if no router has answered
	err  error                       // of the node, not of a router
}

// run keeps the list current until ctx ends.
func (r *roster) run(ctx context.Context) {
	r.ask(ctx)
	close(r.asked)
	for backoff.Wait(ctx, listEvery) == nil {
		r.ask(ctx)
	}
}

func (r *roster) ask(ctx context.Context) {
	list, err := r.node.ListEdges(ctx, &regionpb.ListEdgesRequest{})
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case err == nil:
		r.list = list
	case status.Code(err) != codes.Unavailable && ctx.Err() == nil:
		r.err = err
	}
}

// current returns the list so far, or nil.
func (r *roster) current() (*regionpb.ListEdgesResponse, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.list, r.err
}

// final is current for a wait that is about to end. While the first request runs, it takes the node's
// recent outcome, or else waits for anyRouterWithin.
func (r *roster) final(ctx context.Context) (*regionpb.ListEdgesResponse, error) {
	if r.awaitFirst(ctx, nearRouterWithin) {
		return r.current()
	}
	limited, cancel := context.WithTimeout(ctx, anyRouterWithin)
	defer cancel()
	recent, err := r.node.ListEdges(limited, &regionpb.ListEdgesRequest{Recent: true})
	if err == nil || status.Code(err) == codes.Unavailable {
		return recent, nil
	}
	r.awaitFirst(ctx, anyRouterWithin)
	return r.current()
}

// awaitFirst reports whether the first request ends within a time after the start of the wait.
func (r *roster) awaitFirst(ctx context.Context, within time.Duration) bool {
	select {
	case <-r.asked:
	case <-ctx.Done():
	case <-time.After(time.Until(r.begun.Add(within))):
	}
	select {
	case <-r.asked:
		return true
	default:
		return false
	}
}
