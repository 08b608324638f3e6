//go:build integration

package python

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

// inARow is how many answers show that the proxy uses no other machine. One that still had half of the
// traffic would be missed once in 2^30 times.
const inARow = 30

// route is serial, so the log has each app's answers in the order in which the proxy chose their machines.
func (w *world) route(app fleet.App) *judge.Route {
	return &judge.Route{
		Proxy: "proxy.py", Region: "iad", App: app, Send: judge.HTTP(w.proxy, judge.Mixed...),
		Every: 25 * time.Millisecond, Serial: true,
	}
}

func answeredBy(machines ...*machine) func(judge.Result) bool {
	return func(r judge.Result) bool {
		return slices.ContainsFunc(machines, func(m *machine) bool { return m.Machine == r.Machine })
	}
}

// awaitFirst waits until a machine answers for its app. These requests may fail.
func (w *world) awaitFirst(m *machine) {
	w.t.Helper()
	harness.Await(w.t, "the proxy reaches "+m.String(), func() error {
		if r := w.route(m.App).Try(w.t.Context()); r.Machine != m.Machine {
			return fmt.Errorf("the answer came from %q: %v", r.Machine, r.Err)
		}
		return nil
	})
}

// awaitOnly waits until these machines of one app give all answers of its steady traffic, from now on.
func (w *world) awaitOnly(machines ...*machine) {
	w.t.Helper()
	app := machines[0].App
	before := len(w.log.Results())
	harness.Await(w.t, fmt.Sprintf("only %d machines of %s in %s answer", len(machines), app, machines[0].Region), func() error {
		w.checkRequests()
		results := w.log.Results()[before:].Where(func(r judge.Result) bool { return r.Route.App == app })
		last := results[max(0, len(results)-inARow):]
		if n := len(last.Where(answeredBy(machines...))); n < inARow {
			return fmt.Errorf("they gave %d of the last %d answers", n, len(last))
		}
		return nil
	})
}

// awaitShares waits until each machine gives its percentage of 600 answers, give or take 5. That is
// at least 2.5 standard deviations, so a correct proxy seldom needs a second sample.
func (w *world) awaitShares(app fleet.App, percent map[*machine]int) {
	w.t.Helper()
	const clients, requests = 20, 600
	route := w.route(app)
	harness.Await(w.t, "each machine has its share", func() error {
		var sample judge.Log
		var sending sync.WaitGroup
		for range clients {
			sending.Go(func() {
				for range requests / clients {
					r := route.Try(w.t.Context())
					w.log.Record(r)
					sample.Record(r)
				}
			})
		}
		sending.Wait()
		w.checkRequests()
		for m, want := range percent {
			if got := 100 * len(sample.Results().Where(answeredBy(m))) / requests; got < want-5 || got >= want+5 {
				return fmt.Errorf("%s has %d %%, want %d %%", m, got, want)
			}
		}
		return nil
	})
}

// checkRequests ends the test if a request has failed, or reached the wrong app.
func (w *world) checkRequests() {
	w.t.Helper()
	results := w.log.Results()
	if err := results.Check(); err != nil {
		w.t.Fatalf("%v; the first: %v", results.Count(), err)
	}
}
