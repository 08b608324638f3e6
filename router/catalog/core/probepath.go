package core

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/router/catalog/internal/probe"
	"github.com/firebreak-dev/firebreak/router/follow"
)

// samplePaths returns a routed port for each region that has one. Apps and machines take turns, so that in
// time every host is tried.
func (p *Probes) samplePaths() map[string]probe.Sample {
	p.samples++
	routed := map[string][]string{} // apps by region
	for _, name := range p.appsWithRoutes() {
		for region := range p.c.apps[name].parts { // in any order
			routed[region] = append(routed[region], name)
		}
	}
	samples := map[string]probe.Sample{}
	for region, apps := range routed { // in any order
		if sample, ok := p.samplePath(region, apps); ok && p.c.mayUse(region) {
			samples[region] = sample
		}
	}
	return samples
}

// appsWithRoutes returns the apps that may have a route, sorted.
func (p *Probes) appsWithRoutes() []string {
	if p.c.KeepRoutes {
		return slices.Sorted(maps.Keys(p.c.Routes.claims))
	}
	return p.c.Apps()
}

// samplePath returns a sample from a region's apps. After a failure, it stays with the same host.
func (p *Probes) samplePath(region string, apps []string) (probe.Sample, bool) {
	if last, failing := p.prober.FailingSample(region); failing && slices.Contains(apps, last.App) {
		if sample, ok := p.sampleOf(last.App, region, last.Worker, 0); ok {
			return sample, true
		}
	}
	turn := p.samples
	for i := range apps {
		if sample, ok := p.sampleOf(apps[(turn+i)%len(apps)], region, "", turn/len(apps)); ok {
			return sample, true
		}
	}
	return probe.Sample{}, false
}

// sampleOf returns the first healthy machine with a route, from some index on. An empty worker means any.
func (p *Probes) sampleOf(name, region, worker string, from int) (probe.Sample, bool) {
	part := p.c.apps[name].parts[region]
	for i := range part.claims {
		cl := part.claims[(from+i)%len(part.claims)]
		if (version{Data: cl.data}).Standing() != follow.Serving || !cl.hasRoute() || worker != "" && string(cl.name().Worker) != worker {
			continue
		}
		e := p.socketsOf(region, cl)
		port, routed := routedPort(cl, &e)
		if socket := netip.AddrPortFrom(firstAddress(&e), port); routed && socket.IsValid() {
			return probe.Sample{App: name, Worker: e.Worker, Socket: socket, Confirmed: part.unheardAt == 0}, true
		}
	}
	return probe.Sample{}, false
}

func (c claim) hasRoute() bool { return c.has(flagHasRoute) || c.labels() != "" }

// routedPort returns the port to which a claim's first route leads. A catalog that keeps no routes does
// not know their services, and takes http.
func routedPort(cl claim, e *Endpoint) (port uint16, routed bool) {
	if !cl.hasRoute() {
		return 0, false
	}
	name := ""
	if labels := cl.labels(); labels != "" {
		claims := route.ClaimsOf(e.Region, e.App, labels.strings(nil), e.Services)
		if len(claims) == 0 {
			return 0, false
		}
		name = claims[0].Service
	}
	service, ok := endpoint.Named(name, endpoint.HTTP).Of(e)
	return uint16(service.Port), ok
}
