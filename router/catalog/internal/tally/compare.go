package tally

import (
	"cmp"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
)

// Group names some machines of one app on one worker.
type Group struct {
	App, Region, Worker string
	Machines            []string
}

// Comparison is the counts of a group and of its peers. The peers are the app's other machines in the region that
// serve one of the group's host names. So a preview is not compared with the main site.
type Comparison struct {
	Series     uint64 // two results with the same series can be subtracted; zero if no machine of the group is a candidate
	Own, Peers Counts
	Weight     float64 // the part of the traffic of both that the group's weights and shares give it
}

// Compare returns the counts of a group and of its peers.
func (t *Tally) Compare(g Group) (out Comparison) {
	candidates, _ := t.candidates(g.App)
	sides := sidesOf(g, candidates)
	if !sides.found {
		return out
	}
	out.Weight = sides.ownWeight(candidates)
	t.update(func() {
		a := t.use(g.App, time.Now())
		out.Series = a.series
		for _, m := range a.machines {
			switch {
			case sides.own[m.identity]:
				out.Own = out.Own.Plus(m.Counts)
			case sides.isPeer(m.region, m.hosts):
				out.Peers = out.Peers.Plus(m.Counts)
			}
		}
	})
	return out
}

// sides tells a group's machines from their peers.
type sides struct {
	region string
	own    map[identity]bool
	hosts  map[string]bool // that the group's machines name
	found  bool            // one of them is a candidate
}

func sidesOf(g Group, candidates []endpoint.Endpoint) sides {
	s := sides{region: g.Region, own: map[identity]bool{}, hosts: map[string]bool{}}
	for _, id := range g.Machines {
		s.own[identity{g.Region, g.Worker, id}] = true
	}
	for i := range candidates {
		e := &candidates[i]
		if !s.own[identityOf(e)] {
			continue
		}
		s.found = true
		if e.HostNames != nil {
			for _, host := range e.HostNames.Own {
				s.hosts[host] = true
			}
		}
	}
	return s
}

// isPeer takes a machine that is not in the group. Machines that name no host are peers of all.
func (s sides) isPeer(region string, hosts *endpoint.HostNames) bool {
	if region != s.region {
		return false
	}
	return hosts == nil || len(s.hosts) == 0 || slices.ContainsFunc(hosts.Own, func(host string) bool { return s.hosts[host] })
}

func (s sides) ownWeight(candidates []endpoint.Endpoint) float64 {
	var own, peers int
	var maxPercent float64
	for i := range candidates {
		switch e := &candidates[i]; {
		case e.Backup || e.Failing:
		case s.own[identityOf(e)]:
			own += endpoint.Weight(e)
			maxPercent += float64(cmp.Or(e.MaxShare, 100))
		case s.isPeer(e.Region, e.HostNames):
			peers += endpoint.Weight(e)
		}
	}
	return min(maxPercent/100, float64(own)/float64(max(1, own+peers)))
}
