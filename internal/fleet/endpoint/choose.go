package endpoint

import (
	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// Machine is a machine as its region lists it.
type Machine struct {
	*regionv1.Machine
	Region, Locality string
	Silent           bool             // its region does not answer
	PortsAnswer      bool             // as in Endpoint
	Drained          bool             // its region is being drained
	Probed           evidence.Finding // by the proxy's host

	Share float64 // set by Choose: its part of the traffic, from 0 for a backup to 1
}

// Endpoint returns the machine as an endpoint, and whether it is a candidate, or counts like one: see Of.
func (m Machine) Endpoint() (_ Endpoint, candidate bool) {
	e, candidate := Of(m.Machine)
	candidate = candidate || e.Gone
	e.Region = m.Region
	e.Locality = m.Locality
	e.Silent = m.Silent
	e.PortsAnswer = m.PortsAnswer
	e.Suspect = e.Suspect || m.Drained
	e.Restarting = e.Restarting && !m.Drained
	if m.Probed != evidence.None {
		Demote(&e, m.Probed, !trait.RefusesLastResort(m.GetMetadata()))
	}
	return e, candidate
}

// Choose applies the rule to the machines of an app that a proxy may use. It returns the pool of a
// service, the best first, and counts the other current machines. The service is written as for
// Parse; empty means any. So does an empty tag.
func Choose(machines []Machine, place Place, service, tag string) (chosen []Machine, idle int) {
	byKey := map[[3]string]Machine{}
	for _, m := range machines {
		byKey[[3]string{m.Region, m.GetWorker(), m.GetId()}] = m
	}
	candidates, current := candidatesOf(machines, tag)
	targets := targetsOf(place.Arrange(candidates), place.Locality, service)
	total := 0.0
	for _, t := range Best(targets) {
		total += t.Load
	}
	for _, t := range targets {
		m := byKey[[3]string{t.Region, t.Worker, t.Machine}]
		if len(t.Addresses) < len(m.GetAddresses()) {
			m.Machine = proto.CloneOf(m.Machine)
			m.Addresses = t.Addresses
		}
		if t.Rank == targets[0].Rank {
			m.Share = t.Load / total
		}
		chosen = append(chosen, m)
	}
	return chosen, current - len(chosen)
}

// Targets is Choose, and returns the pool as Select does.
func Targets(machines []Machine, place Place, service, tag string) []Target {
	candidates, _ := candidatesOf(machines, tag)
	return targetsOf(place.Arrange(candidates), place.Locality, service)
}

// candidatesOf returns the candidates that have a tag, and counts all candidates and other current machines.
func candidatesOf(machines []Machine, tag string) (candidates []Endpoint, current int) {
	for _, m := range machines {
		e, candidate := m.Endpoint()
		if candidate && (tag == "" || HasTag(&e, tag)) {
			candidates = append(candidates, e)
		}
		if candidate || m.GetCurrent() {
			current++
		}
	}
	return candidates, current
}

func targetsOf(candidates []Endpoint, locality, service string) (targets []Target) {
	if service != "" {
		return Select(candidates, Parse(service), locality)
	}
	offered, _ := Offered(candidates)
	for i := range offered {
		e := &offered[i]
		targets = append(targets, Target{Endpoint: e, Rank: Rank(e, locality), Load: float64(Weight(e)), Weight: e.Weight})
	}
	return targets
}
