package regionclient

import (
	"context"
	"time"

	"golang.org/x/time/rate"
	"google.golang.org/grpc/codes"

	"github.com/firebreak-dev/firebreak/internal/serve/sql/ownquery"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/plan"
)

// bulkhead has the limits of one kind of request to a region. The router's own requests have one
// and users' queries another, so that no dashboard can make a lookup wait or fail. A third is for
// names that anyone can make up: see Unlisted.
type bulkhead struct {
	inFlight chan struct{} // one element per running request, at most maxAsks
	hedges   *rate.Limiter
	lookups  *rate.Limiter // see Client.AllowUnprovenLookup
	breaker  plan.Breaker  // guarded by Client.mu
}

func newBulkhead() *bulkhead {
	return &bulkhead{
		inFlight: make(chan struct{}, maxAsks), hedges: rate.NewLimiter(hedgeRate, hedgeBurst), lookups: rate.NewLimiter(lookupRate, lookupBurst),
	}
}

type unlistedKey struct{}

// Unlisted returns a context for questions about an app that the directory has nowhere. They neither
// fill the limits of other requests, nor open their circuit breakers.
func Unlisted(ctx context.Context) context.Context {
	return context.WithValue(ctx, unlistedKey{}, true)
}

// bulkheadOf returns the limits of a request.
func (c *Client) bulkheadOf(ctx context.Context) *bulkhead {
	if ctx.Value(unlistedKey{}) != nil {
		return c.unlisted
	}
	if ownquery.Marked(ctx) {
		return c.own
	}
	return c.users
}

// tooCostly reports whether the request has exceeded a limit. To repeat it would only occupy
// another gateway.
func (a Answer) tooCostly() bool { return a.gaveUp || a.Code == codes.ResourceExhausted }

// While a user's query is slow, the router pings its gateway.
const (
	pingSQL   = "SELECT 1 AS ping"
	pingEvery = 500 * time.Millisecond
	pingGrace = 200 * time.Millisecond // beyond the usual latency, because the query loads the gateway
)

// whenLate returns a channel that is closed when a request to the first gateway should be hedged.
// The router's own requests are hedged once they take longer than usual. A user's statement may be
// slow by itself, so it is hedged only if the gateway does not answer a ping either. The caller
// calls stop and ends ctx.
func (c *Client) whenLate(ctx context.Context, list []Gateway) (_ <-chan struct{}, stop func() bool) {
	late := make(chan struct{})
	usual := c.hedgeAfter()
	return late, time.AfterFunc(usual, func() {
		for len(list) > 1 && !ownquery.Marked(ctx) && c.ping(ctx, list[0], usual+pingGrace) {
			select {
			case <-time.After(pingEvery):
			case <-ctx.Done():
				return
			}
		}
		if ctx.Err() == nil {
			close(late)
		}
	}).Stop
}

// pingGateway reports whether a gateway's database answers within a time.
func pingGateway(ctx context.Context, g Gateway, within time.Duration) bool {
	ctx, cancel := context.WithTimeout(ownquery.Mark(ctx), within)
	defer cancel()
	stream, err := regionv1.NewRegionServiceClient(g.Conn).Query(ctx, &regionv1.QueryRequest{Sql: pingSQL})
	if err == nil {
		_, err = stream.Recv()
	}
	return err == nil
}

// recordAnswer records what an attempt says about its gateway. A user chooses the statement and
// the deadline, so the duration of a user's query says nothing, and neither does an early timeout.
func (c *Client) recordAnswer(ctx context.Context, g Gateway, a Answer, took time.Duration, err error) {
	own := ownquery.Marked(ctx)
	switch a.Code {
	case codes.DeadlineExceeded, codes.Canceled:
		if own || !a.gaveUp && took >= time.Second {
			c.RecordAttempt(g.Address, 0, cancelled(ctx, err))
		}
	case codes.Unavailable:
		c.RecordAttempt(g.Address, 0, cancelled(ctx, err))
	default:
		if own {
			c.RecordAttempt(g.Address, took, nil)
		}
	}
}
