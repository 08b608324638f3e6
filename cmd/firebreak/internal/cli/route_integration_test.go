//go:build integration

package cli_test

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
)

// claimsAreRefused is a case of TestEveryCommandOfAnAlarmWorksAsPrinted. It needs a fleet of its own,
// because its edges would be proxies of the other cases.
func claimsAreRefused(t *testing.T, shared *stage) {
	f := newServed(t, "ams", "iad")
	home := &scene{fleet: f.fleet, region: "iad", me: f.person(), stage: shared}
	home.me.awaitGlobal()
	abroad := *home
	abroad.region = "ams"
	publish := func(region, id, app, label string) {
		address := map[string]string{"iad": "10.0.0.1", "ams": "10.1.0.1"}[region]
		f.workers[region].says("publish "+id+" --app "+app+" --address "+address+" --port http=80 --port admin=81 --route "+label, 0)
	}
	waits := func(line string, want func(outcome) bool) { home.me.sees(want, words(line)...) }
	publish("iad", "m1", "a", "a.test=http")
	f.startEdgeOf("e1", f.flags[1], routedEdge("iad"))
	f.startEdgeOf("e2", f.flags[1], routedEdge("iad"))
	waits("route list", hasRow("a.test", "a", "http", "active", "iad", "e1, e2"))
	publish("iad", "m2", "b", "a.test=http")
	publish("ams", "m3", "far", "a.test/far=http")
	publish("iad", "m4", "two", "two.test=http")
	waits("route list", hasRow("two.test", "two", "http", "active", "iad", "e1, e2"))
	publish("iad", "m5", "two", "two.test=admin")
	waits("status", func(o outcome) bool { return row(o.out, "Route refused: [^ ]+ at e[12] and e[12]") })

	taken := home.showsWith(alarm.RouteTaken, "route accept a.test b --home iad", "status")
	foreign := abroad.shows(alarm.RouteHostOfHome)
	services := home.shows(alarm.RouteServices)
	for _, one := range []seen{taken, foreign, services} {
		one.run(1, "accepted")
	}
	for _, one := range []seen{taken, foreign, services} {
		one.ends()
	}
	waits("explain a.test/far", prints("http of app a."))
	taken.run(2, "accepted")
	foreign.run(2, "accepted")
	waits("route list", hasRow("a.test", "b", "http", "active", "iad", "e1, e2"))
	waits("explain a.test/far", prints("http of app far."))

	f.workers["iad"].says("withdraw m2", 0)
	home.shows(alarm.RouteVacant).run(1, "accepted")
	waits("explain a.test", prints("http of app a."))

	publish("iad", "m6", "typo", "typo.test=http")
	waits("explain typo.test", prints("http of app typo."))
	publish("ams", "m7", "docs", "typo.test=http")
	f.workers["iad"].says("withdraw m6", 0)
	abroad.showsWith(alarm.RouteVacant, "route remove typo.test --home iad", "status").run(2, "removed")
	waits("explain typo.test", prints("http of app docs."))

	publish("ams", "m8", "tenants", "*.tenants.test=http")
	wildcard := abroad.shows(alarm.RouteWildcard)
	wildcard.run(1, "*.tenants.test")
	wildcard.run(0, "accepted")
	waits("explain a.tenants.test", prints("http of app tenants."))

	for _, c := range []stepID{{alarm.RoutesOverLimit, 1}, {alarm.RoutesRefused, 0}} {
		seen{Alarm: alarm.New(c.cause, []string{"e1"}, nil), scene: home}.tryPrints(c.index, "two.test")
	}
}
