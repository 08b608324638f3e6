//go:build integration

package sources

import (
	"slices"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

// users send requests through one proxy until the test ends.
type users struct {
	kind   realproxy.Kind
	log    judge.Log
	before int // the number of results at the last reset
}

// startUsers waits until the proxy routes the app, and then sends a request after each pause.
func (w *world) startUsers(host *realproxy.Host, kind realproxy.Kind, pause time.Duration) *users {
	route := judge.Route{Proxy: string(kind), App: app, Send: judge.HTTP(host.Addr(kind), judge.Mixed...), Every: pause, Serial: true}
	harness.Await(w.t, string(kind)+" routes the app", func() error { return route.Try(w.t.Context()).Check() })
	u := &users{kind: kind}
	var running sync.WaitGroup
	running.Go(func() { judge.Run(w.t.Context(), u.log.Record, route) })
	w.t.Cleanup(running.Wait)
	return u
}

func (u *users) reset() { u.before = len(u.log.Results()) }

// latest returns the sorted names in the last n answers, or nil if there are fewer since the last
// reset. It also returns the first failure of all.
func (u *users) latest(n int) (machines []string, failed error) {
	results := u.log.Results()
	if first := len(results) - n; first >= u.before {
		for _, r := range results[first:] {
			machines = append(machines, string(r.Machine.ID))
		}
	}
	slices.Sort(machines)
	return slices.Compact(machines), results.Check()
}
