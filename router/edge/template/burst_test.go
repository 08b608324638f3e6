package template

import (
	"errors"
	"maps"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/route"
)

// newBurstProxy returns a proxy that has loaded its first foreign route, far.test, in second 0.
func newBurstProxy(t *testing.T, text string) *routeProxy {
	p := newRouteProxy(t, text, 0)
	p.set("far", claiming("ams", "10.0.1.1", "far.test"))
	if err := p.update(1); err != nil {
		t.Fatal(err)
	}
	return p
}

func burstTime(second time.Duration) time.Time { return time.Unix(3600, 0).Add(second * time.Second) }

// wantInSecond updates the file, and checks what the proxy has, and how often it has reloaded since its start.
func (p *routeProxy) wantInSecond(second time.Duration, text string, reloads int) {
	p.t.Helper()
	p.job.takeChanges()
	err := errors.Join(p.job.update(p.t.Context(), burstTime(second))...)
	if got, n := read(p.path("proxy")), len(read(p.path("reloads"))); got != text || n != reloads {
		p.t.Errorf("in second %d the proxy has %q after %d reloads, want %q after %d; error: %v", second, got, n, text, reloads, err)
	}
}

func TestOneForeignRouteLoadsAtOnceAndABurstTogether(t *testing.T) {
	p := newBurstProxy(t, routeList+"{{range privateApps}}{{.App}},{{end}}")
	p.set("pr1", claiming("ams", "10.0.1.2", "pr1.test"))
	p.wantInSecond(1, ";far.test far;web.test web;far,web,", 2)
	p.set("pr2", claiming("ams", "10.0.1.3", "pr2.test"))
	p.wantInSecond(9, ";far.test far;web.test web;far,web,", 2)
	if b := &p.job.burst; b.takeDue(burstTime(9)) || !b.takeDue(burstTime(10)) || b.takeDue(burstTime(11)) {
		t.Error("want one update for the waiting routes, after 10 s")
	}
	p.wantInSecond(10, ";far.test far;pr1.test pr1;pr2.test pr2;web.test web;far,pr1,pr2,web,", 3)
	p.set("pr2", claiming("ams", "10.0.1.3", "pr2.test", "pr3.test"))
	p.wantInSecond(19, ";far.test far;pr1.test pr1;pr2.test pr2;web.test web;far,pr1,pr2,web,", 3)
}

func TestMachinesAndRoutesOfTheHomeWaitForNoBurst(t *testing.T) {
	p := newBurstProxy(t, `;{{range routes}}{{.}} {{range .Endpoints}}{{.Address}}{{end}};{{end}}`)
	p.set("pr1", claiming("ams", "10.0.1.2", "pr1.test"))
	p.set("web", claiming("iad", "10.0.0.2", "web.test"))
	p.wantInSecond(1, ";far.test 10.0.1.1:80;web.test 10.0.0.2:80;", 3)
	p.set("far", claiming("ams", "10.0.1.3", "far.test"))
	p.wantInSecond(2, ";far.test 10.0.1.3:80;web.test 10.0.0.2:80;", 4)
	p.set("api", claiming("iad", "10.0.0.3", "api.test"))
	p.wantInSecond(3, ";api.test 10.0.0.3:80;far.test 10.0.1.3:80;web.test 10.0.0.2:80;", 5)
}

func TestAWidenedLabelWaitsForNoBurst(t *testing.T) {
	p := newRouteProxy(t, routeList, 0)
	p.set("far", claiming("ams", "10.0.1.1", "far.test/api"))
	p.wantInSecond(0, ";far.test/api far;web.test web;", 2)
	p.set("pr1", claiming("ams", "10.0.1.2", "pr1.test"))
	p.set("far", claiming("ams", "10.0.1.1", "far.test"))
	p.wantInSecond(1, ";far.test/api far;far.test far;web.test web;", 3)
}

func TestARouteBelowAServedOneWaitsForNoBurst(t *testing.T) {
	p := newBurstProxy(t, routeList)
	p.set("pr1", claiming("ams", "10.0.1.2", "pr1.test"))
	p.set("api", claiming("ams", "10.0.1.3", "far.test/api"))
	p.wantInSecond(1, ";far.test/api api;far.test far;web.test web;", 3)
}

func TestAHostWaitsOnlyIfNoOtherRouteWouldGetItsRequests(t *testing.T) {
	table := func(region string, hosts ...string) (routes []route.Route) {
		for _, host := range hosts {
			routes = append(routes, route.Route{Pattern: route.Pattern{Host: host}, Region: region})
		}
		return routes
	}
	before := route.NewTable("iad", table("ams", "*.old", "far.test"), nil)
	foreign := table("ams", "*.old", "a.old", "*.new", "a.new", "a.home", "far.test", "pr.test")
	after := route.NewTable("iad", append(foreign, table("iad", "*.home")...), nil)
	if got := newForeignHosts(before, after, "iad"); !maps.Equal(got, map[string]bool{"pr.test": true}) {
		t.Errorf("%v wait, want only pr.test", got)
	}
}

func TestTheRoutesThatReachAStartingEdgeAreNoBurst(t *testing.T) {
	p := newRouteProxy(t, routeList, 0)
	p.job.burst.notBefore = burstTime(10)
	p.set("far", claiming("ams", "10.0.1.1", "far.test"))
	p.wantInSecond(0, ";far.test far;web.test web;", 2)
	p.set("late", claiming("ams", "10.0.1.2", "late.test"))
	p.wantInSecond(1, ";far.test far;late.test late;web.test web;", 3)
}

func TestAnAppIsUntestedWhileOneOfItsRoutesWaits(t *testing.T) {
	p := newBurstProxy(t, routeList+"{{range pools}}{{len .Endpoints}}{{end}}")
	p.set("far", claiming("ams", "10.0.1.1", "far.test", "new.test"))
	for _, second := range []time.Duration{1, 10} {
		err := errors.Join(p.job.update(t.Context(), burstTime(second))...)
		if err != nil || p.r.Tested("far") != (second == 10) {
			t.Errorf("in second %d: error %v, tested %t", second, err, p.r.Tested("far"))
		}
	}
}
