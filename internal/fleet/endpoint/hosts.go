package endpoint

import (
	"math"
	"net/netip"
	"slices"
)

// MaxHosts is how many addresses of one family a machine has in a DNS answer, so that one
// machine cannot crowd out the others.
const MaxHosts = 8

// Unranked returns the targets for a client that ignores ranks: those of the best rank. So a silent
// home keeps its traffic. Without a home, if the whole rank is in silent regions, it adds the ranks
// down to the first machine that is not.
func Unranked(targets []Target) []Target {
	return unranked(targets, func(Target) bool { return true })
}

// unranked is Unranked for a client that can use only some targets.
func unranked(targets []Target, usable func(Target) bool) []Target {
	if len(targets) > 0 && targets[0].Distance != noHome {
		return Best(targets)
	}
	last := slices.IndexFunc(targets, func(t Target) bool { return !t.Silent && usable(t) })
	if last < 0 {
		last = slices.IndexFunc(targets, usable)
	}
	if last < 0 {
		return nil
	}
	return targets[:ofRank(targets, last)]
}

// UnrankedIn is Unranked for a client that can use only IPv4 or only IPv6. The result may have targets
// without such an address.
func UnrankedIn(targets []Target, ipv6 bool) []Target {
	return unranked(targets, func(t Target) bool {
		for addr := range t.addresses {
			if addr.Is6() == ipv6 {
				return true
			}
		}
		return false
	})
}

// AppendHosts appends the IPv4 or IPv6 addresses of targets for a client that knows neither
// ranks, weights nor ports, as with A and AAAA records. Such a client uses all addresses alike, so
// it gets each one once, and only those of Unranked. If regions share the traffic, the numbers of
// their machines approximate their shares.
func AppendHosts(out []netip.Addr, targets []Target, ipv6 bool) []netip.Addr {
	seen := socketSet{expected: len(targets)}
	for rank := range runs(UnrankedIn(targets, ipv6), sameRank) {
		quota := quotas(rank)
		for _, t := range rank {
			if quota != nil && quota[t.Region] == 0 {
				continue
			}
			before := len(out)
			for addr := range t.addresses {
				if addr.Is6() == ipv6 && len(out) < before+MaxHosts && seen.add(netip.AddrPortFrom(addr, 0)) {
					out = append(out, addr)
				}
			}
			if quota != nil && len(out) > before {
				quota[t.Region]--
			}
		}
	}
	return out
}

// quotas returns how many machines of each region approximate the regions' shares of a rank. Each
// region has at least one. It returns nil if regions do not share the rank.
func quotas(rank []Target) map[string]int {
	if !spansRegions(rank) {
		return nil
	}
	loads := map[string]float64{}
	machines := map[string]int{}
	for _, t := range rank {
		loads[t.Region] += t.Load
		machines[t.Region]++
	}
	perMachine := 0.0                 // in the region whose machines get the most
	for region, load := range loads { // in any order
		perMachine = max(perMachine, load/float64(machines[region]))
	}
	for region, load := range loads { // in any order
		machines[region] = max(1, int(math.Round(load/perMachine)))
	}
	return machines
}

// addresses yields the target's addresses. It parses none if there is only one.
func (t Target) addresses(yield func(netip.Addr) bool) {
	if len(t.Addresses) == 1 {
		yield(t.Addr.Addr())
		return
	}
	for addr := range Addresses(t.Endpoint) {
		if !yield(addr) {
			return
		}
	}
}
