package core

import (
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
)

// nameHosts sets the HostNames of the candidates and sleeping machines that p.endpoints has appended.
// It returns the distinct values, including those of the other machines. route.ShareHostNames must follow.
func (c *Core) nameHosts(p *part, machines, asleep []Endpoint) (distinct []*endpoint.HostNames) {
	if !c.KeepRoutes {
		return nil
	}
	byLabels := map[fields]*endpoint.HostNames{}
	for _, cl := range p.claims {
		labels := cl.labels()
		names := byLabels[labels]
		if names == nil && labels != "" {
			unread := labels
			names = route.HostNamesOf(unread.strings(nil))
			byLabels[labels] = names
			distinct = append(distinct, names)
		}
		switch flags, _ := cl.machine(); {
		case flags&flagsOfCandidates != 0:
			machines[0].HostNames = names
			machines = machines[1:]
		case flags&flagAsleep != 0:
			asleep[0].HostNames = names
			asleep = asleep[1:]
		}
	}
	return distinct
}

// worstSpill returns the largest percentage of traffic that leaves the home: of the whole app, or of one of
// the home's host names. Healthy staging machines must not hide that production spills.
func worstSpill(offered, candidates []Endpoint, ofHome []*endpoint.HostNames) int {
	percent := endpoint.Abroad(offered)
	if len(ofHome) < 2 || len(endpoint.HomeOf(candidates)) == len(candidates) {
		return percent
	}
	index := endpoint.NewHostIndex(candidates)
	tried := map[string]bool{"": true}
	for _, names := range ailing(ofHome, endpoint.HomeOf(candidates)) {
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

// ailing returns those of some host names whose machines have not started, or are not all healthy.
func ailing(all []*endpoint.HostNames, machines []Endpoint) []*endpoint.HostNames {
	isWell := make(map[*endpoint.HostNames]bool, len(all))
	for i := range machines {
		e := &machines[i]
		wasWell, seen := isWell[e.HostNames]
		isWell[e.HostNames] = endpoint.Healthy(e) && (wasWell || !seen)
	}
	return slices.DeleteFunc(slices.Clone(all), func(names *endpoint.HostNames) bool { return isWell[names] })
}
