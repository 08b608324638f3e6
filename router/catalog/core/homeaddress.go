package core

import (
	"iter"
	"maps"
	"net/netip"
	"slices"

	"github.com/zeebo/xxh3"
)

// homeAddresses finds the addresses that the home shares with a foreign machine. It counts who has each
// address, so that it reads all claims only when such an address comes, goes or changes hands.
type homeAddresses struct {
	c     *Core
	hosts []netip.Addr
	users map[uint64]users // by hashAddress; no value is zero

	shared   map[netip.Addr][]string // as in endpoint.Place.HomeAddresses; never modified
	outdated bool                    // shared may have changed
}

// users counts the home's hosts and machines at one address, and the foreign machines there.
type users struct{ home, abroad int32 }

func (u users) isShared() bool { return u.home > 0 && u.abroad > 0 }

// hashAddress saves memory. A collision would only add another address of the home to homeAddresses.shared.
func hashAddress(address netip.Addr) uint64 {
	b := address.As16()
	return xxh3.Hash(b[:])
}

// SetHosts takes the addresses of the home's hosts. They count whether or not the catalog has a machine there.
func (h *Home) SetHosts(hosts []netip.Addr) {
	addresses := &h.c.homeAddresses
	if slices.Equal(hosts, addresses.hosts) {
		return
	}
	for _, address := range hosts {
		addresses.add(address, users{home: +1})
	}
	for _, address := range addresses.hosts {
		addresses.add(address, users{home: -1})
	}
	addresses.hosts = hosts
}

// replace must be called when the data of a claim changes. Empty data means no claim.
func (h *homeAddresses) replace(region, before, after string) {
	if heldBy(before) != heldBy(after) {
		h.count(region, after, +1)
		h.count(region, before, -1)
	}
}

// countPart must be called when a whole part comes (+1) or goes (-1).
func (h *homeAddresses) countPart(region string, p *part, by int32) {
	for _, cl := range p.claims {
		h.count(region, cl.data, by)
	}
}

func (h *homeAddresses) count(region, data string, by int32) {
	if h.c.Place.Home == "" {
		return
	}
	change := users{abroad: by}
	if region == h.c.Place.Home {
		change = users{home: by}
	}
	for address := range heldBy(data).addresses() {
		h.add(address, change)
	}
}

func (h *homeAddresses) add(address netip.Addr, change users) {
	if address.IsLoopback() { // it has a rule of its own
		return
	}
	key := hashAddress(address)
	before := h.users[key]
	after := users{before.home + change.home, before.abroad + change.abroad}
	if after == (users{}) {
		delete(h.users, key)
	} else {
		h.users[key] = after
	}
	h.outdated = h.outdated || before.isShared() != after.isShared() || after.isShared() && change.home != 0
}

// update renews shared. If that changes it, which is rare, all apps choose again.
func (h *homeAddresses) update() {
	if !h.outdated {
		return
	}
	h.outdated = false
	if shared := h.findShared(); !maps.EqualFunc(shared, h.shared, slices.Equal) {
		h.shared = shared
		h.c.regions.version++
		h.c.changeAll()
	}
}

func (h *homeAddresses) findShared() map[netip.Addr][]string {
	shared := map[netip.Addr][]string{}
	for _, name := range slices.Sorted(maps.Keys(h.c.apps)) {
		p := h.c.apps[name].parts[h.c.Place.Home]
		if p == nil {
			continue
		}
		for _, cl := range p.claims {
			for address := range heldBy(cl.data).addresses() {
				if h.users[hashAddress(address)].isShared() {
					shared[address] = slices.Compact(append(shared[address], name))
				}
			}
		}
	}
	for _, address := range h.hosts {
		if h.users[hashAddress(address)].isShared() {
			shared[address] = nil
		}
	}
	return shared
}

// heldBy returns the addresses of a claim, or nothing if they are free for other machines.
func heldBy(data string) fields {
	cl := claim{data: data}
	if data == "" || cl.has(flagAsleep) || !cl.isCurrent() {
		return ""
	}
	addresses, _ := cl.sockets()
	return addresses
}

// addresses yields the valid addresses of an encoded list, which may be empty.
func (f fields) addresses() iter.Seq[netip.Addr] {
	return func(yield func(netip.Addr) bool) {
		if f == "" {
			return
		}
		for range f.number() {
			if address, err := netip.ParseAddr(f.string()); err == nil && !yield(address.Unmap()) {
				return
			}
		}
	}
}
