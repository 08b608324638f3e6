// Package poolview puts the pool of one proxy into words, for `firebreak explain --edge` and the
// router's page, and into a message for Lookup. Package endpoint decides the pool.
//
// This package also words what the probes of edges have found: machines that do not answer them, and
// closed paths to regions.
package poolview

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// Pool is where one proxy sends the traffic of one service.
type Pool struct {
	Edge     string    `json:"edge"`
	Home     string    `json:"home"`     // empty if the proxy has none
	Service  string    `json:"service"`  // empty if no machine has a port
	Regions  []Region  `json:"regions"`  // those with started machines; the home first, then by share
	Machines []Machine `json:"machines"` // the started machines that have the service; the pool first, in its order

	Warnings []string `json:"warnings,omitempty"` // closed paths to these regions, findings that are cut off, and an outdated list of the home
}

// Region is one region's part of a pool.
type Region struct {
	Region  string  `json:"region"`
	Share   float64 `json:"share"` // of the traffic, from 0 to 1
	Healthy int     `json:"healthy"`
	Started int     `json:"started"`
	Because string  `json:"because"`

	listed bool // a machine of it is in the pool
	probed bool // the edge has a finding about a machine of it
}

// Machine is one machine's part of a pool.
type Machine struct {
	Region  string  `json:"region"`
	Worker  string  `json:"worker"`
	ID      string  `json:"id"`
	Listed  bool    `json:"listed"` // it is in the pool; with a share of 0 it is a backup
	Share   float64 `json:"share"`
	Because string  `json:"because"`
	Finding string  `json:"finding,omitempty"` // of the edge's probes: see evidence.Named
}

// Query names a proxy and what it routes.
type Query struct {
	Edge     string
	Place    endpoint.Place
	Service  string   // empty means http, unless no machine has a port
	Tag      string   // empty means all machines
	HomeOnly []string // the regions that only their own proxies use

	// The results of the proxy's probes.
	Report      *routerv1.EdgeReport // has its findings; nil for none
	ClosedPaths []ClosedPath

	// For the pool of a route: as in route.Route.
	Protocol  string
	SkipsHome bool
	Host      string
}

// Of returns the pool that the proxy makes of an app's machines.
func Of(q Query, machines []endpoint.Machine) Pool {
	if q.Service == "" && slices.ContainsFunc(machines, func(m endpoint.Machine) bool { return len(m.GetServices()) > 0 }) {
		q.Service = "http"
	}
	started, usable, cutOff := q.sortOut(machines)
	chosen, _ := endpoint.Choose(usable, q.Place, q.Service, q.Tag)
	p := Pool{Edge: q.Edge, Home: q.Place.Home, Service: q.Service, Machines: []Machine{}}
	listed := map[string]bool{}
	for _, m := range chosen {
		listed[keyOf(m)] = true
	}
	others := slices.DeleteFunc(started, func(m endpoint.Machine) bool { return listed[keyOf(m)] })
	slices.SortFunc(others, func(a, b endpoint.Machine) int { return cmp.Compare(keyOf(a), keyOf(b)) })
	all := slices.Concat(chosen, others)
	p.Regions = q.regions(all, len(chosen))
	for i, m := range all {
		at := slices.IndexFunc(p.Regions, func(r Region) bool { return r.Region == m.Region })
		p.Machines = append(p.Machines, Machine{
			Region: m.Region, Worker: m.GetWorker(), ID: m.GetId(), Listed: i < len(chosen), Share: m.Share,
			Because: q.machineReason(m, i < len(chosen), p.Regions[at]), Finding: m.Probed.Name(),
		})
	}
	p.Warnings = q.refusalWarnings(others)
	if len(all) > 0 {
		tried := slices.DeleteFunc(slices.Clone(q.ClosedPaths), func(path ClosedPath) bool { return path.Cause != "" }) // a refusal may be of another app
		p.noteClosedPaths(tried, all[0].GetApp())
	}
	if cutOff {
		p.Warnings = append(p.Warnings, cutOffWarning([]string{q.Edge}))
	}
	return p
}

// sortOut returns the machines that count, and those of them that the proxy may use. cutOff is that of
// withFindings.
func (q Query) sortOut(machines []endpoint.Machine) (started, usable []endpoint.Machine, cutOff bool) {
	machines, cutOff = q.withFindings(machines)
	started = slices.DeleteFunc(machines, func(m endpoint.Machine) bool { return !q.counts(m) })
	usable = slices.DeleteFunc(slices.Clone(started), func(m endpoint.Machine) bool { return q.whyBarred(m) != "" })
	return started, usable, cutOff
}

func keyOf(m endpoint.Machine) string { return m.Region + "\x00" + m.GetWorker() + "\x00" + m.GetId() }

// counts reports whether a machine has started, and has the service and the tag.
func (q Query) counts(m endpoint.Machine) bool {
	var selector endpoint.Selector
	if q.Service != "" {
		selector = endpoint.Parse(q.Service)
	}
	e, candidate := m.Endpoint()
	_, selected := selector.Tagged(q.Tag).Of(&e)
	return candidate && selected
}

// whyBarred says why the proxy never uses a machine. It returns "" if the proxy may use it.
func (q Query) whyBarred(m endpoint.Machine) string {
	e, _ := m.Endpoint()
	service, _ := endpoint.Parse(q.Service).Of(&e)
	switch {
	case q.SkipsHome && m.Region == q.Place.Home:
		return "the home does not claim the route"
	case q.Protocol != "" && endpoint.Speaks(service) != q.Protocol:
		return "the route uses the protocol " + q.Protocol
	case !q.Place.MayUse(m.Region, false):
		return "the region is not in the edge's failover list"
	case !q.Place.MayUse(m.Region, slices.Contains(q.HomeOnly, m.Region)):
		return "the region is home-only"
	case !q.Place.MayUse(m.Region, trait.HomeOnly(m.GetMetadata())):
		return "it is home-only"
	case q.refusal(m).Cause != "":
		return refusalReasons[q.refusal(m).Cause]
	case q.isOfOtherHosts(m):
		return "no label names the host " + q.Host
	}
	return ""
}

// isOfOtherHosts reports whether a machine's labels keep it out of the route's pool.
func (q Query) isOfOtherHosts(m endpoint.Machine) bool {
	return q.Host != "" && !endpoint.NamesHost(route.HostNamesOf(trait.Routes(m.GetMetadata())), q.Host)
}

// regions sums up machines, of which the first ones are listed in the pool.
func (q Query) regions(machines []endpoint.Machine, listed int) []Region {
	regions := []Region{}
	var firsts []endpoint.Machine // of each region
	for i, m := range machines {
		at := slices.IndexFunc(regions, func(r Region) bool { return r.Region == m.Region })
		if at < 0 {
			at = len(regions)
			regions = append(regions, Region{Region: m.Region, listed: i < listed})
			firsts = append(firsts, m)
		}
		if q.isOfOtherHosts(m) {
			continue
		}
		if q.isOfOtherHosts(firsts[at]) {
			firsts[at] = m
		}
		regions[at].Share += m.Share
		m.Drained = false // the drain of a region makes no machine unhealthy
		e, _ := m.Endpoint()
		regions[at].probed = regions[at].probed || m.Probed != evidence.None
		if endpoint.Started(&e) {
			regions[at].Started++
		}
		if endpoint.Healthy(&e) {
			regions[at].Healthy++
		}
	}
	for i, r := range regions {
		regions[i].Because = cmp.Or(q.whyBarred(firsts[i]), q.regionReason(r, firsts[i]))
	}
	order := func(r Region) float64 {
		if r.Region == q.Place.Home {
			return 2 // more than any share
		}
		return r.Share
	}
	slices.SortStableFunc(regions, func(a, b Region) int { return cmp.Compare(order(b), order(a)) })
	return regions
}

// Percent formats a share.
func Percent(share float64) string { return fmt.Sprintf("%.3g %%", 100*share) }
