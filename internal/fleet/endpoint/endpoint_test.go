package endpoint_test

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
)

// The cases that every interface must pass are in TestEveryInterfaceGivesTheSameMachines of
// package cli. These tests have what no real region sends.

func machine(id string, port uint32, addresses ...string) endpoint.Endpoint {
	return endpoint.Endpoint{Machine: id, Addresses: addresses, Services: []endpoint.Service{{Name: "http", Port: port}}}
}

func text(targets []endpoint.Target) string {
	var out []string
	for _, t := range targets {
		out = append(out, fmt.Sprintf("%s %v %v", t.Machine, t.Addr, t.Addresses))
	}
	return strings.Join(out, ", ")
}

func TestAPortAtAnAddressBelongsToTheFirstMachine(t *testing.T) {
	list := []endpoint.Endpoint{
		machine("a", 80, "fd00::1", "10.0.0.1"),
		machine("spelling", 80, "FD00:0::1", "::ffff:10.0.0.1"),
		machine("partly", 80, "10.0.0.1", "10.0.0.2", "10.0.0.2", "10.0.0.3"),
		machine("invalid", 80, "host", "0.0.0.0", "fe80::1%eth0", "224.0.0.1"),
		machine("no-port", 65536, "10.0.0.4"),
		machine("other-port", 81, "10.0.0.1"),
	}
	want := "a [fd00::1]:80 [fd00::1 10.0.0.1], partly 10.0.0.2:80 [10.0.0.2 10.0.0.3], other-port 10.0.0.1:81 [10.0.0.1]"
	if got := text(endpoint.Select(list, endpoint.HTTP, "")); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	if len(list[2].Addresses) != 4 {
		t.Errorf("the candidates were modified: %v", list[2])
	}
}

func TestRepeatsAreFoundAmongManyMachines(t *testing.T) {
	var list []endpoint.Endpoint
	for i := range 200 {
		list = append(list, machine(fmt.Sprint(i), uint32(8000+i%100), "10.0.0.1"))
	}
	offered, _ := endpoint.Offered(list)
	if selected := endpoint.Select(list, endpoint.HTTP, ""); len(selected) != 100 || len(offered) != 100 {
		t.Errorf("%d selected, %d offered", len(selected), len(offered))
	}
}

func TestAMachineWithoutAValidAddressKeepsNoFailingOneOut(t *testing.T) {
	list := []endpoint.Endpoint{machine("invalid", 80, "host"), machine("failing", 80, "10.0.0.1")}
	list[1].Failing = true
	if got := text(endpoint.Select(list, endpoint.HTTP, "")); got != "failing 10.0.0.1:80 [10.0.0.1]" {
		t.Error(got)
	}
}

func TestHostsOfASilentRegionDoNotStandAlone(t *testing.T) {
	list := []endpoint.Endpoint{machine("near", 80, "10.0.0.1"), machine("far", 80, "10.0.0.2"), machine("suspect", 80, "10.0.0.3")}
	list[0].Locality, list[2].Suspect = "here", true
	for silent, want := range []string{"[10.0.0.1]", "[10.0.0.1 10.0.0.2]", "[10.0.0.1 10.0.0.2 10.0.0.3]", "[10.0.0.1]"} {
		for i := range silent {
			list[i].Silent = true
		}
		if got := fmt.Sprint(endpoint.AppendHosts(nil, endpoint.Select(list, endpoint.HTTP, "here"), false)); got != want {
			t.Errorf("the first %d are silent: %s, want %s", silent, got, want)
		}
	}
}

func TestAFewMachinesNeedNoAllocation(t *testing.T) {
	list := []endpoint.Endpoint{machine("a", 80, "10.0.0.1"), machine("b", 81, "10.0.0.1")}
	targets, hosts := slices.Grow([]endpoint.Target(nil), 2), slices.Grow([]netip.Addr(nil), 2)
	if n := testing.AllocsPerRun(10, func() {
		endpoint.AppendHosts(hosts, endpoint.SelectInto(targets, list, endpoint.HTTP, ""), false)
	}); n > 0 {
		t.Errorf("%v allocations", n)
	}
}
