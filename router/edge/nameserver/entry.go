package nameserver

import (
	"math/rand/v2"
	"net/netip"

	"github.com/zeebo/xxh3"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
)

// entry is a target as a sampler sees it.
type entry struct {
	load float64 // zero leaves the target out
	size int     // of its records, in the unit of the room
	hash uint32  // its place on the ring of its class
}

// addressSampler returns the sampler of A or AAAA records, whose room counts machines. Machines that share
// an address count as one, with the sum of their loads. The result is nil if x is deferred.
func (s selection) addressSampler(x *exchange, ipv6 bool) *sampler {
	s.key.kind = ipv4Part
	if ipv6 {
		s.key.kind = ipv6Part
	}
	return derive(x, s.view, s.key, func() (*sampler, int) {
		targets := endpoint.UnrankedIn(s.targets, ipv6)
		return newSampler(targets, addressEntries(targets, ipv6)), len(s.targets)
	})
}

func addressEntries(targets []endpoint.Target, ipv6 bool) []entry {
	entries := make([]entry, len(targets))
	owners := make(map[[16]byte]int32, len(targets))
	var hosts []netip.Addr
	for i, t := range targets {
		owner := -1 // it becomes i if the target has an address that no other has
		hosts = appendHostsOf(hosts[:0], &targets[i], ipv6)
		for _, addr := range hosts {
			if other, taken := owners[addr.As16()]; !taken {
				owners[addr.As16()] = int32(i)
				owner = i
			} else if owner < 0 {
				owner = int(other)
			}
		}
		if owner >= 0 && targets[owner].Rank == t.Rank {
			entries[owner] = entry{load: entries[owner].load + t.Load, size: 1, hash: rand.Uint32()}
		}
	}
	return entries
}

// appendHostsOf is endpoint.AppendHosts for one target.
func appendHostsOf(out []netip.Addr, t *endpoint.Target, ipv6 bool) []netip.Addr {
	switch {
	case len(t.Addresses) > 1:
		return endpoint.AppendHosts(out, []endpoint.Target{*t}, ipv6)
	case t.Addr.Addr().Is6() == ipv6:
		return append(out, t.Addr.Addr())
	}
	return out
}

// srvSampler returns the sampler of SRV records, whose room counts bytes. The result is nil if x is deferred.
func (s selection) srvSampler(x *exchange, room *scratch, nameOf targetName) *sampler {
	s.key.kind = srvPart
	return derive(x, s.view, s.key, func() (*sampler, int) {
		entries := make([]entry, len(s.targets))
		for i := range s.targets {
			t := &s.targets[i]
			room.name = nameOf(room.name[:0], t)
			entries[i] = entry{load: t.Load, size: srvHeaderSize + len(room.name), hash: uint32(xxh3.HashSeed(room.name, uint64(t.Addr.Port())))}
		}
		return newSampler(s.targets, entries), len(s.targets)
	})
}
