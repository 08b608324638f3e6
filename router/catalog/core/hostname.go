package core

import (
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

// worstSpill returns the largest percentage of traffic that leaves the home: of the whole app, or of one of
// the home's host names. Healthy staging machines must not hide that production spills.
func worstSpill(offered []Endpoint, r roster, home census) int {
	percent := endpoint.Abroad(offered)
	atHome := endpoint.HomeOf(r.candidates)
	if len(home.names) == 0 || len(atHome) == len(r.candidates) {
		return percent
	}
	index := endpoint.NewHostIndex(r.candidates)
	for _, host := range shortHosts(home, atHome, r.asleep) {
		if percent == 100 {
			break
		}
		ofHost, _ := endpoint.Offered(index.Serving(host))
		percent = max(percent, endpoint.Abroad(ofHost))
	}
	return percent
}

// shortHosts returns the hosts in those labels of the home that have too few healthy machines. Labels whose
// machines all sleep do not count: their traffic leaves the home by plan, so it is no spill.
func shortHosts(home census, atHome, asleep []Endpoint) (hosts []string) {
	sleeps := map[*HostNames]bool{}
	for i := range asleep {
		if canWakeAtHome(&asleep[i]) {
			sleeps[asleep[i].HostNames] = true
		}
	}
	counts := healthByNames(atHome)
	for _, names := range home.names { // in any order
		h := counts[names]
		isShort := !sleeps[names]
		if h != nil {
			isShort = endpoint.Capacity(h.healthy, h.started) < 1
		}
		if isShort {
			hosts = append(hosts, names.Own...)
		}
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// health counts the machines that have the same labels.
type health struct{ started, healthy int }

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
		if endpoint.Started(e) {
			h.started++
		}
		if endpoint.Healthy(e) {
			h.healthy++
		}
	}
	return counts
}
