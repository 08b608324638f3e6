package poolview_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint/poolview"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

func TestEveryRegionAndMachineHasItsReason(t *testing.T) {
	var machines []endpoint.Machine
	add := func(region, id string) *regionv1.Machine {
		m := &regionv1.Machine{Id: id, Current: true, Routable: true, Addresses: []string{fmt.Sprint("10.0.0.", len(machines))}}
		machines = append(machines, endpoint.Machine{Machine: m, Region: region})
		return m
	}
	add("home", "survivor")
	add("home", "dead-1").Suspect = true
	add("home", "dead-2").Suspect = true
	add("home", "starting").Routable = false
	add("first", "spill")
	add("first", "own").Metadata = `{"firebreak": {"home_only": true}}`
	add("first", "loopback").Addresses = []string{"127.0.0.1"}
	for _, region := range []string{"second", "third", "staging", "unlisted"} {
		add(region, region+"-1")
	}
	place := endpoint.Place{Home: "home", Failover: []string{"staging", "first", "second", "third"}}
	pool := poolview.Of(poolview.Query{Place: place, HomeOnly: []string{"staging"}}, machines)
	var got []string
	for _, r := range pool.Regions {
		got = append(got, fmt.Sprintf("%s %s %d/%d: %s", r.Region, poolview.Percent(r.Share), r.Healthy, r.Started, r.Because))
	}
	for _, m := range pool.Machines {
		got = append(got, m.ID+" "+m.Because)
	}
	want := []string{
		"home 66.7 % 1/3: home, but fewer than half of its machines are healthy",
		"first 33.3 % 3/3: it takes traffic that the home cannot serve",
		"second 0 % 1/1: it is the next region, so it is the backup",
		"staging 0 % 1/1: the region is home-only",
		"third 0 % 1/1: it is not needed",
		"unlisted 0 % 1/1: the region is not in the edge's failover list",
		"survivor 66.7 %",
		"spill 33.3 %",
		"second-1 backup: other regions come first",
		"dead-1 backup: its node does not answer",
		"dead-2 backup: its node does not answer",
		"loopback none: a loopback address is served only on its own host",
		"own none: it is home-only",
		"staging-1 none: the region is home-only",
		"third-1 none: its region is not needed",
		"unlisted-1 none: the region is not in the edge's failover list",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

// The edge then follows the home's own nodes, so the router cannot know its pool.
func TestAHomeThatTheRouterCannotSeeIsOnlyLastKnown(t *testing.T) {
	m := &regionv1.Machine{Id: "1", Current: true, Routable: true, Addresses: []string{"10.0.0.1"}}
	pool := poolview.Of(poolview.Query{Place: endpoint.Place{Home: "iad"}}, []endpoint.Machine{{Machine: m, Region: "iad", Silent: true}})
	if got := pool.Regions[0].Because; !strings.Contains(got, "may have another pool") {
		t.Errorf("the reason is %q", got)
	}
}

func TestMachinesOfOtherHostsDoNotCountForARoute(t *testing.T) {
	var machines []endpoint.Machine
	for i, name := range []string{"home/beta", "home/shop", "abroad/beta", "abroad/shop"} {
		region, host, _ := strings.Cut(name, "/")
		m := &regionv1.Machine{Id: name, Current: true, Routable: true, Suspect: name == "home/shop", Addresses: []string{fmt.Sprint("10.0.0.", i+1)}}
		m.Metadata = fmt.Sprintf(`{"firebreak": {"routes": ["%s.test"]}}`, host)
		machines = append(machines, endpoint.Machine{Machine: m, Region: region})
	}
	pool := poolview.Of(poolview.Query{Place: endpoint.Place{Home: "home"}, Host: "shop.test"}, machines)
	var got []string
	for _, r := range pool.Regions {
		got = append(got, fmt.Sprintf("%s %d/%d: %s", r.Region, r.Healthy, r.Started, r.Because))
	}
	for _, m := range pool.Machines {
		got = append(got, m.ID+" "+poolview.Percent(m.Share)+fmt.Sprint(" ", strings.Contains(m.Because, "no label names the host shop.test")))
	}
	want := []string{
		"home 0/1: it has no healthy machine", "abroad 1/1: it takes traffic that the home cannot serve",
		"abroad/shop 100 % false", "home/shop 0 % false", "abroad/beta 0 % true", "home/beta 0 % true",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("pool (-want +got):\n%s", diff)
	}
}

func TestADrainedRegionKeepsItsHealthyMachines(t *testing.T) {
	machine := func(region, address string) endpoint.Machine {
		m := &regionv1.Machine{Id: region, Current: true, Routable: true, Addresses: []string{address}}
		return endpoint.Machine{Machine: m, Region: region, Drained: region == "iad"}
	}
	both := []endpoint.Machine{machine("iad", "10.0.0.1"), machine("ams", "10.0.0.2")}
	for want, machines := range map[string][]endpoint.Machine{"it is being drained": both, "last resort: it is being drained": both[:1]} {
		r := poolview.Of(poolview.Query{Place: endpoint.Place{Home: "iad"}}, machines).Regions[0]
		if r.Healthy != 1 || !strings.HasPrefix(r.Because, want) {
			t.Errorf("got %+v, want 1 healthy machine and %q", r, want)
		}
	}
}
