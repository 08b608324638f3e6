package core

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// refusal is about a foreign machine whose address the proxy refuses.
type refusal struct {
	endpoint.Refusal
	region, worker, machine string
}

// admit applies endpoint.Place.Admit to some candidates, and appends the refusals that operators must hear of.
func (c *Core) admit(refusals []refusal, candidates []Endpoint) []refusal {
	place := c.place()
	for i := range candidates {
		e := &candidates[i]
		if e.Region == place.Home {
			continue
		}
		if r := place.Admit(e); r.Warns {
			refusals = append(refusals, refusal{r, e.Region, e.Worker, e.Machine})
		}
	}
	return refusals
}

// refusalsWithout returns a copy of an app's refusals, without those about some machines.
func (c *Core) refusalsWithout(name string, machines []Endpoint) []refusal {
	return slices.DeleteFunc(slices.Clone(c.refusals[name]), func(r refusal) bool {
		return slices.ContainsFunc(machines, func(e Endpoint) bool { return e.Machine == r.machine })
	})
}

// setRefusals must be called after each choice of an app's endpoints.
func (c *Core) setRefusals(name string, refusals []refusal) {
	slices.SortFunc(refusals, func(a, b refusal) int {
		return cmp.Or(cmp.Compare(a.region, b.region), cmp.Compare(a.worker, b.worker), cmp.Compare(a.machine, b.machine))
	})
	c.reportChanged = c.reportChanged || !slices.Equal(c.refusals[name], refusals)
	if len(refusals) == 0 {
		delete(c.refusals, name)
	} else {
		c.refusals[name] = refusals
	}
}

// describeRefusals adds one closed path to a report for each region and cause. It returns the addresses
// of the home at which the proxy refuses a machine.
func (c *Core) describeRefusals(report *routerv1.EdgeReport) (homeAddresses map[netip.Addr][]string) {
	homeAddresses = map[netip.Addr][]string{}
	described := map[[2]string]bool{}
	for _, name := range slices.Sorted(maps.Keys(c.refusals)) {
		if c.Scope.hidden[name] {
			continue
		}
		for _, r := range c.refusals[name] {
			if r.Cause == endpoint.HomeAddress {
				homeAddresses[r.Socket.Addr()] = nil
			}
			if key := [2]string{r.region, string(r.Cause)}; !described[key] {
				described[key] = true
				report.ClosedPaths = append(report.ClosedPaths, &routerv1.ClosedPath{
					Region: r.region, App: name, Worker: r.worker, Address: r.Socket.String(), Cause: string(r.Cause),
				})
			}
		}
	}
	return homeAddresses
}
