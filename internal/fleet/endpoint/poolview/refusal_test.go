package poolview_test

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint/poolview"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

func TestARefusedMachineHasItsCauseAndRemedy(t *testing.T) {
	var machines []endpoint.Machine
	add := func(region, id, address, protocol string) {
		machines = append(machines, endpoint.Machine{Region: region, Machine: &regionv1.Machine{
			Id: id, App: "shop", Worker: "w1", Current: true, Routable: true,
			Addresses: []string{address}, Services: []*regionv1.Service{{Name: "http", Protocol: protocol, Port: 80}},
		}})
	}
	add("iad", "home", "192.0.2.1", "tcp")
	add("fra", "declared", "203.0.113.1", "tcp")
	add("fra", "overlaps", "10.0.0.5", "tcp")
	add("fra", "public", "192.0.2.2", "tcp")
	add("fra", "tls", "192.0.2.3", "https")
	add("nrt", "unlisted", "192.0.2.4", "tcp")
	reported := endpoint.Place{
		Home: "iad", Failover: []string{"fra"}, PrivateNetworks: []netip.Prefix{netip.MustParsePrefix("203.0.113.0/24")},
		HomeAddresses: map[netip.Addr][]string{netip.MustParseAddr("10.0.0.5"): nil},
	}.Proto()
	ofAnotherApp := []poolview.ClosedPath{{Region: "fra", App: "docs", Cause: endpoint.ClearText}}
	pool := poolview.Of(poolview.Query{Edge: "e1", Place: endpoint.PlaceOf(reported), ClosedPaths: ofAnotherApp}, machines)
	var got []string
	for _, m := range pool.Machines {
		got = append(got, m.ID+" "+m.Because)
	}
	for _, text := range pool.Warnings {
		got = append(got, text[:strings.Index(text, ": see")])
	}
	want := []string{
		"home 100 %",
		"declared none: its region is not needed",
		"overlaps none: the edge's home uses the same address",
		"public none: that would be plain HTTP to a public address",
		"tls none: its region is not needed",
		"unlisted none: the region is not in the edge's failover list",
		"edge e1 in iad will send nothing to w1 in fra at 10.0.0.5:80 (app shop), not even in a failover, because the edge's home uses the same address. " +
			"Give the regions address ranges that do not overlap",
		"edge e1 in iad will send nothing to w1 in fra at 192.0.2.2:80 (app shop), not even in a failover, because that would be plain HTTP to a public address. " +
			"Connect the regions by a private network",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}
