package xds

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// Limits for one app in the list of all clusters.
const (
	maxServices = 16
	maxTagged   = 32 // clusters with a tag; for each region, so that no region can push out the tags of another
)

// clusterNames returns APP for the service http, APP/SERVICE for the others whose names are plain,
// and the same with APP+TAG for plain tags. Of too many it returns those that most machines have,
// the services of the home first.
func clusterNames(app string, view catalog.View) []string {
	machines := map[string]int{}
	runs := runsOf(view.Candidates)
	for _, run := range runs {
		votes := len(run)
		if endpoint.AtHome(&run[0]) {
			votes *= len(view.Candidates) + 1 // more than all other regions have
		}
		for _, service := range endpoint.Services(run[:1]) {
			if service != "http" && fleet.App(service).Check() == nil {
				machines[service] += votes
			}
		}
	}
	services := mostCommon(machines, maxServices)
	names := []string{app}
	for _, service := range services {
		names = append(names, app+"/"+service)
	}
	for _, suffix := range taggedSuffixes(runs, services) {
		names = append(names, app+suffix)
	}
	return names
}

// runsOf splits the candidates into runs that have the same region, tags and services, but for their ports.
func runsOf(candidates []catalog.Endpoint) (runs [][]catalog.Endpoint) {
	sameService := func(a, b catalog.Service) bool { return a.Name == b.Name && a.Protocol == b.Protocol }
	alike := func(a, b *catalog.Endpoint) bool {
		return a.Region == b.Region && slices.Equal(a.Tags, b.Tags) && slices.EqualFunc(a.Services, b.Services, sameService)
	}
	for len(candidates) > 0 {
		n := 1
		for n < len(candidates) && alike(&candidates[0], &candidates[n]) {
			n++
		}
		runs = append(runs, candidates[:n])
		candidates = candidates[n:]
	}
	return runs
}

// taggedSuffixes returns +TAG for the service http, and +TAG/SERVICE for the given services, as far
// as some machine has both.
func taggedSuffixes(runs [][]catalog.Endpoint, services []string) (suffixes []string) {
	regions := map[string]map[string]int{} // region → suffix → machines
	for _, run := range runs {
		e := &run[0]
		tags := plainTags(e)
		if len(tags) == 0 {
			continue
		}
		if regions[e.Region] == nil {
			regions[e.Region] = map[string]int{}
		}
		for _, service := range endpoint.Services(run[:1]) {
			end := "/" + service
			if service == "http" {
				end = ""
			} else if !slices.Contains(services, service) {
				continue
			}
			for _, tag := range tags {
				regions[e.Region]["+"+tag+end] += len(run)
			}
		}
	}
	for _, machines := range regions {
		suffixes = append(suffixes, mostCommon(machines, maxTagged)...)
	}
	slices.Sort(suffixes)
	return slices.Compact(suffixes)
}

// plainTags returns in lower case the first tags of a machine that would be valid names of apps.
func plainTags(e *catalog.Endpoint) (tags []string) {
	for _, tag := range e.Tags {
		if len(tags) == maxTagged || strings.ContainsAny(tag, ".=") { // the usual other tags cost no error
			continue
		}
		if tag = strings.ToLower(tag); fleet.App(tag).Check() == nil && !slices.Contains(tags, tag) {
			tags = append(tags, tag)
		}
	}
	return tags
}

// mostCommon returns at most n names, those with the highest counts first.
func mostCommon(counts map[string]int, n int) []string {
	names := slices.SortedFunc(maps.Keys(counts), func(a, b string) int {
		return cmp.Or(counts[b]-counts[a], cmp.Compare(a, b))
	})
	return names[:min(len(names), n)]
}
