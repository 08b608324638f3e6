package core

import (
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
)

// nameHosts sets the HostNames of the candidates and sleeping machines that p.endpoints has appended.
func (p *part) nameHosts(byLabels map[fields]*HostNames, machines, asleep []Endpoint) {
	if len(byLabels) == 0 {
		return
	}
	for _, cl := range p.claims {
		names := byLabels[cl.labels()]
		switch flags, _ := cl.machine(); {
		case flags&flagsOfCandidates != 0:
			machines[0].HostNames = names
			machines = machines[1:]
		case flags&flagAsleep != 0:
			asleep[0].HostNames = names
			asleep = asleep[1:]
		}
	}
}

// rename returns the machines with the successors of their HostNames. It does not modify them.
func rename(machines []Endpoint, successors map[*HostNames]*HostNames) []Endpoint {
	out := machines
	for i := 0; i < len(machines) && len(successors) > 0; i++ {
		if next := successors[machines[i].HostNames]; next != nil {
			if sameSlice(out, machines) {
				out = slices.Clone(machines)
			}
			out[i].HostNames = next
		}
	}
	return out
}

// worstSpill returns the largest percentage of traffic that leaves the home: of the whole app, or of one of
// the home's host names. Healthy staging machines must not hide that production spills.
func worstSpill(offered []Endpoint, r roster, home census) int {
	percent := endpoint.Abroad(offered)
	atHome := endpoint.HomeOf(r.candidates)
	if len(home.names) < 2 || len(atHome) == len(r.candidates) {
		return percent
	}
	ofHome := awakeNames(slices.Collect(maps.Values(home.names)), atHome, r.asleep)
	if len(ofHome) < 2 {
		return percent
	}
	index := endpoint.NewHostIndex(r.candidates)
	tried := map[string]bool{"": true}
	for _, names := range ailing(ofHome, atHome) {
		for _, host := range names.Own {
			if percent == 100 {
				return percent
			}
			if key := index.Key(endpoint.Selector{Host: host}); !tried[key] {
				tried[key] = true
				percent = max(percent, index.Abroad(host))
			}
		}
	}
	return percent
}

// health counts the machines that have the same labels.
type health struct{ all, started, healthy int }

// ailing returns the host names that may spill: those without machines, and those with an unhealthy one. It omits
// the latter if each label has enough healthy machines, because a host that several labels serve then has enough too.
func ailing(all []*HostNames, machines []Endpoint) []*HostNames {
	counts := healthByNames(machines)
	anyIsShort := false
	for _, h := range counts { // in any order
		anyIsShort = anyIsShort || endpoint.Capacity(h.healthy, h.started) < 1
	}
	out := slices.DeleteFunc(all, func(names *HostNames) bool {
		h := counts[names]
		return h != nil && (h.healthy == h.all || !anyIsShort)
	})
	slices.SortFunc(out, func(a, b *HostNames) int { return slices.Compare(a.Own, b.Own) })
	return out
}

func healthByNames(machines []Endpoint) map[*HostNames]*health {
	counts := map[*HostNames]*health{}
	var h *health
	for i := range machines {
		e := &machines[i]
		if i == 0 || e.HostNames != machines[i-1].HostNames {
			h = counts[e.HostNames]
		}
		if h == nil {
			h = &health{}
			counts[e.HostNames] = h
		}
		h.all++
		if endpoint.Started(e) {
			h.started++
		}
		if endpoint.Healthy(e) {
			h.healthy++
		}
	}
	return counts
}
