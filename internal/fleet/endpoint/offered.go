package endpoint

import (
	"cmp"
	"math"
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

// offeredPool is Offered for a proxy with a home. It applies the rule to all machines together, and
// puts the result into their Backup and Weight.
func offeredPool(list []Endpoint) (offered, unhealthy []Endpoint) {
	targets := poolOf(list, func(*Endpoint) bool { return true })
	unchanged := true // the pool is the start of the list, as it is for most apps
	for i, t := range targets {
		unchanged = unchanged && t.Endpoint == &list[i] && t.Rank == 0 && t.Share == t.Weight
	}
	if unchanged && !slices.ContainsFunc(list, func(e Endpoint) bool { return e.Failing }) {
		return slices.Clip(list[:len(targets)]), nil
	}
	used := map[*Endpoint]bool{}
	served := map[portKey]bool{}
	add := func(t Target, backup bool) {
		if used[t.Endpoint] {
			return
		}
		used[t.Endpoint] = true
		e := *t.Endpoint
		e.Backup = backup
		e.Weight = t.Share
		offered = append(offered, e)
		for _, s := range e.Services {
			served[serviceKey(s)] = true
		}
	}
	for _, t := range targets {
		add(t, t.Rank > 0)
	}
	for _, e := range HomeOf(list) { // a service may be only on failing machines of a healthy home
		for _, s := range e.Services {
			if key := serviceKey(s); !served[key] {
				for _, t := range poolOf(list, key.isOn) {
					add(t, true)
				}
			}
		}
	}
	for i, e := range list {
		if e.Failing && !used[&list[i]] {
			unhealthy = append(unhealthy, e)
		}
	}
	return offered, unhealthy
}

// poolOf returns the pool of the machines that count, without a service.
func poolOf(list []Endpoint, counts func(*Endpoint) bool) []Target {
	targets := make([]Target, 0, len(list))
	for i := range list {
		if counts(&list[i]) {
			targets = append(targets, Target{Endpoint: &list[i]})
		}
	}
	return Scale(pool(targets), 1, math.MaxUint16)
}

// MaxSpills is how many apps with traffic abroad a proxy names in its report.
const MaxSpills = 100

// Abroad returns the percentage of the traffic that leaves the proxy's home. The
// machines must come from Offered.
func Abroad(offered []Endpoint) int {
	var all, abroad int
	for i := range offered {
		if e := &offered[i]; !e.Backup {
			all += Weight(e)
			if e.Distance > atHome {
				abroad += Weight(e)
			}
		}
	}
	if abroad == 0 {
		return 0
	}
	return max(1, int(math.Round(100*float64(abroad)/float64(all))))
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

func shareAnAddress(list []Endpoint) bool {
	seen, n := make(map[string]struct{}, len(list)), 0
	for i := range list {
		for _, address := range list[i].Addresses {
			seen[address] = struct{}{}
			n++
		}
	}
	return len(seen) < n
}
