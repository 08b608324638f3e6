package endpoint

import (
	"net/netip"
	"slices"
)

// MaxHosts is how many addresses of one family a machine has in a DNS answer, so that one
// machine cannot crowd out the others.
const MaxHosts = 8

// AppendHosts appends the IPv4 or IPv6 addresses of targets for a client that knows neither
// ranks nor ports, as with A and AAAA records. Such a client uses all addresses alike, so it
// gets each one once, and only those of the best rank that has any. If all machines of that
// rank are in silent regions, it also gets the ranks down to the first machine that is not.
func AppendHosts(out []netip.Addr, targets []Target, locality string, ipv6 bool) []netip.Addr {
	inFamily := func(t Target) bool {
		for addr := range t.addresses {
			if addr.Is6() == ipv6 {
				return true
			}
		}
		return false
	}
	last := slices.IndexFunc(targets, func(t Target) bool { return !t.Silent && inFamily(t) })
	if last < 0 {
		last = slices.IndexFunc(targets, inFamily)
	}
	if last < 0 {
		return out
	}
	var seen socketSet
	for _, t := range targets[:ofRank(targets, last, locality)] {
		limit := len(out) + MaxHosts
		for addr := range t.addresses {
			if addr.Is6() == ipv6 && len(out) < limit && seen.add(netip.AddrPortFrom(addr, 0)) {
				out = append(out, addr)
			}
		}
	}
	return out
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
