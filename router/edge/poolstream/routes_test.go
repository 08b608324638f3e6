package poolstream_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/pooltest"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
)

func routed(routes ...string) func(*regionv1.Machine) {
	return func(m *regionv1.Machine) { m.Metadata, _ = trait.Set("", trait.Traits{Routes: routes}) }
}

func TestEachHostHasAPoolOfTheMachinesThatNameIt(t *testing.T) {
	t.Parallel()
	r := routertest.Start(t)
	r.Set("web",
		healthy("iad", "a", "10.0.0.1", routed("a.test", "a.test/api")),
		healthy("iad", "b", "10.0.0.2", routed("*.b.test/api")),
		healthy("iad", "unlabelled", "10.0.0.3"))
	p := pooltest.Connect(t, start(t, r, catalog.Config{Routes: true}).target, &request{Routes: true})
	p.Until(func() bool { return p.RoutesComplete && len(p.Routes) == 2 && len(p.Pools) == 2 })
	machines := func(host string) string { return p.Pools[p.Match(host, "/api/v1").GetPool()].String() }
	if machines("a.test") != "10.0.0.1:80" || machines("x.b.test") != "10.0.0.2:80" {
		t.Fatal(p.Routes, p.Pools)
	}
	r.Set("web")
	p.Until(func() bool { return len(p.Pools) == 0 })
	if vacant := p.Match("a.test", "/"); vacant.GetApp() != "web" || vacant.GetPool() != "" {
		t.Errorf("the route without machines is %v", vacant)
	}
}

func TestAProxyKeepsWhatANewEdgeHasNotHeardYet(t *testing.T) {
	t.Parallel()
	r := routertest.Start(t)
	r.Set("far", healthy("ams", "a", "10.0.0.1", routed("a.test/far")))
	first := &request{Routes: true, AddPools: []string{"far"}}
	p := pooltest.Connect(t, start(t, r, catalog.Config{Routes: true}).target, first)
	p.Until(func() bool { return p.Routes["a.test"]["/far"] != nil && p.Pools["far"] != nil })

	r = routertest.Start(t)
	r.Silence("ams")
	r.Set("near", healthy("iad", "b", "10.0.0.2", routed("a.test")))
	e := start(t, r, catalog.Config{Routes: true})
	if _, err := e.catalog.Get(t.Context(), "far"); err != nil {
		t.Fatal(err)
	}
	p.Reconnect(e.target, first)
	p.Until(func() bool { return p.Routes["a.test"][""] != nil })
	if p.RoutesComplete || p.Pools[p.Match("a.test", "/far/x").GetPool()].String() != "10.0.0.1:80" || p.Pools["far"].String() != "10.0.0.1:80" {
		t.Fatal(p.RoutesComplete, p.Routes, p.Pools)
	}
	r.Silence("")
	await(p, "far", "")
	p.Until(func() bool { return p.RoutesComplete })
	if p.Routes["a.test"]["/far"] != nil || p.Routes["a.test"][""] == nil {
		t.Error(p.Routes)
	}
}

func TestAHostWithManyLongPathsFitsAClientsLimit(t *testing.T) {
	if testing.Short() {
		t.Skip("too large for the race detector")
	}
	t.Parallel()
	r := routertest.Start(t)
	host := strings.Repeat(strings.Repeat("h", 60)+".", 4) + "test"
	var machines []routertest.Machine
	for i := range 900 {
		var routes []string
		for j := range 10 {
			routes = append(routes, fmt.Sprintf("%s/%0190d", host, 10*i+j))
		}
		machines = append(machines, healthy("iad", fmt.Sprint("m", i), fmt.Sprintf("10.0.%d.%d", i/250, i%250+1), routed(routes...)))
	}
	r.Set("web", machines...)
	e := start(t, r, catalog.Config{Routes: true})
	routertest.Eventually(t, 9000, func() int { return len(e.catalog.Routes().All()) })
	p := pooltest.Connect(t, e.target, &request{Routes: true})
	if parts := p.Next(); len(parts) < 4 || len(p.Routes[host]) != 9000 {
		t.Errorf("%d messages with %d routes", len(parts), len(p.Routes[host]))
	}
}

var (
	seededApps   = []string{"one", "two"}
	seededRoutes = []string{"a.test", "a.test/api", "b.test", "*.c.test", "x.c.test/api"}
)

func randomMachines(random *rand.Rand) (machines []routertest.Machine) {
	for i := range 8 {
		if random.IntN(4) == 0 {
			continue
		}
		m := healthy([]string{"iad", "ams"}[i%2], fmt.Sprint("m", i), fmt.Sprint("10.0.0.", 1+random.IntN(12)))
		traits := trait.Traits{Weight: new(random.IntN(4)), HomeOnly: random.IntN(8) == 0}
		for range random.IntN(3) {
			traits.Routes = append(traits.Routes, seededRoutes[random.IntN(len(seededRoutes))])
		}
		switch random.IntN(10) {
		case 0, 1, 2:
			routertest.Failing(m.Machine)
		case 3:
			m.Suspect = true
		case 4:
			m.Health = regionv1.HealthStatus_HEALTH_STATUS_WARNING
		case 5:
			asleep(m.Machine)
			traits.Asleep = true
		}
		m.Metadata, _ = trait.Set("", traits)
		machines = append(machines, m)
	}
	return machines
}

// TestUpdatesAddUpToTheCatalog compares a proxy that has taken every change with the catalog, as Transport reads it.
func TestUpdatesAddUpToTheCatalog(t *testing.T) {
	t.Parallel()
	for seed := range seeded.Range(t, 6) {
		random := rand.New(rand.NewPCG(seed, 0))
		r := routertest.Start(t)
		e := start(t, r, catalog.Config{Routes: true, Home: []string{"iad", ""}[seed%2]})
		p := pooltest.Connect(t, e.target, &request{Routes: true, Canary: true, AddPools: seededApps})
		p.Until(func() bool { return p.RoutesComplete && len(p.Pools) == len(seededApps) })
		for step := range 40 {
			r.Set(seededApps[random.IntN(len(seededApps))], randomMachines(random)...)
			r.Sync()
			routertest.Eventually(t, "", func() string { // the catalog may still change by itself
				result := begin(t.Context(), e.alive)
				p.Answer(p.NextCheck(), "")
				wantPass(t, result)
				if diff := e.compare(p); diff != "" {
					return fmt.Sprintf("seed %d, step %d: %s", seed, step, diff)
				}
				return ""
			})
		}
		p.Disconnect()
	}
}

func (e *edge) compare(p *pooltest.Proxy) (diff string) {
	used := map[string]bool{}
	for _, app := range seededApps {
		used[app] = true
		diff += e.comparePool(p.Pools[app], app, endpoint.HTTP)
	}
	for _, host := range []string{"a.test", "b.test", "c.test", "x.c.test", "y.c.test"} {
		for _, path := range []string{"/", "/api", "/api/v1", "/apix"} {
			want, found := backend.Routes(e.catalog).Match(host, path)
			got := p.Match(host, path)
			switch {
			case found != (got != nil) || got.GetApp() != want.App || found && want.Vacant() != (got.GetPool() == ""):
				diff += fmt.Sprintf("%s%s: got %v, want %v\n", host, path, got, want)
			case got.GetPool() != "":
				used[got.GetPool()] = true
				diff += e.comparePool(p.Pools[got.GetPool()], want.App, route.SelectorOf(want))
			}
		}
	}
	if len(used) != len(p.Pools) {
		diff += fmt.Sprintf("it has the pools %v, and uses %v\n", p.Pools, used)
	}
	return diff
}

func (e *edge) comparePool(got *pooltest.Pool, app string, s endpoint.Selector) string {
	view, _ := e.catalog.Lookup(app)
	targets := endpoint.Select(view.Candidates, s, "")
	var ranks []string
	for rest := targets; len(rest) > 0; rest = rest[len(endpoint.Best(rest)):] {
		var addresses []string
		for _, t := range endpoint.Best(rest) {
			addresses = append(addresses, t.Addr.String())
		}
		slices.Sort(addresses)
		ranks = append(ranks, strings.Join(addresses, " "))
	}
	if want := strings.Join(ranks, " | "); got.String() != want {
		return fmt.Sprintf("%s %+v: got %v, want %s\n", app, s, got, want)
	}
	total := 0.0
	for _, t := range endpoint.Best(targets) {
		total += t.Load
	}
	shares := map[string]float64{}
	for _, t := range endpoint.Best(targets) {
		shares[t.Addr.String()] = t.Load / total
	}
	sleepers := 0
	for i := range view.Asleep {
		if _, selected := s.OfAsleep(&view.Asleep[i]); selected {
			sleepers++
		}
	}
	if len(got.Asleep) != sleepers {
		return fmt.Sprintf("%s %+v: %v sleep, want %d\n", app, s, got.Asleep, sleepers)
	}
	return cmp.Diff(shares, got.Shares(), cmpopts.EquateApprox(0.002, 0))
}
