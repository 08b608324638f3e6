package core_test

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
)

func ofApp(app string, resp *routerv1.WatchResponse) *routerv1.WatchResponse {
	resp.App = app
	return resp
}

func (c *catalog) refusals() (all []string) {
	var report routerv1.EdgeReport
	c.Describe(&report)
	for _, p := range report.GetClosedPaths() {
		all = append(all, strings.Join([]string{p.GetCause(), p.GetRegion(), p.GetApp(), p.GetAddress()}, " "))
	}
	return all
}

// Two apps come and go at a few addresses in two regions. The test keeps its own list of who is where.
func TestAForeignMachineIsRefusedExactlyWhileTheHomeUsesItsAddress(t *testing.T) {
	type slot struct {
		app, region string
		number      int
	}
	for seed := range seeded.Range(t, 20) {
		random := rand.New(rand.NewPCG(seed, 0))
		c := withHome("iad")
		anyAddress := func() string { return fmt.Sprint("10.0.0.", 1+random.IntN(6)) }
		at := map[slot]string{}
		host := ""
		for i := range int(seed%2) * 400 { // a large app is updated, and not built anew
			c.feed(in("ams", routertest.Healthy("", fmt.Sprint("filler", i), fmt.Sprintf("10.1.%d.%d", i>>8, i&255)).Machine))
		}
		for step := range 200 {
			s := slot{oneOf(random, "web", "billing"), oneOf(random, "iad", "ams"), random.IntN(3)}
			id := fmt.Sprint(s.region, s.number)
			switch n := random.IntN(20); {
			case n == 0:
				host = anyAddress()
				c.Home.StepNode(core.NodeEvent{Kind: core.NodeHosts, Hosts: []netip.Addr{netip.MustParseAddr(host)}}, now)
				c.feed()
			case n == 1 && s.app == "billing":
				for number := range 3 {
					delete(at, slot{s.app, s.region, number})
				}
				c.feed(ofApp(s.app, in(s.region, pruned)))
			case n < 8:
				delete(at, s)
				c.feed(ofApp(s.app, in(s.region, &regionv1.MachineGone{Worker: routertest.Healthy("", id, "").GetWorker(), Id: id})))
			default:
				at[s] = anyAddress()
				c.feed(ofApp(s.app, in(s.region, routertest.Healthy("", id, at[s]).Machine)))
			}

			runsAtHome := func(app, address string) bool {
				return at[slot{app, "iad", 0}] == address || at[slot{app, "iad", 1}] == address || at[slot{app, "iad", 2}] == address
			}
			anyRefused := false
			for s, address := range at {
				isUsed := runsAtHome("web", address) || runsAtHome("billing", address)
				isRefused := s.region == "ams" && (address == host || isUsed && !runsAtHome(s.app, address))
				anyRefused = anyRefused || isRefused
				isIt := func(e core.Endpoint) bool { return e.Machine == fmt.Sprint(s.region, s.number) }
				if s.app == "web" && slices.ContainsFunc(slices.Concat(c.app.Endpoints, c.app.Candidates), isIt) == isRefused {
					t.Fatalf("seed %d, step %d: want %v refused: %v; the host is %s, and the machines are %v", seed, step, s, isRefused, host, at)
				}
			}
			if got := c.refusals(); len(got) > 0 != anyRefused {
				t.Fatalf("seed %d, step %d: the report has %q; the host is %s, and the machines are %v", seed, step, got, host, at)
			}
		}
	}
}

func TestASleepingMachineLeavesItsAddressToAnotherRegion(t *testing.T) {
	c := withHome("iad")
	c.feed(in("ams", numbered(1)), ofApp("billing", in("iad", numbered(1))))
	if got := c.refusals(); len(c.ids()) > 0 || !slices.Equal(got, []string{"home-address ams web 10.0.0.1:80"}) {
		t.Errorf("the pool is %q, and the report has %q", c.ids(), got)
	}
	c.TakeReportChanged()
	c.feed(ofApp("billing", in("iad", numbered(1, func(m *regionv1.Machine) {
		m.Routable = false
		m.State = regionv1.MachineState_MACHINE_STATE_STOPPING
		m.Metadata = `{"firebreak":{"asleep":true}}`
	}))))
	if got := c.refusals(); len(c.ids()) != 1 || len(got) > 0 || !c.TakeReportChanged() {
		t.Errorf("the pool is %q, and the report has %q", c.ids(), got)
	}
}

func TestARegionThatTheProxyMayNotUseHasNoRefusal(t *testing.T) {
	c := withHome("iad")
	c.feed(in("ams", routertest.Healthy("", "a", "192.0.2.1").Machine), in("nrt", routertest.Healthy("", "n", "192.0.2.2").Machine))
	c.Regions([]*routerv1.RegionInfo{{Region: "ams", HomeOnly: true}})
	c.feed()
	if got := c.refusals(); !slices.Equal(got, []string{"clear-text nrt web 192.0.2.2:80"}) {
		t.Errorf("the report has %q", got)
	}
	c.Forget("web")
	if got := c.refusals(); len(got) > 0 {
		t.Errorf("without the app, the report has %q", got)
	}
}
