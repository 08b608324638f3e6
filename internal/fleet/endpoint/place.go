package endpoint

import (
	"cmp"
	"maps"
	"math"
	"net/netip"
	"slices"
	"strings"

	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// Place is where a proxy runs.
type Place struct {
	Home     string   // its region; empty for none
	Failover []string // the regions after Home, in order; nil means all
	Locality string   // regions of this locality come before the others
	Hosts    []string // names of its host
	OneHost  bool     // the whole fleet runs on that host

	// PrivateNetworks has the public ranges that the operator has declared private.
	PrivateNetworks []netip.Prefix

	// HomeAddresses has the addresses that the home uses, or at least those that a foreign machine has too. Each has
	// the apps that the home runs there: their foreign machines are the same service, or have moved with the address.
	// The address of a host has no apps.
	HomeAddresses map[netip.Addr][]string
}

// maxReportedAddresses limits the HomeAddresses in a report.
const maxReportedAddresses = 128

// Values of Endpoint.Distance. The regions of a failover list count up from nearby.
const (
	noHome = iota
	atHome
	nearby
	faraway
)

// PlaceOf returns the place in a proxy's report.
func PlaceOf(p *routerv1.Place) Place {
	out := Place{Home: p.GetHome(), Locality: p.GetLocality(), Hosts: p.GetHosts(), OneHost: p.GetOneHost()}
	if p.GetFailover() != nil {
		out.Failover = append([]string{}, p.GetFailover().GetRegions()...)
	}
	out.PrivateNetworks, _ = ParseNetworks(p.GetPrivateNetworks()) // the proxy has checked them
	out.HomeAddresses = map[netip.Addr][]string{}
	for _, text := range p.GetHomeAddresses() {
		if address, valid := parseAddress(text); valid {
			out.HomeAddresses[address] = nil
		}
	}
	return out
}

// Proto is the inverse of PlaceOf. Of HomeAddresses, it has only the first addresses.
func (p Place) Proto() *routerv1.Place {
	out := &routerv1.Place{Home: p.Home, Locality: p.Locality, Hosts: p.Hosts, OneHost: p.OneHost}
	if p.Failover != nil {
		out.Failover = &routerv1.Regions{Regions: p.Failover}
	}
	for _, network := range p.PrivateNetworks {
		out.PrivateNetworks = append(out.PrivateNetworks, network.String())
	}
	addresses := slices.SortedFunc(maps.Keys(p.HomeAddresses), netip.Addr.Compare)
	for _, address := range addresses[:min(len(addresses), maxReportedAddresses)] {
		out.HomeAddresses = append(out.HomeAddresses, address.String())
	}
	return out
}

// MayUse reports whether the proxy may send traffic to a machine in a region. homeOnly says that
// the machine or its region is kept from the proxies of other regions.
func (p Place) MayUse(region string, homeOnly bool) bool {
	return region == p.Home || !homeOnly && (p.Failover == nil || slices.Contains(p.Failover, region))
}

// Arrange prepares an app's candidates for Select and Offered, in place. It sorts them, sets their
// Distance, and removes what Admit refuses.
func (p Place) Arrange(candidates []Endpoint) []Endpoint {
	if p.Home != "" {
		for i := range candidates {
			e := &candidates[i]
			e.Distance = p.Distance(e.Region, e.Locality)
			p.Admit(e)
		}
		candidates = slices.DeleteFunc(candidates, func(e Endpoint) bool { return len(e.Addresses) == 0 })
	} else {
		candidates = slices.DeleteFunc(candidates, func(e Endpoint) bool { return e.Gone }) // no region spills
	}
	sortEndpoints(candidates, p.compare)
	return candidates
}

// compare is the order of Arrange.
func (p Place) compare(a, b *Endpoint) int {
	if p.Home != "" && a.Region != b.Region {
		return cmp.Or(level(a)-level(b), cmp.Compare(a.Region, b.Region))
	}
	switch ranks := healthRank(a, p.Locality) - healthRank(b, p.Locality); {
	case ranks != 0:
		return ranks
	case a.Unreachable != b.Unreachable: // the other one keeps an address that they share
		return orderOf(a.Unreachable) - orderOf(b.Unreachable)
	case a.Region != b.Region:
		return strings.Compare(a.Region, b.Region)
	case a.Worker != b.Worker:
		return strings.Compare(a.Worker, b.Worker)
	}
	return strings.Compare(a.Machine, b.Machine)
}

// orderOf puts false before true.
func orderOf(worse bool) int {
	if worse {
		return 1
	}
	return 0
}

// sortEndpoints sorts positions, and then moves each endpoint once, because endpoints are large.
func sortEndpoints(list []Endpoint, compare func(a, b *Endpoint) int) {
	from := make([]int, 0, 64) // list[from[i]] belongs at i
	for i := range list {
		from = append(from, i)
	}
	slices.SortFunc(from, func(a, b int) int { return compare(&list[a], &list[b]) })
	for start := range list {
		if from[start] == start {
			continue
		}
		first, i := list[start], start
		for next := from[i]; next != start; i, next = next, from[next] {
			list[i], from[i] = list[next], i
		}
		list[i], from[i] = first, i
	}
}

// Distance returns the position of a region in the proxy's order. Regions may be equal.
func (p Place) Distance(region, locality string) uint16 {
	switch {
	case region == p.Home:
		return atHome
	case p.Failover != nil:
		return uint16(nearby + slices.Index(p.Failover, region))
	case p.Locality != "" && locality == p.Locality:
		return nearby
	}
	return faraway
}

// AtHome reports whether a machine is in the home region of the proxy.
func AtHome(e *Endpoint) bool { return e.Distance == atHome }

// silentAbroad reports whether a machine is in a foreign region that does not answer.
func silentAbroad(e *Endpoint) bool { return e.Silent && e.Distance > atHome }

// mayBeDead reports whether nothing at all is heard of a machine's foreign region: neither news nor its ports.
func mayBeDead(e *Endpoint) bool { return silentAbroad(e) && !e.PortsAnswer }

// level returns the position of a machine's region in the order of regions. Regions may be equal.
func level(e *Endpoint) int {
	switch {
	case mayBeDead(e):
		return int(e.Distance) + 2*math.MaxUint16
	case silentAbroad(e):
		return int(e.Distance) + math.MaxUint16
	}
	return int(e.Distance)
}
