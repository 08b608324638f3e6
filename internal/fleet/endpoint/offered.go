package endpoint

import "slices"

// Offered returns the machines that get traffic for at least one service, for a client that
// chooses the service itself. unhealthy are the machines that only their failing checks keep
// out. The candidates must come from Place.Arrange; the results may share their memory.
func Offered(candidates []Endpoint) (offered, unhealthy []Endpoint) {
	return offeredOf(withoutRepeats(candidates), candidates)
}

// offeredOf is Offered. list is the result of withoutRepeats.
func offeredOf(list, candidates []Endpoint) (offered, unhealthy []Endpoint) {
	if hasHome(list) {
		return offeredPool(list)
	}
	list = withLimitedWeights(list)
	failing := len(list) // they are last
	for failing > 0 && list[failing-1].Failing {
		failing--
	}
	if failing == len(list) {
		return list, nil
	}
	unserved, anySure := unservedOf(list[failing:], candidates)
	if !anySure {
		return list, nil
	}
	needed := func(e Endpoint) bool {
		return slices.ContainsFunc(e.Services, func(s Service) bool { return unserved[serviceKey(s)] })
	}
	offered, unhealthy = list[:failing:failing], list[failing:]
	if len(unserved) == 0 {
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

// unservedOf returns the services of the failing machines for which no candidate is sure to answer. It
// reports whether any candidate is.
func unservedOf(failing, candidates []Endpoint) (unserved map[portKey]bool, anySure bool) {
	unserved = map[portKey]bool{}
	for i := range failing {
		if i == 0 || !sameServices(&failing[i-1], &failing[i]) {
			for _, s := range failing[i].Services {
				unserved[serviceKey(s)] = true
			}
		}
	}
	var last *Endpoint
	for i := 0; i < len(candidates) && (last == nil || len(unserved) > 0); i++ {
		if e := &candidates[i]; sure(e) && (last == nil || !sameServices(last, e)) {
			last = e
			for _, s := range e.Services {
				delete(unserved, serviceKey(s))
			}
		}
	}
	return unserved, last != nil
}

// sameServices reports whether the services of two machines differ at most in their ports.
func sameServices(a, b *Endpoint) bool {
	if len(a.Services) != len(b.Services) {
		return false
	}
	if len(a.Services) == 0 || &a.Services[0] == &b.Services[0] {
		return true
	}
	return slices.EqualFunc(a.Services, b.Services, func(a, b Service) bool { return a.Name == b.Name && a.Protocol == b.Protocol })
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
