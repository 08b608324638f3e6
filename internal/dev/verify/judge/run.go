package judge

import (
	"context"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// Route is the steady traffic for one app through one proxy.
type Route struct {
	Proxy  string        // names the proxy in messages
	Region fleet.Region  // the proxy's region; if it is empty, no request counts as having left it
	App    fleet.App     // required
	Send   Sender        // required
	Every  time.Duration // the time between two requests; required

	// Serial makes each request wait for the previous answer. Otherwise requests start on time, so
	// that one hanging request cannot hide an outage.
	Serial bool
}

// Run sends requests on all routes until ctx ends, and then waits for the open ones. It calls record
// when a request has ended, from one goroutine.
func Run(ctx context.Context, record func(Result), routes ...Route) {
	results := make(chan Result)
	var senders sync.WaitGroup
	for _, route := range routes {
		senders.Go(func() { route.run(ctx, results) })
	}
	go func() {
		senders.Wait()
		close(results)
	}()
	for result := range results {
		record(result)
	}
}

// Start calls Run in the background. Stop ends it and waits for it, and may be called repeatedly.
func Start(record func(Result), routes ...Route) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { Run(ctx, record, routes...) })
	return func() {
		cancel()
		running.Wait()
	}
}

func (r *Route) run(ctx context.Context, results chan<- Result) {
	var open sync.WaitGroup
	defer open.Wait()
	tick := time.NewTicker(r.Every)
	defer tick.Stop()
	for ctx.Err() == nil {
		open.Go(func() { results <- r.Try(context.WithoutCancel(ctx)) })
		if r.Serial {
			open.Wait()
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
}

// Try sends one request on the route.
func (r *Route) Try(ctx context.Context) Result {
	sent := time.Now()
	machine, err := r.Send(ctx, r.App)
	return Result{Route: r, Sent: sent, Took: time.Since(sent), Machine: machine, Err: err}
}
