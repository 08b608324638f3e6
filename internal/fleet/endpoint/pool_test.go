package endpoint_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
)

var homeB = endpoint.Place{Home: "b", Locality: "near"}

// arranged returns the candidates of a proxy. Each group is "REGION COUNT [CONDITION…] [*WEIGHT]".
// The regions b and n are near. A machine is named after its group, without the count.
func arranged(place endpoint.Place, groups string) (out []endpoint.Endpoint) {
	for group := range strings.SplitSeq(groups, ", ") {
		words := strings.Fields(group)
		count, _ := strconv.Atoi(words[1])
		words = slices.Delete(words, 1, 2)
		is := func(condition string) bool { return slices.Contains(words, condition) }
		weight, _ := strconv.Atoi(strings.TrimPrefix(words[len(words)-1], "*"))
		for range count {
			e := machine(strings.Join(words, " "), 80, fmt.Sprintf("10.0.%d.%d", len(out)/256, len(out)%256))
			e.Region = words[0]
			e.Weight = uint16(max(1, weight))
			e.Terminating = is("terminating")
			e.Expired = is("expired")
			e.Failing = is("failing") || e.Terminating || e.Expired
			e.Warning = is("warning")
			e.Restarting = is("restarting")
			e.Suspect = is("suspect") || e.Restarting || e.Expired
			e.Silent = is("silent")
			if is("b") || is("n") {
				e.Locality = "near"
			}
			if place.MayUse(e.Region, is("home-only")) {
				out = append(out, e)
			}
		}
	}
	return place.Arrange(out)
}

// shares returns each group's percentage of the traffic, and then the backups by rank.
func shares(targets []endpoint.Target) string {
	var ranks []string
	for len(targets) > 0 {
		rank := endpoint.Best(targets)
		targets = targets[len(rank):]
		var names []string
		sums := map[string]float64{}
		for _, t := range rank {
			names = append(names, t.Machine)
			sums[t.Machine] += float64(t.Share)
			sums[""] += float64(t.Share)
		}
		names = slices.Compact(names)
		for i, name := range names {
			if ranks == nil {
				names[i] = fmt.Sprintf("%s %.0f", name, 100*sums[name]/sums[""])
			}
		}
		ranks = append(ranks, strings.Join(names, ", "))
	}
	return strings.Join(ranks, " | ")
}

func TestThePoolOfAProxyWithAHome(t *testing.T) {
	for _, c := range []struct {
		name, machines, want string
		failover             []string
	}{
		{name: "a healthy home has no foreign backup", machines: "a 2 *65535, b 2", want: "b 100"},
		{name: "half keeps everything", machines: "a 2, b 5, b 4 failing, b 1 suspect", want: "b 100 | b suspect"},
		{name: "one of ten gets a fifth", machines: "a 10, b 1, b 9 failing", want: "b 20, a 80"},
		{name: "expired hosts cause no spill", machines: "a 10, b 1, b 9 expired", want: "b 100"},
		{name: "and are no backup", machines: "a 1, b 9 expired", want: "a 100"},
		{name: "but the very last resort", machines: "b 1 expired, b 1 failing", want: "b failing 100 | b expired"},
		{name: "the rest goes on", machines: "a 1, n 1, n 3 failing, b 1, b 3 failing", want: "b 50, n 25, a 25"},
		{name: "shares are scaled", machines: "a 1, a 3 failing, b 1, b 3 failing", want: "b 67, a 33"},
		{name: "the last survivor gets all", machines: "b 1, b 9 failing", want: "b 100"},
		{name: "the locality comes next", machines: "a 12, n 3", want: "n 100 | a"},
		{name: "equals share by healthy machines", machines: "a 12, a 5 failing, c 3 *900", want: "a 80, c *900 20"},
		{name: "a list has its own order", machines: "a 12, c 3, d 1, n 1", failover: []string{"c", "a", "d"}, want: "c 100 | a"},
		{name: "an empty list stays home", machines: "a 2, b 2 failing", failover: []string{}, want: "b failing 100"},
		{name: "home-only machines stay home", machines: "a 2 home-only, b 1 home-only failing", want: "b home-only failing 100"},
		{name: "a list does not open home-only machines", machines: "a 2 home-only, b 1 failing", failover: []string{"a"}, want: "b failing 100"},
		{name: "a silent foreign region comes last", machines: "n 12 silent, c 3", want: "c 100 | n silent"},
		{name: "and takes no spill", machines: "a 9 silent, b 1, b 9 failing", want: "b 100 | a silent"},
		{name: "but beats failing machines", machines: "a 1 silent, b 1 failing", want: "a silent 100 | b failing"},
		{name: "a silent home has one backup", machines: "a 2, n 2, b 2 silent", want: "b silent 100 | n"},
		{name: "a drained home is a backup", machines: "a 2, b 2 suspect", want: "a 100 | b suspect"},
		{name: "all are drained", machines: "a 2 suspect, b 2 suspect", want: "b suspect 100 | a suspect"},
		{name: "all fail", machines: "a 2 failing, b 2 failing", want: "b failing 100 | a failing"},
		{name: "a restart moves nothing", machines: "a 2, b 2 restarting", want: "b restarting 100"},
		{name: "half pass over a warning", machines: "a 2, b 5, b 5 warning", want: "b 100 | b warning"},
		{name: "fewer do not", machines: "a 2, b 1, b 9 warning", want: "b 10, b warning 90"},
		{name: "weights stay in their region", machines: "a 1 *30000, a 1 *10000, b 1, b 9 failing", want: "b 20, a *10000 20, a *30000 60"},
		{name: "many small shares stay small", machines: "a 2000, b 4, b 6 failing", want: "b 80, a 20"},
	} {
		place := homeB
		place.Failover = c.failover
		candidates := arranged(place, c.machines)
		for _, limit := range []uint16{256, math.MaxUint16} {
			if got := shares(endpoint.Scale(endpoint.Select(candidates, endpoint.HTTP, ""), 1, limit)); got != c.want {
				t.Errorf("%s, with weights up to %d: %s, want %s", c.name, limit, got, c.want)
			}
		}
		offered, _ := endpoint.Offered(candidates)
		var targets []endpoint.Target
		for _, e := range offered {
			targets = append(targets, endpoint.Target{Endpoint: &e, Rank: endpoint.Rank(&e, ""), Share: e.Weight})
		}
		if got := shares(targets); got != c.want {
			t.Errorf("%s, for any service: %s, want %s", c.name, got, c.want)
		}
	}
}

func TestPlainDNSApproximatesTheShares(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	candidates := arranged(homeB, "b 1, b 9 failing, a 10")
	survivor := netip.MustParseAddr("10.0.0.0")
	first := 0
	seen := map[netip.Addr]bool{}
	for range 1000 {
		targets := endpoint.Select(candidates, endpoint.HTTP, "")
		endpoint.Shuffle(targets, random.Float64)
		hosts := endpoint.AppendHosts(nil, targets, false)
		if len(hosts) != 5 || !slices.Contains(hosts, survivor) {
			t.Fatalf("the survivor is not one of five: %v", hosts)
		}
		seen[hosts[0]] = true
		if hosts[0] == survivor {
			first++
		}
	}
	if first < 160 || first > 240 || len(seen) != 11 {
		t.Errorf("the survivor came first in %d of 1,000 answers, and %d of 11 machines in any", first, len(seen))
	}
}

func TestALoopbackAddressIsServedOnlyOnItsHost(t *testing.T) {
	onHost := endpoint.Place{Home: "b", Hosts: []string{"W1"}}
	for _, c := range []struct {
		place                endpoint.Place
		region, worker, want string
	}{
		{onHost, "b", "w1", "127.0.0.2"},
		{onHost, "b", "w2", "10.0.0.1"},
		{onHost, "a", "w1", "10.0.0.1"},
		{endpoint.Place{Home: "b", OneHost: true}, "a", "w2", "127.0.0.2"},
		{endpoint.Place{}, "a", "w2", "127.0.0.2"},
	} {
		e := machine("m", 80, "127.0.0.2", "::1", "::ffff:127.0.0.1", "10.0.0.1")
		e.Region = c.region
		e.Worker = c.worker
		got := endpoint.Select(c.place.Arrange([]endpoint.Endpoint{e}), endpoint.HTTP, "")
		if got[0].Addr.Addr().String() != c.want {
			t.Errorf("%+v: got %s", c, text(got))
		}
	}
}

func TestAServiceFailsOverAlthoughOtherMachinesAtHomeAreHealthy(t *testing.T) {
	candidates := arranged(homeB, "b 1, b 1 failing, a 1")
	candidates[0].Services = []endpoint.Service{{Name: "metrics", Port: 9100}}
	offered, unhealthy := endpoint.Offered(candidates)
	if len(offered) != 2 || offered[1].Region != "a" || len(unhealthy) != 1 {
		t.Errorf("offered %v, unhealthy %v", offered, unhealthy)
	}
	if got := text(endpoint.Select(candidates, endpoint.HTTP, "")); got != "a 10.0.0.2:80 [10.0.0.2]" {
		t.Error(got)
	}
}

func TestAHealthyHomeCostsNoAllocation(t *testing.T) {
	candidates := arranged(homeB, "b 8, a 2000")
	room := make([]endpoint.Target, 8)
	if n := testing.AllocsPerRun(10, func() { endpoint.SelectInto(room, candidates, endpoint.HTTP, "") }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestPlainDNSHasNoBackupOfASilentHome(t *testing.T) {
	candidates := arranged(homeB, "b 1 silent, a 6")
	candidates[1].Addresses = []string{"fd00::1"}
	targets := endpoint.Select(candidates, endpoint.HTTP, "")
	hosts := endpoint.AppendHosts(endpoint.AppendHosts(nil, targets, false), targets, true)
	if fmt.Sprint(hosts) != "[10.0.0.0]" || len(endpoint.Unranked(targets)) != 1 {
		t.Errorf("hosts %v, unranked %s", hosts, text(endpoint.Unranked(targets)))
	}
}
