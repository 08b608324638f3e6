package grpcapi

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Limits of the users' queries that come through routers, for all routers together.
const (
	routerReaders    = 2   // of the store's four; the others stay free for the node's own clients
	maxRouterWaiters = 128 // more are refused at once
)

var errRoutersBusy = status.Errorf(codes.ResourceExhausted,
	"the gateway is busy: it runs %d queries from routers at once; try again later, or run fewer slow queries", routerReaders)

// routerQueue admits queries in the order of their arrival. The zero value is empty. Safe for
// concurrent use.
type routerQueue struct {
	once    sync.Once
	running chan struct{} // one element for each admitted query
	waiting atomic.Int32
}

// enter waits until a query may run, for patience at most. The caller calls leave once the query
// has released its reader. The error is never a timeout, which a router would blame on the region.
func (q *routerQueue) enter(ctx context.Context, patience time.Duration) (leave func(), err error) {
	q.once.Do(func() { q.running = make(chan struct{}, routerReaders) })
	leave = func() { <-q.running }
	select {
	case q.running <- struct{}{}:
		return leave, nil
	default:
	}
	defer q.waiting.Add(-1)
	if q.waiting.Add(1) > maxRouterWaiters {
		return nil, errRoutersBusy
	}
	select {
	case q.running <- struct{}{}:
		return leave, nil
	case <-time.After(patience):
	case <-ctx.Done():
		if errors.Is(ctx.Err(), context.Canceled) {
			return nil, grpcError(ctx.Err())
		}
	}
	return nil, errRoutersBusy
}
