package core_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
)

func withHome(region string) *catalog {
	c := &catalog{Core: core.New("")}
	c.Place.Home = region
	c.Connected()
	return c
}

func oneOf[T any](random *rand.Rand, values ...T) T { return values[random.IntN(len(values))] }

func unchanged(*regionv1.Machine) {}

func warning(m *regionv1.Machine) { m.Health = regionv1.HealthStatus_HEALTH_STATUS_WARNING }

func restarting(m *regionv1.Machine) {
	m.Suspect = true
	m.Restarting = true
}

func numbered(n int, changes ...func(*regionv1.Machine)) *regionv1.Machine {
	return routertest.Healthy("", fmt.Sprint("m", n), fmt.Sprint("10.0.0.", n), changes...).Machine
}

// accident returns a message of a foreign region. Its machines have the ids and addresses of the home's.
func accident(random *rand.Rand) *routerv1.WatchResponse {
	m := numbered(random.IntN(20),
		oneOf(random, unchanged, unchanged, warning, routertest.Failing, routertest.Suspect, routertest.Starting),
		routertest.Weighing(oneOf(random, 0, 1, 65535), "blue"),
		routertest.Serving(&regionv1.Service{
			Name: oneOf(random, "http", "", "admin"), Port: oneOf[uint32](random, 80, 8080), Protocol: oneOf(random, "tcp", "h2c", "udp"),
		}))
	m.Addresses = append(m.Addresses, oneOf(random, "127.0.0.1", "10.0.0.1", "fd00::1", "no address"))
	gone := &regionv1.MachineGone{Worker: m.GetWorker(), Id: m.GetId()}
	event := oneOf[any](random, m, m, m, m, m, m, m, m, gone, live, stale, pruned, &routerv1.RegionReset{}, &routerv1.RegionSynced{})
	return in(oneOf(random, "ams", "nrt"), event)
}

// unmarked returns endpoints without the mark Contested. A foreign machine with the same id sets that
// mark, and it moves no traffic.
func unmarked(endpoints []core.Endpoint) []core.Endpoint {
	out := slices.Clone(endpoints)
	for i := range out {
		out[i].Contested = false
	}
	return out
}

// pools returns everything else that Lookup and the pool of http show.
func (c *catalog) pools() string {
	candidates := unmarked(c.app.Candidates)
	if candidates == nil {
		candidates = unmarked(c.app.Endpoints)
	}
	text := fmt.Sprintln(unmarked(c.app.Endpoints))
	for _, t := range endpoint.Scale(endpoint.Select(candidates, endpoint.HTTP, ""), 1, 256) {
		text += fmt.Sprintln(*t.Endpoint, t.Addr, t.Service, t.Rank, t.Share)
	}
	return text
}

func TestNoRowOfAnotherRegionChangesThePoolOfAHealthyHome(t *testing.T) {
	for seed := range seeded.Range(t, 50) {
		random := rand.New(rand.NewPCG(seed, 0))
		c := withHome("iad")
		control := withHome("")
		feed := func(message *routerv1.WatchResponse) {
			c.feed(message)
			control.feed(message)
		}
		feed(in("iad", live))
		for n := range 1 + random.IntN(10) {
			condition := oneOf(random, unchanged, warning, restarting)
			if n%2 == 1 {
				condition = oneOf(random, condition, routertest.Failing, routertest.Suspect)
			}
			feed(in("iad", numbered(n, condition, routertest.Weighing(1+random.IntN(500)))))
		}
		want := c.pools()
		before := control.pools()
		hurt := false
		for range 80 {
			c.Regions([]*routerv1.RegionInfo{{Region: "ams", Locality: oneOf(random, "", "eu"), Draining: random.IntN(4) == 0}})
			message := accident(random)
			feed(message)
			if got := c.pools(); got != want || c.Spilling() > 0 {
				t.Fatalf("seed %d: after %v the pools are\n%swant\n%s", seed, message, got, want)
			}
			hurt = hurt || control.pools() != before
		}
		if !hurt {
			t.Fatalf("seed %d: the rows did not change the pool of a proxy without a home", seed)
		}
	}
}

func TestASpillLastsUntilTheHomeServesAgain(t *testing.T) {
	c := withHome("iad")
	spills := func(want uint32, messages ...*routerv1.WatchResponse) {
		t.Helper()
		c.feed(messages...)
		var report routerv1.EdgeReport
		c.Describe(&report)
		if got := append(report.GetSpills(), nil)[0].GetPercent(); got != want {
			t.Errorf("%d %% spill, want %d %%", got, want)
		}
	}
	spills(0, in("ams", numbered(9))) // the app runs only abroad
	spills(0, in("iad", numbered(1)), in("iad", numbered(2, restarting)), in("iad", numbered(3, restarting)))
	spills(33, in("iad", numbered(2, routertest.Suspect)), in("iad", numbered(3, routertest.Failing)))
	spills(100, in("iad", pruned))
	spills(0, in("iad", numbered(1)))
}

func TestHomeOnlyMachinesStayHomeAfterAColdStart(t *testing.T) {
	homeOnly := func(m *regionv1.Machine) { m.Metadata = `{"firebreak": {"home_only": true}}` }
	for home, want := range map[string][]string{"": nil, "iad": nil, "ams": {"ams/m1"}, "nrt": {"nrt/m2"}} {
		c := withHome(home)
		c.Regions([]*routerv1.RegionInfo{{Region: "nrt", HomeOnly: true}})
		c.feed(in("ams", numbered(1, homeOnly)), in("nrt", numbered(2)), in("", announced(true, nil)))
		restarted := withHome(home)
		if _, err := restarted.Load(c.Append(nil, "acme", now), "acme", now); err != nil {
			t.Fatal(err)
		}
		restarted.feed()
		if !slices.Equal(c.ids(), want) || !slices.Equal(restarted.ids(), want) || c.app.Idle > 0 {
			t.Errorf("home %q: %v and %d idle, then %v; want %v", home, c.ids(), c.app.Idle, restarted.ids(), want)
		}
	}
}

func TestADrainOutlastsAColdStart(t *testing.T) {
	c := withHome("iad")
	c.Regions([]*routerv1.RegionInfo{{Region: "iad", Draining: true}})
	c.feed(in("iad", numbered(1)), in("ams", numbered(2)), in("", announced(true, nil)))
	restarted := withHome("iad")
	if _, err := restarted.Load(c.Append(nil, "acme", now), "acme", now); err != nil {
		t.Fatal(err)
	}
	restarted.feed()
	if got := restarted.ids(); !slices.Equal(got, []string{"ams/m2", "iad/m1"}) {
		t.Errorf("after the start: %v", got)
	}
	restarted.Regions([]*routerv1.RegionInfo{{Region: "iad"}})
	restarted.feed()
	if got := restarted.ids(); !slices.Equal(got, []string{"iad/m1"}) {
		t.Errorf("after the end of the drain: %v", got)
	}
}

// join gives an edge no locality of its own.
func TestTheRegionsOfTheHomesLocalityComeNext(t *testing.T) {
	c := withHome("iad")
	c.Regions([]*routerv1.RegionInfo{{Region: "iad", Locality: "us"}, {Region: "ams", Locality: "eu"}, {Region: "ord", Locality: "us"}})
	c.feed(in("ams", numbered(1)), in("ord", numbered(2)), in("", announced(true, nil)))
	if got := c.ids(); !slices.Equal(got, []string{"ord/m2", "ams/m1"}) || !c.app.Endpoints[1].Backup {
		t.Errorf("got %+v", c.app.Endpoints)
	}
}
