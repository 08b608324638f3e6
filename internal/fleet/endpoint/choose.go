package endpoint

import (
	"google.golang.org/protobuf/proto"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// Machine is a machine as its region lists it.
type Machine struct {
	*regionv1.Machine
	Region, Locality string
	Silent           bool // its region does not answer
	Drained          bool // its region is being drained
}

// Endpoint returns the machine as an endpoint, and whether it is a candidate.
func (m Machine) Endpoint() (_ Endpoint, candidate bool) {
	e, candidate := Of(m.Machine)
	e.Region, e.Locality, e.Silent, e.Suspect = m.Region, m.Locality, m.Silent, e.Suspect || m.Drained
	return e, candidate
}

// Choose applies the whole rule to the machines of an app. It returns those that get the
// traffic of a service from a proxy in locality, the best first, and counts the other current
// ones. The service is written as for Parse; empty means any. So does an empty tag.
func Choose(machines []Machine, locality, service, tag string) (chosen []Machine, idle int) {
	var candidates []Endpoint
	byKey := map[[3]string]Machine{}
	for _, m := range machines {
		e, candidate := m.Endpoint()
		if candidate && (tag == "" || HasTag(&e, tag)) {
			candidates, byKey[[3]string{e.Region, e.Worker, e.Machine}] = append(candidates, e), m
		}
		if candidate || m.GetCurrent() {
			idle++
		}
	}
	Sort(candidates, locality)
	add := func(e *Endpoint) {
		m := byKey[[3]string{e.Region, e.Worker, e.Machine}]
		if len(e.Addresses) < len(m.GetAddresses()) {
			m.Machine = proto.CloneOf(m.Machine)
			m.Addresses = e.Addresses
		}
		chosen = append(chosen, m)
	}
	if service == "" {
		offered, _ := Offered(candidates)
		for i := range offered {
			add(&offered[i])
		}
	} else {
		for _, t := range Select(candidates, Parse(service)) {
			add(t.Endpoint)
		}
	}
	return chosen, idle - len(chosen)
}
