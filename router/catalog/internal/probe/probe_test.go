package probe_test

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/router/catalog/internal/probe"
)

// Package core plays whole outages. The tests here are about sizes beyond the budget.

const router = "192.0.2.1:7601"

// network answers each attempt at once, or lets it time out.
type network struct {
	*probe.Prober
	now     time.Duration
	answers func(address string) bool
	waiting map[time.Duration][]probe.Attempt // by their timeout
	tried   []string
}

func newNetwork(answers func(address string) bool) *network {
	p := probe.New()
	p.Routers = func() []string { return []string{router} }
	p.IsLocal = func(netip.Addr) bool { return false }
	return &network{Prober: p, answers: answers, waiting: map[time.Duration][]probe.Attempt{}}
}

// add sets an app with machines on some hosts. Those of iad are in 10.0/16, the others in 10.1/16.
func (n *network) add(region string, hosts, machinesPerHost int) {
	var targets []probe.Target
	for i := range hosts * machinesPerHost {
		host := i % hosts
		address := [4]byte{10, 1, byte(host >> 8), byte(host)}
		if region == "iad" {
			address[1] = 0
		}
		targets = append(targets, probe.Target{
			Key:     probe.Key{Region: region, Worker: fmt.Sprint("w", host), ID: fmt.Sprint(i)},
			Version: "1", Address: netip.AddrFrom4(address), Ports: []uint16{uint16(1000 + i/hosts)}, AtHome: region == "iad",
		})
	}
	n.Reach(region)
	n.Set(region, targets)
}

func (n *network) run(d time.Duration) {
	for end := n.now + d; n.now < end; n.now += 100 * time.Millisecond {
		for _, a := range n.waiting[n.now] {
			n.Done(a, probe.NoAnswer, n.now)
		}
		for _, a := range n.Next(n.now) {
			n.tried = append(n.tried, a.Address)
			if n.answers(a.Address) {
				n.Done(a, probe.Open, n.now)
			} else {
				n.waiting[n.now+patience.ProbeAnswer] = append(n.waiting[n.now+patience.ProbeAnswer], a)
			}
		}
	}
}

func TestThreeProbesOfADeadHostStandForAllItsMachines(t *testing.T) {
	n := newNetwork(func(address string) bool { return address == router })
	n.add("iad", 250, 100)
	n.add("ams", 50_000, 1)
	n.run(10 * time.Second)
	atHome := slices.DeleteFunc(n.Findings(), func(f probe.Finding) bool { return f.Region != "iad" })
	if len(atHome) != 25_000 {
		t.Errorf("%d of the home's 25,000 machines are unreachable after 10 s", len(atHome))
	}
}

func TestAHugeHomeLeavesOtherRegionsSomeProbes(t *testing.T) {
	n := newNetwork(func(string) bool { return true })
	n.add("iad", 50_000, 1)
	n.add("ams", 1000, 1)
	n.run(10 * time.Second)
	abroad := slices.DeleteFunc(slices.Clone(n.tried), func(address string) bool { return !strings.HasPrefix(address, "10.1.") })
	if len(n.tried) != 1600 || len(abroad) != 200 {
		t.Errorf("%d of %d probes went abroad, want 200 of 1600", len(abroad), len(n.tried))
	}
}

func TestALongQueueDelaysNoSecondProbeOfASilentHost(t *testing.T) {
	n := newNetwork(func(address string) bool { return address != "10.0.0.0:1000" })
	n.add("iad", 50_000, 1)
	n.run(7 * time.Second)
	if found := n.Findings(); len(found) != 1 {
		t.Errorf("got %v, want the first host", found)
	}
}
