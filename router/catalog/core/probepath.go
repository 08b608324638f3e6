package core

import (
	"iter"
	"maps"
	"net/netip"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/router/catalog/internal/probe"
	"github.com/firebreak-dev/firebreak/router/follow"
)

// hurrySample has a region with news sampled soon, if probes do not count there yet.
func (p *Probes) hurrySample(region string) {
	if !p.prober.HasReached(region) && p.samples < hurriedSamples {
		p.sampleAt = min(p.sampleAt, p.sampledAt+patience.Probe)
	}
}

// hurriedSamples limits hurrySample to the start, because a region may never be reached.
const hurriedSamples = 10

// samplePaths returns a routed port for each region that has one, and else any port of a region that has not
// been reached. Apps and machines take turns, so that in time every host is tried.
func (p *Probes) samplePaths() map[string]probe.Sample {
	p.samples++
	samples := map[string]probe.Sample{}
	for region, apps := range p.byRegion(p.appsWithRoutes()) { // in any order
		if sample, ok := p.routedSample(region, apps); ok {
			samples[region] = sample
		}
	}
	for region, apps := range p.byRegion(p.c.Apps()) { // in any order
		if samples[region].Routed || p.prober.HasReached(region) {
			continue
		}
		if sample, ok := p.firstSample(region, apps, func(claim) bool { return true }); ok {
			samples[region] = sample
		}
	}
	return samples
}

// byRegion returns some apps for each region that runs them, if the proxy may use it.
func (p *Probes) byRegion(names []string) map[string][]string {
	apps := map[string][]string{}
	for _, name := range names {
		for region := range p.c.apps[name].parts { // in any order
			if p.c.mayUse(region) {
				apps[region] = append(apps[region], name)
			}
		}
	}
	return apps
}

// appsWithRoutes returns the apps that may have a route, sorted.
func (p *Probes) appsWithRoutes() []string {
	if p.c.KeepRoutes {
		return slices.Sorted(maps.Keys(p.c.Routes.claims))
	}
	return p.c.Apps()
}

// routedSample returns a routed port from a region's apps. After a failure, it stays with the same app and host.
func (p *Probes) routedSample(region string, apps []string) (probe.Sample, bool) {
	if last, failing := p.prober.FailingSample(region); failing && slices.Contains(apps, last.App) {
		isSame := func(cl claim) bool { return cl.hasRoute() && string(cl.name().Worker) == last.Worker }
		if sample, ok := p.firstSample(region, []string{last.App}, isSame); ok {
			return sample, true
		}
	}
	return p.firstSample(region, apps, claim.hasRoute)
}

// neighbourOf returns another machine's port at the address of a sample; zero if there is none.
func (p *Probes) neighbourOf(region string, of probe.Sample) netip.AddrPort {
	isOnHost := func(cl claim) bool { return string(cl.name().Worker) == of.Worker }
	for s := range p.samplesOf(region, p.byRegion(p.c.Apps())[region], isOnHost) {
		if s.Socket.Addr() == of.Socket.Addr() && s.Socket != of.Socket {
			return s.Socket
		}
	}
	return netip.AddrPort{}
}

func (p *Probes) firstSample(region string, apps []string, counts func(claim) bool) (probe.Sample, bool) {
	for s := range p.samplesOf(region, apps, counts) {
		return s, true
	}
	return probe.Sample{}, false
}

// samplesOf yields a port of each healthy machine that counts. Each round of samples begins at another one.
func (p *Probes) samplesOf(region string, apps []string, counts func(claim) bool) iter.Seq[probe.Sample] {
	return func(yield func(probe.Sample) bool) {
		for i := range apps {
			name := apps[(p.samples+i)%len(apps)]
			part := p.c.apps[name].parts[region]
			for j := range part.claims {
				cl := part.claims[(p.samples/len(apps)+j)%len(part.claims)]
				if (version{Data: cl.data}).Standing() != follow.Serving || !counts(cl) {
					continue
				}
				t := p.portsOf(name, region, cl)
				if len(t.Ports) == 0 {
					continue
				}
				socket := netip.AddrPortFrom(t.Address, t.Ports[p.samples%len(t.Ports)])
				if !yield(probe.Sample{App: name, Worker: t.Worker, Socket: socket, Routed: t.Routed, Confirmed: part.unheardAt == 0}) {
					return
				}
			}
		}
	}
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
