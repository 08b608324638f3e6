package endpoint

import (
	"cmp"
	"hash/maphash"
	"slices"
)

// Offered returns the machines that get traffic for at least one service, for a client that
// chooses the service itself. unhealthy are the machines that only their failing checks keep
// out. The candidates must come from Place.Arrange; the results may share their memory.
func Offered(candidates []Endpoint) (offered, unhealthy []Endpoint) {
	list := withoutRepeats(candidates)
	if hasHome(list) {
		return offeredPool(list)
	}
	failing := slices.IndexFunc(list, func(e Endpoint) bool { return e.Failing })
	if failing < 0 {
		return list, nil
	}
	anySure, served := false, map[portKey]bool{} // services that have a machine which is sure to answer
	for i := range candidates {
		if e := &candidates[i]; sure(e) {
			anySure = true
			for _, s := range e.Services {
				served[serviceKey(s)] = true
			}
		}
	}
	if !anySure {
		return list, nil
	}
	needed := func(e Endpoint) bool {
		return slices.ContainsFunc(e.Services, func(s Service) bool { return !served[serviceKey(s)] })
	}
	offered, unhealthy = list[:failing:failing], list[failing:]
	if !slices.ContainsFunc(unhealthy, needed) {
		return offered, unhealthy
	}
	unhealthy = nil
	for _, e := range list[failing:] {
		if needed(e) {
			offered = append(offered, e)
		} else {
			unhealthy = append(unhealthy, e)
		}
	}
	return offered, unhealthy
}

// portKey identifies a service, or, with address and port, one place where it is served.
type portKey struct {
	name    string
	udp     bool
	address string
	port    uint32
}

func serviceKey(s Service) portKey { return portKey{name: nameOf(s), udp: isUDP(s)} }

// isOn reports whether a machine has the service.
func (k portKey) isOn(e *Endpoint) bool {
	return slices.ContainsFunc(e.Services, func(s Service) bool { return serviceKey(s) == k })
}

// withoutRepeats removes an address from a machine if better machines have all of its
// services there, on the same ports. A machine without services may share its host, so it
// loses an address only to another region. Machines that have no address left are removed.
func withoutRepeats(candidates []Endpoint) []Endpoint {
	if !shareAnAddress(candidates) {
		return candidates
	}
	out, taken := make([]Endpoint, 0, len(candidates)), map[portKey]struct{}{}
	regions, trimmed := map[string]string{}, false // address → region of its best machine
	for _, e := range candidates {
		var own []string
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
		if len(own) < len(e.Addresses) {
			trimmed, e.Addresses = true, own
			if len(own) == 0 {
				continue
			}
		}
		out = append(out, e)
	}
	if !trimmed {
		return candidates
	}
	return out
}

// shareAnAddress reports whether an address may occur twice. It compares hashes, so it can err towards yes.
func shareAnAddress(list []Endpoint) bool {
	seed, hashes := maphash.MakeSeed(), make([]uint64, 0, 128) // on the stack
	for i := range list {
		for _, address := range list[i].Addresses {
			hashes = append(hashes, maphash.String(seed, address))
		}
	}
	slices.Sort(hashes)
	return len(slices.Compact(hashes)) < len(hashes)
}
