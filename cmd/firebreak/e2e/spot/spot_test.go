//go:build integration

package spot

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/lab/judge"
	"github.com/firebreak-dev/firebreak/internal/lab/loopback"
)

const size = 7

func oldestFirst(int, func(i, j int)) {}

// play replaces each host so many times, in the order that shuffle makes.
func play(t *testing.T, times int, shuffle func(n int, swap func(i, j int))) {
	g := newGroup(t)
	var routes []judge.Route
	for _, app := range apps {
		route := judge.Route{Proxy: "nginx", Region: region, App: app, Send: judge.HTTP(g.proxy, judge.Mixed...), Every: 30 * time.Millisecond}
		quickly.Until(t, "nginx serves "+string(app), func() error { return route.Try(t.Context()).Check() })
		routes = append(routes, route)
	}
	stop := judge.Start(g.log.Record, routes...)
	defer stop()
	g.awaitServing(g.hosts...)

	places := make([]int, times*size)
	for i := range places {
		places[i] = i % size
	}
	shuffle(len(places), func(i, j int) { places[i], places[j] = places[j], places[i] })
	for i, place := range places {
		g.replace(place, i%2 == 0)
	}
	g.awaitNoticed(g.spare)
	g.awaitGateways()
	g.await("status") // it fails while there is an alarm
	stop()
	g.checkRequests()
	expiry := regexp.MustCompile(g.hosts[places[len(places)-1]].name + `--\w+ has expired`)
	slowly.Until(t, "the last expiry is an event", func() error {
		if events := g.await("events", "--since", "1h"); !expiry.MatchString(events) {
			return fmt.Errorf("the events are:\n%s", events)
		}
		return nil
	})
}

// group is an autoscaling group.
type group struct {
	*world
	hosts  []*host
	spare  *lease // of the host that ended last
	booted int
	deaths []death
	log    judge.Log
}

func newGroup(t *testing.T) *group {
	g := &group{world: newWorld(t), spare: &lease{ip: loopback.Host()}, booted: size}
	for i := range size {
		g.hosts = append(g.hosts, g.boot(i, fmt.Sprint("spot-", i), &lease{ip: loopback.Host()}))
	}
	g.startEdge()
	return g
}

// replace ends a host, and waits until its successor serves.
func (g *group) replace(place int, withoutWarning bool) {
	old := g.hosts[place]
	if withoutWarning {
		g.deaths = append(g.deaths, old.kill())
	} else {
		old.shutDown()
	}
	g.awaitNoticed(g.spare)
	g.hosts[place] = g.boot(g.booted, old.name, g.spare)
	g.booted++
	g.spare = old.lease
	g.awaitServing(g.hosts[place])
}

// awaitServing waits until each app of the hosts has answered through nginx.
func (g *group) awaitServing(hosts ...*host) {
	for _, h := range hosts {
		quickly.Until(g.t, string(h.id)+" serves", func() error {
			for _, app := range apps {
				if !slices.ContainsFunc(g.log.Results(), func(r judge.Result) bool { return r.Machine.Worker == h.id && r.Machine.App == app }) {
					return fmt.Errorf("no request for %s has reached it:%s", app, h.node.Tail())
				}
			}
			return nil
		})
	}
}

// awaitGateways waits until the region reports three gateways, all on live hosts.
func (g *group) awaitGateways() {
	slowly.Until(g.t, "the region has three live gateways", func() error {
		list := g.await("region", "list", "-o", "json")
		if strings.Count(list, ":7401") != 3 || strings.Contains(list, g.spare.ip+":7401") {
			return fmt.Errorf("the list of regions is %s", list)
		}
		return nil
	})
}

// checkRequests excuses only the failure of a request that was open while a host died.
func (g *group) checkRequests() {
	results := g.log.Results()
	g.t.Logf("%d hosts ended, %d without warning; %v", g.booted-size, len(g.deaths), results.Count())
	bad := results.Where(func(r judge.Result) bool {
		wasOpen := func(d death) bool { return r.Sent.Before(d.to) && r.Sent.Add(r.Took).After(d.from) }
		return r.WrongApp() || r.Failed() && !slices.ContainsFunc(g.deaths, wasOpen)
	})
	if len(bad) > 0 {
		g.t.Errorf("%d requests went wrong; the first: %v", len(bad), bad.Check())
	}
}
