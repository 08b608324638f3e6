package core_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

func TestAMachineServesOnlyTheHostsThatItNames(t *testing.T) {
	starts := func(m *regionv1.Machine) {
		m.State = regionv1.MachineState_MACHINE_STATE_STARTING
		m.Routable = false
	}
	fails := func(m *regionv1.Machine) {
		m.State = regionv1.MachineState_MACHINE_STATE_STARTED
		m.Health = regionv1.HealthStatus_HEALTH_STATUS_FAILING
		m.Routable = false
	}
	unlabelled := func(m *regionv1.Machine) { m.Metadata = "" }
	type machines = []*routerv1.WatchResponse
	shop := labelled("iad", 1, "shop.x")
	staging := labelled("iad", 2, "staging.x")
	failingShop := labelled("iad", 1, "shop.x", fails)
	for name, test := range map[string]struct {
		machines      machines
		shop, staging string
		spills        int
	}{
		"each has its own": {machines{shop, staging}, "http m1", "http m2", 0},
		"a machine without a label serves neither": {
			machines{shop, staging, labelled("iad", 3, "", unlabelled)}, "http m1", "http m2", 0,
		},
		"a machine without a label hides no spill": {
			machines{failingShop, labelled("iad", 2, "", unlabelled), labelled("ams", 3, "shop.x"), labelled("ams", 4, "staging.x")}, "http m3", "http m4", 1,
		},
		"a wildcard is a claim": {machines{shop, staging, labelled("iad", 3, "*.x")}, "http m1 m3", "http m2 m3", 0},
		"another path is the same host": {
			machines{shop, staging, labelled("iad", 3, "shop.x/api")}, "http m1 m3", "http m2", 0,
		},
		"an invalid label names no host": {machines{shop, staging, labelled("iad", 3, "shop_x")}, "http m1", "http m2", 0},
		"production starts":              {machines{labelled("iad", 1, "shop.x", starts), staging}, "http", "http m2", 0},
		"production is its last resort":  {machines{failingShop, staging}, "http m1", "http m2", 0},
		"production spills": {
			machines{failingShop, staging, labelled("ams", 3, "shop.x"), labelled("ams", 4, "staging.x")}, "http m3", "http m2", 1,
		},
		"a region with another host is no backup": {
			machines{failingShop, staging, labelled("ams", 3, "eu.x")}, "http m1", "http m2", 0,
		},
		"a region that names both hosts is a backup": {
			machines{failingShop, staging, labelled("ams", 3, "", traits(`"routes": ["eu.x", "shop.x"]`))}, "http m3", "http m2", 1,
		},
		"a region without a label is no backup": {
			machines{failingShop, staging, labelled("ams", 3, "", unlabelled)}, "http m1", "http m2", 0,
		},
		"a claim abroad counts while it starts": {
			machines{failingShop, staging, labelled("ams", 3, "shop.x", starts), labelled("ams", 4, "staging.x")}, "http m1", "http m2", 0,
		},
		"a region with only staging is no backup": {
			machines{failingShop, staging, labelled("ams", 3, "staging.x")}, "http m1", "http m2", 0,
		},
		"a host that has only failing machines spills": {
			machines{labelled("iad", 1, "", traits(`"routes": ["a.x", "shop.x"]`), fails), labelled("iad", 4, "a.x"), staging, labelled("ams", 3, "shop.x")},
			"http m3", "http m2", 1,
		},
		"failing staging spills alone": {
			machines{shop, labelled("iad", 2, "staging.x", fails), labelled("iad", 3, "staging.x", fails), labelled("ams", 4, "*.x")},
			"http m1", "http m4", 1,
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := startedWithRoutes()
			c.feed(test.machines...)
			c.wantPool(t, now, "shop.x", test.shop)
			c.wantPool(t, now, "staging.x", test.staging)
			if got := c.Spilling(); got != test.spills {
				t.Errorf("%d apps spill, want %d", got, test.spills)
			}
		})
	}
}

func TestALockedOutWorkerLeavesTheOtherMachinesTheirHosts(t *testing.T) {
	revoked := func(m *regionv1.Machine) {
		m.Worker = "w0" // so it is the first claim
		m.Suspect = true
	}
	c := startedWithRoutes()
	c.SetLockedOut([]string{"iad/w0"})
	c.feed(labelled("iad", 1, "staging.x", revoked), labelled("iad", 2, "shop.x"))
	c.wantPool(t, now, "shop.x", "http m2")
	c.wantPool(t, now, "staging.x", "http")
}

// The judge reads the labels itself. The app is sometimes large enough for a ledger.
func TestWhateverTheLabelsARequestReachesOnlyAMachineThatNamesItsHost(t *testing.T) {
	labels := []string{"shop.x", "shop.x/api", "staging.x", "*.x", "eu.y", "*.y", "my_branch.x", ""}
	for seed := range seeded.Range(t, 100) {
		random := rand.New(rand.NewPCG(seed, 0))
		c := startedWithRoutes()
		machines := []int{4, 4, 4, 10, 150}[random.IntN(5)]
		labelsOf := map[string][]string{}
		for step := range machines + 20 {
			n := step % machines
			var own []string
			for range random.IntN(3) {
				own = append(own, labels[random.IntN(len(labels))])
			}
			labelsOf[fmt.Sprint("m", n)] = own
			c.feed(labelled([]string{"iad", "ams"}[n%2], n, "", func(m *regionv1.Machine) {
				list, _ := json.Marshal(own)
				m.Metadata = fmt.Sprintf(`{"firebreak":{"routes":%s}}`, list)
				m.Suspect = random.IntN(5) == 0
				if random.IntN(3) == 0 {
					routertest.Failing(m)
					m.State = regionv1.MachineState_MACHINE_STATE_STARTED
				}
			}))
			for _, url := range []string{"shop.x/", "shop.x/api", "staging.x/", "other.x/", "eu.y/", "my_branch.x/"} {
				host, path, _ := strings.Cut(url, "/")
				names := func(label string) bool {
					named, _, _ := strings.Cut(label, "/")
					return named == host && !strings.Contains(host, "_") || named == "*"+host[len(host)-2:]
				}
				for _, id := range c.machinesOf(host, "/"+path) {
					if !slices.ContainsFunc(labelsOf[id], names) {
						t.Fatalf("seed %d, step %d: %s reaches %s, which has the labels %q", seed, step, url, id, labelsOf[id])
					}
				}
			}
		}
	}
}

// machinesOf returns the machines to which a URL leads, as the catalog's Transport and as an edge find them.
func (c *catalog) machinesOf(host, path string) (ids []string) {
	r, found := c.Routes.Table(now).Match(host, path)
	if !found {
		return nil
	}
	candidates := c.app.Candidates
	if candidates == nil {
		candidates = c.app.Endpoints
	}
	selector := route.SelectorOf(r)
	for _, target := range slices.Concat(endpoint.Select(candidates, selector, ""), endpoint.NewHostIndex(candidates).Select(selector, "")) {
		ids = append(ids, target.Machine)
	}
	return ids
}

func TestProductionSpillsBesideStagingOnOneHost(t *testing.T) {
	c := startedWithRoutes()
	c.feed(labelled("ams", 9, "shop.x"))
	for i, host := range []string{"shop.x", "shop.x", "shop.x", "staging.x", "staging.x"} {
		c.feed(labelled("iad", i, host, func(m *regionv1.Machine) {
			m.Addresses = []string{"10.0.0.1"}
			m.Services[0].Port += uint32(i)
			m.Suspect = i < 2
		}))
	}
	if c.Spilling() != 1 {
		t.Error("one healthy machine of three causes no spill")
	}
}

func TestARollingDeployThatChangesTheLabelLeavesEachHostAMachine(t *testing.T) {
	c := startedWithRoutes()
	c.feed(labelled("iad", 1, "old.x"), labelled("iad", 2, "old.x"))
	c.wantPool(t, now, "old.x", "http m1 m2")
	c.feed(labelled("iad", 1, "new.x"))
	c.wantPool(t, now, "old.x", "http m2")
	c.wantPool(t, now, "new.x", "http m1")
	c.feed(labelled("iad", 2, "*.x"))
	c.wantPool(t, now, "old.x", "http m2")
	c.wantPool(t, now, "new.x", "http m1 m2")
}

func TestARollingDeployThatAddsALabelLeavesTheOldHostAllMachines(t *testing.T) {
	both := traits(`"routes": ["old.x", "new.x"]`)
	c := startedWithRoutes()
	c.feed(labelled("iad", 1, "old.x"), labelled("iad", 2, "old.x"))
	c.feed(labelled("iad", 1, "", both))
	c.wantPool(t, now, "old.x", "http m1 m2")
	c.wantPool(t, now, "new.x", "http m1")
	c.feed(labelled("iad", 2, "", both))
	c.wantPool(t, now, "new.x", "http m1 m2")
}

// A retry of Transport, and Envoy until its routes arrive, use a route that has just lost its machines.
func TestAnOutdatedRouteDoesNotLeadToStaging(t *testing.T) {
	for _, region := range []string{"iad", "ams"} {
		c := startedWithRoutes()
		c.feed(labelled(region, 1, "shop.x"), labelled(region, 2, "staging.x"))
		outdated, _ := c.Routes.Table(now).Match("shop.x", "/")
		c.feed(labelled(region, 1, "shop.x", func(m *regionv1.Machine) {
			m.Current = false
			m.Routable = false
		}))
		if pool := endpoint.Select(c.app.Endpoints, route.SelectorOf(outdated), ""); len(pool) > 0 {
			t.Errorf("in %s, it leads to %s", region, pool[0].Machine)
		}
	}
}

// Templates give priority to an app whose machines at home differ.
func TestALabelAbroadChangesNoMachineAtHome(t *testing.T) {
	c := startedWithRoutes()
	c.feed(labelled("iad", 1, "shop.x"), labelled("ams", 2, "shop.x"))
	before := c.app.Endpoints[0]
	c.feed(labelled("ams", 3, "preview.x"))
	if diff := cmp.Diff(before, c.app.Endpoints[0]); diff != "" {
		t.Errorf("machine (-before +after):\n%s", diff)
	}
}

func TestMachinesWithEqualLabelsShareTheirHostNames(t *testing.T) {
	c := startedWithRoutes()
	c.feed(labelled("iad", 1, "shop.x"), labelled("iad", 2, "shop.x"))
	if e := c.app.Endpoints; e[0].HostNames != e[1].HostNames {
		t.Error("each machine has a copy")
	}
}
