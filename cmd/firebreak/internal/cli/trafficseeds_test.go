package cli_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint/poolview"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/pooltest"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
	poolv1 "github.com/firebreak-dev/firebreak/proto/firebreak/pool/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// seededCases returns apps with random machines, and without expected results.
func seededCases(t *testing.T) (cases []trafficCase) {
	for seed := range seeded.Range(t, 20) {
		random := rand.New(rand.NewPCG(seed, 0))
		pick := func(words ...string) string { return words[random.IntN(len(words))] }
		c := trafficCase{app: fmt.Sprint("seed-", seed), tag: pick("", "", "", "blue")}
		for i := range 4 + random.IntN(12) {
			c.machines = append(c.machines, fmt.Sprintf("%s m%d 10.1.%d.%d 80 %s %s %s",
				pick("iad", "iad", "iad", "iad", "ams", "ams", "ewr", "ord"), i, len(cases), i+1,
				pick("", "", "", "warning", "failing", "failing", "failing", "starting"), pick("", "", "", "*0", "*2", "*9"), pick("", "@blue")))
		}
		cases = append(cases, c)
	}
	return cases
}

// pool returns what a client of WatchPools gets.
func (f *trafficFleet) pool(t *testing.T, c trafficCase) *pooltest.Pool {
	name := c.target() + "/" + c.name()
	p := pooltest.Connect(t, f.xds, &poolv1.WatchPoolsRequest{AddPools: []string{name}})
	defer p.Disconnect()
	p.Next()
	return p.Pools[name]
}

// poolOfLookup returns the complete pool that the router gives for the edge's home.
func (f *trafficFleet) poolOfLookup(t *testing.T, c trafficCase) *pooltest.Pool {
	p := &pooltest.Pool{Endpoints: map[string]*poolv1.Endpoint{}}
	routertest.Eventually(t, true, func() bool {
		resp, _ := f.routerAPI.Lookup(t.Context(), &routerv1.LookupRequest{App: c.app, Home: f.catalog.Home(), Service: c.name(), Tag: c.tag})
		p.Last = resp.GetPool()
		return p.Last.GetComplete()
	})
	for _, e := range p.Last.GetEndpoints() {
		p.Endpoints[e.GetMachine()] = e
	}
	return p
}

// checkSeeded checks that WatchPools, the catalog, xDS, Lookup and explain give the same pools.
func (f *trafficFleet) checkSeeded(t *testing.T, cases []trafficCase) {
	for _, c := range cases {
		t.Run(c.app, func(t *testing.T) {
			check := checker(t)
			pool := f.pool(t, c)
			c.want = pool.String()
			check("Transport", c.ranked(f.attempts(t, c)), c.want)
			check("xDS", sortRanks(f.priorities(t, c, "envoy")), c.want)
			check("explain", c.ranked(strings.Fields(f.explain(t, c))), c.want)
			checkShares := func(name string, got map[string]float64) {
				if diff := cmp.Diff(pool.Shares(), got, cmpopts.EquateApprox(0.002, 0)); diff != "" {
					t.Errorf("shares (-WatchPools +%s):\n%s", name, diff)
				}
			}
			checkShares("xDS", f.sharesOfEnvoy(t, c))
			if f.catalog.Home() != "" {
				checkShares("explain", f.explainedShares(t, c, pool))
				looked := f.poolOfLookup(t, c)
				check("Lookup", looked.String(), c.want)
				check("Lookup's no_machines", fmt.Sprint(looked.Last.GetNoMachines()), fmt.Sprint(pool.Last.GetNoMachines()))
				checkShares("Lookup", looked.Shares())
			}
		})
	}
}

func sortRanks(text string) string {
	ranks := strings.Split(text, " | ")
	for i, rank := range ranks {
		ranks[i] = strings.Join(slices.Sorted(strings.FieldsSeq(rank)), " ")
	}
	return strings.Join(ranks, " | ")
}

func (f *trafficFleet) sharesOfEnvoy(t *testing.T, c trafficCase) map[string]float64 {
	shares := map[string]float64{}
	total := 0.0
	for _, group := range f.assignment(t, c, "envoy").GetEndpoints() {
		for _, e := range group.GetLbEndpoints() {
			if group.GetPriority() == 0 {
				weight := float64(max(1, e.GetLoadBalancingWeight().GetValue()))
				shares[e.GetEndpoint().GetAddress().GetSocketAddress().GetAddress()+":80"] = weight
				total += weight
			}
		}
	}
	for address := range shares {
		shares[address] /= total
	}
	return shares
}

// explainedShares returns the shares that explain gives for the edge. pool has the addresses.
func (f *trafficFleet) explainedShares(t *testing.T, c trafficCase, pool *pooltest.Pool) map[string]float64 {
	var answer struct{ Pool poolview.Pool }
	if got := run(t, "", words("explain --json --edge edge "+c.target(), f.flags...)...); json.Unmarshal([]byte(got.out), &answer) != nil {
		t.Fatal(got)
	}
	shares := map[string]float64{}
	for _, m := range answer.Pool.Machines {
		if m.Share > 0 {
			shares[pool.Endpoints[m.Region+"/"+m.Worker+"/"+m.ID].GetAddress()] = m.Share
		}
	}
	return shares
}
