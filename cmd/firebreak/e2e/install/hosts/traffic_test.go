//go:build integration

package hosts

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
)

const (
	requestEvery  = 50 * time.Millisecond // for each app at each proxy
	requestsAfter = 100                   // for each app at each proxy, after the last event
)

// judge plays events in order, while users send requests for the apps through each region's proxy.
// It logs each proxy's counts, and returns the results once all requests have ended.
func (w *world) judge(apps []fleet.App, events ...event) judge.Results {
	return w.judgeRoutes(w.awaitRoutes(apps), events...)
}

// judgeRoutes does the same for routes that work already.
func (w *world) judgeRoutes(routes []judge.Route, events ...event) judge.Results {
	var log judge.Log
	w.log = &log
	w.routes = len(routes)
	stop := judge.Start(log.Record, routes...)
	defer stop()
	for _, e := range events {
		w.t.Logf("at %s: %s", time.Now().Format("15:04:05.000"), e.name)
		e.play(w)
	}
	w.awaitTraffic()
	stop()
	for _, r := range w.regions {
		w.t.Logf("%s: %v", r.edge.Name, log.Results().Where(through(r)).Count())
	}
	return log.Results()
}

// awaitTraffic returns once each route has had about requestsAfter more requests. Only an event may call it.
func (w *world) awaitTraffic() {
	want := len(w.log.Results()) + requestsAfter*w.routes
	poll.Until(w.t, "traffic goes on", func() error {
		if got := len(w.log.Results()); got < want {
			return fmt.Errorf("%d of %d requests have ended", got, want)
		}
		return nil
	})
}

// awaitRoutes returns a route for each app at each proxy, once all of them work.
func (w *world) awaitRoutes(apps []fleet.App) (routes []judge.Route) {
	for _, r := range w.regions {
		for _, app := range apps {
			route := judge.Route{
				Proxy: r.edge.Name, Region: r.name, App: app, Send: judge.HTTP(r.proxy(), judge.Mixed...), Every: requestEvery,
			}
			poll.Until(w.t, fmt.Sprint(route.Proxy, " routes ", app), func() error { return route.Try(w.t.Context()).Check() })
			routes = append(routes, route)
		}
	}
	return routes
}

// through matches the requests that were sent to a region's proxy.
func through(r *region) func(judge.Result) bool {
	return func(result judge.Result) bool { return result.Route.Region == r.name }
}

// forApps matches the requests for some apps.
func forApps(apps ...fleet.App) func(judge.Result) bool {
	return func(result judge.Result) bool { return slices.Contains(apps, result.Route.App) }
}

// checkApps fails the test if any request has reached the wrong app.
func checkApps(t *testing.T, results judge.Results) {
	t.Helper()
	if wrong := results.Where(judge.Result.WrongApp); len(wrong) > 0 {
		first := wrong[0]
		last := wrong[len(wrong)-1]
		t.Errorf("%d wrong answers, of which %d were slow\nfirst, after %v: %v\nlast, after %v: %v", len(wrong), wrong.Count().Slow,
			first.Took.Round(time.Millisecond), first.Check(), last.Took.Round(time.Millisecond), last.Check())
	}
}
