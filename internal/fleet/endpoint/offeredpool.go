package endpoint

import (
	"math"
	"slices"
)

// offeredPool is Offered for a proxy with a home. It applies the rule to all machines together, and
// puts the result into their Backup and Weight.
func offeredPool(list []Endpoint) (offered, unhealthy []Endpoint) {
	targets := poolOf(list, func(*Endpoint) bool { return true })
	unchanged := true // the pool is the start of the list, as it is for most apps
	for i, t := range targets {
		unchanged = unchanged && t.Endpoint == &list[i] && t.Rank == 0 && t.Share == t.Weight
	}
	if unchanged && !slices.ContainsFunc(list, func(e Endpoint) bool { return e.Failing }) {
		return slices.Clip(list[:len(targets)]), nil
	}
	used := map[*Endpoint]bool{}
	served := map[portKey]bool{}
	add := func(t Target, backup bool) {
		if used[t.Endpoint] {
			return
		}
		used[t.Endpoint] = true
		e := *t.Endpoint
		e.Backup = backup
		e.Weight = t.Share
		offered = append(offered, e)
		for _, s := range e.Services {
			served[serviceKey(s)] = true
		}
	}
	for _, t := range targets {
		add(t, t.Rank > 0)
	}
	for _, e := range HomeOf(list) { // a service may be only on failing machines of a healthy home
		for _, s := range e.Services {
			if key := serviceKey(s); !served[key] {
				for _, t := range poolOf(list, key.isOn) {
					add(t, true)
				}
			}
		}
	}
	for i, e := range list {
		if e.Failing && !e.Gone && !used[&list[i]] {
			unhealthy = append(unhealthy, e)
		}
	}
	return offered, unhealthy
}

// poolOf returns the pool of the machines that count, without a service.
func poolOf(list []Endpoint, counts func(*Endpoint) bool) []Target {
	targets := make([]Target, 0, len(list))
	for i := range list {
		if counts(&list[i]) {
			targets = append(targets, Target{Endpoint: &list[i]})
		}
	}
	return Scale(pool(targets), 1, math.MaxUint16)
}

// MaxSpills is how many apps with traffic abroad a proxy names in its report.
const MaxSpills = 100

// MaxSpillRegions is how many regions a proxy names as the destinations of one spill.
const MaxSpillRegions = 4

// Abroad returns the percentage of the traffic that leaves the proxy's home. The
// machines must come from Offered.
func Abroad(offered []Endpoint) int {
	var all, abroad int
	for i := range offered {
		if e := &offered[i]; !e.Backup {
			all += Weight(e)
			if e.Distance > atHome {
				abroad += Weight(e)
			}
		}
	}
	if abroad == 0 {
		return 0
	}
	return max(1, int(math.Round(100*float64(abroad)/float64(all))))
}

// Destinations divides a spill of so many percent among the regions that get it. It returns nil if they
// are more than MaxSpillRegions. The machines must come from Offered.
func Destinations(offered []Endpoint, percent int) map[string]int {
	shares := map[string]int{}
	abroad := 0
	for i := range offered {
		if e := &offered[i]; !e.Backup && e.Distance > atHome {
			shares[e.Region] += Weight(e)
			abroad += Weight(e)
		}
	}
	if abroad == 0 || len(shares) > MaxSpillRegions {
		return nil
	}
	for region, weight := range shares { // in any order
		shares[region] = max(1, int(math.Round(float64(percent)*float64(weight)/float64(abroad))))
	}
	return shares
}
