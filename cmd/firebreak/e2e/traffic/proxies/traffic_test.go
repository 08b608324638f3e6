//go:build alone

package proxies

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

// Every client sends requests all the time, while machines come, go and move, and then every
// part of Firebreak fails. No request may reach a machine of another app, and none may fail.
// Only while a change is on its way may a request reach the machine that has just stopped.
func TestEveryProxyRoutesWhileTheFleetChangesAndFails(t *testing.T) {
	w := newWorld(t, devfleet.Spec{Regions: []fleet.Region{"iad", "ams"}, Workers: 2, Globals: 2, Routers: 2})
	ctx, plan := t.Context(), w.Plan()
	iad := slices.IndexFunc(plan.Places(), func(p devfleet.Place) bool { return p.Region == "iad" })
	ams := slices.IndexFunc(plan.Places(), func(p devfleet.Place) bool { return p.Region == "ams" })
	for i := range plan.Places() {
		w.change(i, start(fleet.MachineID(fmt.Sprint("web-", i)), "web"))
	}
	w.change(iad, start("api-a", "api"), start("api-b", "api"), start("api-c", "api"))
	need.Root(t, "listen on port 53, the only one that libc asks")
	cfg := realproxy.Config{Proxies: installed(t), DNS: loopback.Host() + ":53"}
	w.startHost(cfg)
	u := newUsers(w, w.clients(cfg.Proxies))
	u.change("the start", iad, func() {})

	u.change("machines come and go", iad, func() {
		w.change(ams, start("api-d", "api"), start("api-\"; e {}", "api"))
		w.change(iad, devfleet.Change{ID: "api-a", Gone: true})
	})
	u.change("machines move", iad, func() {
		w.must(w.Platform.Move(ctx, w.Platform.Find("api-b")[0], plan.Places()[iad+1]))
		w.must(w.Platform.Move(ctx, w.Platform.Find("api-c")[0], plan.Places()[ams]))
		w.must(w.Idle(ctx))
	})

	u.steady("a region dies", func() {
		w.must(w.Kill(ctx, slices.DeleteFunc(plan.All(), func(n devfleet.Node) bool { return n.Region != "ams" })...))
		w.eventually(func() string { // after 15 s the router cannot rule an app out there
			if view, _ := w.catalog.Get(ctx, "absent"); view.Covered {
				return "ams still counts as covered"
			}
			return ""
		})
	})
	u.change("machines change beside a dead region", iad, func() { w.change(iad+1, devfleet.Change{ID: "api-b", Gone: true}) })
	u.only(func(c client) bool { return c.retries })
	u.steady("a machine of the dead region hangs up on every request", func() { w.Hosts.SetLost(plan.Places()[ams+1], true) })
	w.Hosts.SetLost(plan.Places()[ams+1], false)
	u.only(everybody)

	u.steady("every process restarts in turn", func() {
		w.must(w.Start(ctx, plan.All()...))
		for _, n := range plan.Nodes {
			w.must(w.WaitReady(ctx, plan.Nodes...))
			w.must(w.Stop(ctx, n))
			w.must(w.Start(ctx, n))
		}
		w.must(w.WaitReady(ctx, plan.Nodes...))
	})
	u.change("machines change after that", ams, func() { w.change(ams, devfleet.Change{ID: "api-d", Gone: true}) })

	w.awaitLastGood(u.marker)
	u.steady("all is down but the edge", func() { w.must(w.Kill(ctx, plan.All()...)) })
	u.only(func(c client) bool { return !c.byDNS })
	u.steady("the edge is down too", w.host.KillEdge)
	u.steady("the edge starts while all else is down", func() { w.must(w.host.StartEdge(ctx)) })
	u.only(everybody)
	u.steady("the edge answers from its last-good file", func() {})

	u.change("all comes back", iad, func() {
		w.must(w.Start(ctx, plan.All()...))
		w.must(w.WaitReady(ctx, plan.Nodes...))
		w.change(ams, devfleet.Change{ID: "api-c", Gone: true})
	})
	u.only(nobody)
	for _, c := range u.all {
		t.Logf("%-26s %5d requests, %3d of them at a machine that had just stopped", c.name, c.requests, c.stopped)
	}
}

// awaitLastGood waits until the edge's last-good file has a machine.
func (w *world) awaitLastGood(id string) {
	w.eventually(func() string {
		if saved, _ := os.ReadFile(w.dir + "/data/catalog.last-good"); !strings.Contains(string(saved), id) {
			return "the last-good file lacks " + id
		}
		return ""
	})
}

func everybody(client) bool { return true }
func nobody(client) bool    { return false }

// users send requests through all clients, and judge the answers.
type users struct {
	w     *world
	all   []*user
	begun time.Time

	mu       sync.Mutex // guards the fields below, and the counts of each user
	phase    string
	changing bool   // machines of api may have stopped without the clients' knowing
	marker   string // the machine that was started last
	markers  int
}

type user struct {
	client
	stop func() // ends its traffic; nil while it is paused

	requests, stopped, faults int
	sawMarker                 bool
	good                      map[fleet.App]int // answers in a row, in this phase; after a change, since the marker
}

// goodInARow is how many answers of each app end a phase.
var goodInARow = map[fleet.App]int{"web": 8, "api": 16}

func newUsers(w *world, clients []client) *users {
	u := &users{w: w, begun: time.Now()}
	for _, c := range clients {
		w.eventually(func() string { // an app is not routed before the proxy has heard of it
			for _, app := range []fleet.App{"web", "api"} {
				if _, err := c.request(w.t.Context(), app); err != nil {
					return fmt.Sprintf("%s: first request for %s: %v", c.name, app, err)
				}
			}
			return ""
		})
		u.all = append(u.all, &user{client: c, good: map[fleet.App]int{}})
	}
	u.only(everybody)
	w.t.Cleanup(func() { u.only(nobody) })
	return u
}

// start starts a user's traffic. Two of three requests are for api.
func (u *users) start(one *user) {
	one.stop = judge.Start(func(r judge.Result) { u.record(one, r) },
		judge.Route{Proxy: one.name, App: "web", Send: one.request, Every: 3 * one.every, Serial: true},
		judge.Route{Proxy: one.name, App: "api", Send: one.request, Every: 3 * one.every / 2, Serial: true})
}

func (u *users) record(one *user, r judge.Result) {
	u.mu.Lock()
	defer u.mu.Unlock()
	one.requests++
	one.good[r.Route.App]++
	switch err := r.Check(); {
	case errors.Is(err, judge.ErrStopped) && u.changing:
		one.stopped++
		clear(one.good)
	case err != nil:
		one.faults++
		if one.faults <= 3 {
			u.w.t.Errorf("%s: %v", u.phase, err)
		}
	case !one.sawMarker && string(r.Machine.ID) == u.marker:
		one.sawMarker = true
		clear(one.good)
	}
}

// only pauses the other clients, and waits for their last request.
func (u *users) only(runs func(client) bool) {
	for _, one := range u.all {
		switch {
		case runs(one.client) && one.stop == nil:
			u.start(one)
		case !runs(one.client) && one.stop != nil:
			one.stop()
			one.stop = nil
		}
	}
}

func (u *users) with(do func()) {
	u.mu.Lock()
	defer u.mu.Unlock()
	do()
}

// steady does something that no request may notice.
func (u *users) steady(phase string, do func()) {
	u.with(func() { u.phase = phase })
	do()
	u.awaitAnswers()
}

// change changes machines of api, and waits until every client obeys. For that it starts one
// more machine on a worker afterwards: a client that reaches it has heard of all before.
func (u *users) change(phase string, worker int, do func()) {
	u.with(func() { u.phase, u.changing = phase, true })
	do()
	u.with(func() {
		u.markers++
		u.marker = fmt.Sprint("api-marker-", u.markers)
		for _, one := range u.all {
			one.sawMarker = false
		}
	})
	u.w.change(worker, start(fleet.MachineID(u.marker), "api"))
	u.awaitAnswers()
	u.with(func() { u.changing = false })
}

func (u *users) awaitAnswers() {
	u.w.t.Helper()
	u.with(func() {
		for _, one := range u.all {
			clear(one.good)
		}
	})
	u.w.eventually(func() (why string) {
		u.with(func() {
			for _, one := range u.all {
				for app, want := range goodInARow {
					if one.stop != nil && (one.good[app] < want || !one.sawMarker) {
						why = fmt.Sprintf("%s: %s has %v good answers in a row; it has reached the new machine: %v", u.phase, one.name, one.good, one.sawMarker)
					}
				}
			}
		})
		return why
	})
	u.w.t.Logf("%5.1f s: %s", time.Since(u.begun).Seconds(), u.phase)
}
