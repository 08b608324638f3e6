package nameserver

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
)

// Each case has a group of machines, whose share of the traffic follows from the manual.
func TestCutAnswersSpreadOverAllMachinesByWeightAndRegion(t *testing.T) {
	with := func(machines []endpoint.Endpoint, change func(*endpoint.Endpoint)) []endpoint.Endpoint {
		for i := range machines {
			change(&machines[i])
		}
		return machines
	}
	weighing := func(weight uint16) func(*endpoint.Endpoint) { return func(e *endpoint.Endpoint) { e.Weight = weight } }
	failing := with(machinesIn("iad", 1000, 9), func(e *endpoint.Endpoint) { e.Failing = true })
	f := startLarge(t)
	for about, c := range map[string]struct {
		home          string
		group, others []endpoint.Endpoint
		share         float64
	}{
		"equal weights":       {"", machinesIn("ams", 0, 25), machinesIn("iad", 25, 75), 0.25},
		"some heavy machines": {"iad", with(machinesIn("iad", 0, 40), weighing(3)), machinesIn("iad", 40, 80), 0.6},
		"one heavy machine":   {"", with(machinesIn("iad", 0, 1), weighing(100)), machinesIn("iad", 1, 100), 0.5},
		"a home that spills":  {"iad", machinesIn("iad", 0, 1), slices.Concat(failing, machinesIn("ams", 1, 100)), 0.2},
	} {
		f.set(c.home, slices.Concat(c.group, c.others))
		inGroup := map[string]bool{}
		for i := range c.group {
			inGroup[c.group[i].Addresses[0]] = true
			inGroup[backend.Label(&c.group[i])] = true
			inGroup[strings.ReplaceAll(c.group[i].Addresses[0], ".", "-")] = true
		}
		serving := len(endpoint.Select(f.view.Candidates, endpoint.HTTP, ""))
		for _, k := range []kindOfQuery{{name: "web", qtype: dns.TypeA}, {name: "web", qtype: dns.TypeSRV}, {name: "one.web.http._app", qtype: dns.TypeSRV}} {
			const answers = 5000 // so the bounds are seven standard deviations or more
			first, weighted, seen := f.shares(f.query(k.name, k.qtype, 0), answers, inGroup)
			if math.Abs(first-c.share) > 0.05 || math.Abs(weighted-c.share) > 0.05 && k.qtype == dns.TypeSRV || seen != serving {
				t.Errorf("%s, %s %s: the group is first in %.2f, and has %.2f of the weights, want %.2f; %d of %d machines appear",
					about, k.name, dns.Type(k.qtype), first, weighted, c.share, seen, serving)
			}
		}
	}
}

// shares returns the part of the answers in which a group comes first, its mean part of the weights of SRV
// records, and how many machines appear at all.
func (f *largeFixture) shares(query []byte, answers int, inGroup map[string]bool) (first, weighted float64, machines int) {
	seen := map[string]bool{}
	for port := range answers {
		var own, all float64
		for i, rr := range f.decoded(query, uint16(port)).Answer {
			machine, weight := machineAndWeight(rr)
			seen[machine] = true
			all += weight
			if inGroup[machine] {
				own += weight
			}
			if inGroup[machine] && i == 0 {
				first++
			}
		}
		weighted += own / all
	}
	return first / float64(answers), weighted / float64(answers), len(seen)
}

func machineAndWeight(rr dns.RR) (string, float64) {
	if srv, ok := rr.(*dns.SRV); ok {
		label, _, _ := strings.Cut(srv.Target, ".")
		return label, float64(srv.Weight)
	}
	return rr.(*dns.A).A.String(), 1
}

func TestOneChangeMovesAtMostOneMachineOfACutSRVAnswer(t *testing.T) {
	f := startLarge(t)
	query := f.query("web", dns.TypeSRV, 1232)
	var before map[string]bool
	for i := range 100 {
		f.set("iad", machinesIn("iad", i/2, 100+i%2))
		after := targetsIn(f.decoded(query, 53))
		lost := 0
		for target := range before {
			if !after[target] {
				lost++
			}
		}
		if lost > 1 {
			t.Fatalf("change %d removes %d of %d machines", i, lost, len(before))
		}
		before = after
	}
}

func TestMachinesThatShareFewAddressesFitOneAnswer(t *testing.T) {
	f := startLarge(t)
	machines := machinesIn("iad", 0, 1000)
	for i := range machines {
		machines[i].Addresses[0] = fmt.Sprint("10.0.0.", 1+i%25)
		machines[i].Services[0].Port = uint32(1000 + i)
	}
	f.set("iad", machines)
	if reply := f.decoded(f.query("web", dns.TypeA, 0), 1); len(reply.Answer) != 25 || reply.Truncated {
		t.Error(reply)
	}
}

func TestEdgesSendDifferentSRVSamplesToTheSameAddress(t *testing.T) {
	var samples []map[string]bool
	for _, name := range []string{"edge-1", "edge-2", "edge-1"} {
		f := startLargeEdge(t, name)
		f.set("iad", machinesIn("iad", 0, 1000))
		samples = append(samples, targetsIn(f.decoded(f.query("web", dns.TypeSRV, 0), 0)))
	}
	if maps.Equal(samples[0], samples[1]) || !maps.Equal(samples[0], samples[2]) {
		t.Errorf("one edge, another, and the first after a restart: %v", samples)
	}
}
