package appstate

import (
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint/poolview"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	poolv1 "github.com/firebreak-dev/firebreak/proto/firebreak/pool/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// Pool returns the pool that the proxy of a lookup makes of the app. regions has all regions of the fleet.
func (s *State) Pool(req *routerv1.LookupRequest, regions []*routerv1.RegionInfo) *poolv1.Pool {
	q := poolview.Query{Service: req.GetService(), Tag: req.GetTag()}
	q.Place = endpoint.PlaceOf(&routerv1.Place{
		Home: req.GetHome(), Failover: req.GetFailover(), OneHost: req.GetOneHost(), PrivateNetworks: req.GetPrivateNetworks(),
	})
	for _, r := range regions {
		if r.GetRegion() == req.GetHome() {
			q.Place.Locality = r.GetLocality()
		}
		if r.GetHomeOnly() {
			q.HomeOnly = append(q.HomeOnly, r.GetRegion())
		}
	}
	machines := s.Machines(regions)
	for i, m := range machines {
		if s.statuses[m.Region].GetWaits() { // the region answers, and its changes wait for a canary
			machines[i].Silent = false
		}
	}
	pool := poolview.Proto(q, machines)
	pool.Name = nameOf(req)
	pool.App = req.GetApp()
	pool.Complete = s.Complete
	usable, idle := s.countFor(q, machines)
	pool.NoMachines = s.Complete && usable == 0
	if len(pool.GetEndpoints()) == 0 {
		pool.Idle = idle
	}
	pool.AgeMs = s.ageMS(machines)
	return pool
}

// nameOf returns the name by which a proxy would follow the pool.
func nameOf(req *routerv1.LookupRequest) string {
	name := req.GetApp()
	if req.GetTag() != "" {
		name += "+" + req.GetTag()
	}
	if req.GetService() != "" {
		name += "/" + req.GetService()
	}
	return name
}

// counts reports whether a machine is one of its app's, even if it gets no traffic.
func counts(m endpoint.Machine) bool {
	if m.GetCurrent() {
		return true
	}
	_, candidate := m.Endpoint()
	return candidate
}

// countFor counts the machines that the proxy may use, now or later, and those of them that are neither
// in a pool nor asleep. A trial or a denial may keep some out of the list.
func (s *State) countFor(q poolview.Query, machines []endpoint.Machine) (usable, idle uint32) {
	mayUse := func(region string, homeOnly bool) bool {
		return q.Place.MayUse(region, homeOnly || slices.Contains(q.HomeOnly, region))
	}
	for region, status := range s.statuses { // in any order
		if mayUse(region, false) {
			usable += status.GetHeld()
			idle += status.GetHeld()
		}
	}
	for _, m := range machines {
		if !counts(m) || !mayUse(m.Region, trait.HomeOnly(m.GetMetadata())) {
			continue
		}
		usable++
		if e, candidate := m.Endpoint(); (!candidate || e.Gone) && !endpoint.IsAsleep(m.Machine) {
			idle++
		}
	}
	return usable, idle
}

// ageMS returns the age of the oldest part that has a machine, or of any part if none has one. It is at
// least 1 for a part that is not covered.
func (s *State) ageMS(machines []endpoint.Machine) (age int64) {
	for _, p := range s.Parts {
		inRegion := func(m endpoint.Machine) bool { return m.Region == string(p.Region) }
		if !p.State.Covered() && (len(machines) == 0 || slices.ContainsFunc(machines, inRegion)) {
			age = max(age, p.Age.Milliseconds(), 1)
		}
	}
	return age
}
