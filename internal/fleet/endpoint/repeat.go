package endpoint

import (
	"cmp"
	"hash/maphash"
	"math"
	"math/bits"
	"slices"
)

// withoutRepeats removes an address from a machine if better machines have all of its
// services there, on the same ports. A machine without services may share its host, so it
// loses an address only to another region. Machines that have no address left are removed.
func withoutRepeats(candidates []Endpoint) []Endpoint {
	var out []Endpoint // nil until a machine loses an address
	copied := 0
	taken := map[portKey]struct{}{}
	regions := map[string]string{} // address → region of its best machine
	for i, isRival := range rivals(candidates) {
		if !isRival || candidates[i].Gone {
			continue
		}
		e := &candidates[i]
		own := ownAddresses(e, taken, regions)
		if len(own) == len(e.Addresses) {
			continue
		}
		out = appendInSteps(slices.Grow(out, len(candidates)-copied), candidates[copied:i])
		copied = i + 1
		if len(own) > 0 {
			out = append(out, *e)
			out[len(out)-1].Addresses = own
		}
	}
	if out == nil {
		return candidates
	}
	return appendInSteps(out, candidates[copied:])
}

// ownAddresses returns the addresses that better machines leave to e, and records what e takes.
func ownAddresses(e *Endpoint, taken map[portKey]struct{}, regions map[string]string) (own []string) {
	for _, address := range e.Addresses {
		before := len(taken)
		regions[address] = cmp.Or(regions[address], e.Region)
		for _, s := range e.Services {
			taken[portKey{nameOf(s), isUDP(s), address, s.Port}] = struct{}{}
		}
		if len(taken) > before || len(e.Services) == 0 && regions[address] == e.Region {
			own = append(own, address)
		}
	}
	return own
}

// rivals says for each machine whether it may lose an address, or take one from another. It returns nil
// if none may. It compares hashes, which is much faster than the maps of ownAddresses.
func rivals(list []Endpoint) (isRival []bool) {
	mark := func(a, b int) {
		if isRival == nil {
			isRival = make([]bool, len(list))
		}
		isRival[a] = true
		isRival[b] = true
	}
	sockets, anyWithoutPort := countSockets(list)
	var few [128]uint64
	holders := newHolders(few[:], sockets)
	seed := maphash.MakeSeed()
	for i := range list {
		e := &list[i]
		for _, address := range e.Addresses {
			hash := maphash.String(seed, address)
			for j := range e.Services {
				// A machine may have two services on one port. If the first one repeats, its address does.
				if first, held := holders.take(hash+uint64(e.Services[j].Port)+1, i); held && (first != i || j == 0) {
					mark(first, i)
				}
			}
			if !anyWithoutPort {
				continue
			}
			if first, _ := holders.take(hash, i); list[first].Region != e.Region {
				mark(first, i)
			}
		}
	}
	return isRival
}

// countSockets returns how many hashes the function rivals takes at most.
func countSockets(list []Endpoint) (n int, anyWithoutPort bool) {
	addresses := 0
	for i := range list {
		e := &list[i]
		addresses += len(e.Addresses)
		n += len(e.Addresses) * len(e.Services)
		anyWithoutPort = anyWithoutPort || len(e.Services) == 0
	}
	if anyWithoutPort {
		n += addresses
	}
	return n, anyWithoutPort
}

// holders is a hash table with open addressing, whose length is a power of two. A slot has 32 bits of a
// hash, and then the position of the first machine that had it, plus one.
type holders []uint64

// newHolders returns a table for n hashes. It uses room if that is enough.
func newHolders(room []uint64, n int) holders {
	if size := 1 << bits.Len(uint(n+n/2)); size > len(room) {
		return make(holders, size)
	}
	return room
}

// take gives a hash to a machine, unless it is held already. It returns the holder.
func (h holders) take(hash uint64, machine int) (holder int, held bool) {
	const goldenRatio = 0x9e3779b97f4a7c15 // it spreads the consecutive ports of a host
	hash *= goldenRatio
	tag := hash << 32
	for at := int(hash >> 32); ; at++ {
		switch slot := &h[at&(len(h)-1)]; {
		case *slot == 0:
			*slot = tag | uint64(machine+1)
			return machine, false
		case *slot&^math.MaxUint32 == tag:
			return int(uint32(*slot)) - 1, true
		}
	}
}
