package core

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/router/catalog/internal/probe"
)

// review tells the Prober which machines of an app nobody confirms.
func (p *Probes) review(name string, now time.Time) {
	delete(p.timed, name)
	var targets []probe.Target
	if a := p.c.apps[name]; a != nil {
		for _, region := range slices.Sorted(maps.Keys(a.parts)) {
			if p.c.mayUse(region) {
				targets = p.appendTargets(targets, name, region, now)
				p.hurrySample(region)
			}
		}
	}
	p.work += len(targets)
	p.prober.Set(name, targets)
}

// appendTargets appends the unconfirmed machines of an app in a region.
func (p *Probes) appendTargets(targets []probe.Target, name, region string, now time.Time) []probe.Target {
	heard := p.hears(name, region, now)
	silent := p.hasBeenUnheard(name, region, heard)
	hasEvidence := p.prober.HasApp(name) || p.saved != nil
	s := p.c.storeOf(name, region)
	hasDoubts := s.follower().HasDoubts(s)
	nodeAnswers := s.followsNode() && p.c.Home.node.answers() && p.c.Home.listed[name].current
	for _, cl := range s.p.claims {
		isListed := !hasDoubts || !s.follower().IsDoubted(s, cl.name())
		if heard && !cl.isSuspect && isListed {
			continue // it is confirmed, as nearly all are
		}
		flags, _ := cl.machine()
		isDown := flags&flagSuspect != 0 && flags&flagDraining == 0
		vouches := isListed && nodeAnswers // even a node that is not ready knows whether the machine's node is up
		isConfirmed := flags&flagSuspect == 0 && vouches
		needsProbes := isDown || silent && !vouches
		if flags&(flagRoutable|flagFailing) == 0 || isConfirmed || !needsProbes && !hasEvidence {
			continue
		}
		// A drain, a new stream or a source that lags hides whether a machine is confirmed. Its evidence stays.
		t, found, ok := p.targetOf(name, region, cl)
		if ok && (needsProbes || found != evidence.None) {
			targets = append(targets, t)
		}
	}
	return targets
}

// hears reports whether a ready node of a region speaks for the app's machines, directly or through a router.
func (p *Probes) hears(name, region string, now time.Time) bool {
	c := p.c
	if region != c.Place.Home {
		return c.apps[name].parts[region].isHeard()
	}
	h := c.Home
	if h.fromNode && h.node.isReady() && h.listed[name].current {
		return true
	}
	// The router may have died with the home, or not have noticed yet.
	if wait := h.node.readyAt.Add(patience.Unseen).Sub(now); !h.node.readyAt.IsZero() && wait > 0 {
		p.reviewAt(name, p.clock+wait)
		return false
	}
	return !h.fromNode && c.apps[name].parts[region].isHeard()
}

func (p *part) isHeard() bool { return p.staleSince.IsZero() || p.waits }

// hasBeenUnheard reports whether a region has been unheard for so long that its machines must be probed.
func (p *Probes) hasBeenUnheard(name, region string, heard bool) bool {
	c := p.c
	part := c.apps[name].parts[region]
	listIsComing := region == c.Place.Home && c.Home.node.isReady()
	if heard || listIsComing {
		part.unheardAt = 0
		return false
	}
	if part.unheardAt == 0 {
		part.unheardAt = p.clock
	}
	at := part.unheardAt + patience.Router
	if region == c.Place.Home {
		at = part.unheardAt + patience.Node
	} else if c.isSilent(c.apps[name], region) { // only probes keep its share now
		return true
	}
	if p.clock < at {
		p.reviewAt(name, at)
	}
	return p.clock >= at
}

// targetOf returns a claim as a target, and the finding about it so far. It returns false if the proxy has no
// TCP port to connect to.
func (p *Probes) targetOf(name, region string, cl claim) (t probe.Target, found evidence.Finding, ok bool) {
	t = p.bareTarget(region, cl)
	found, version := p.prober.Known(name, t.Key)
	if version == t.Version {
		return t, found, true
	}
	t = p.portsOf(name, region, cl)
	t.Saved = p.saved[savedKey{name, t.Key, t.Address}]
	return t, max(found, t.Saved), len(t.Ports) > 0
}

// bareTarget returns a claim as a target without an address.
func (p *Probes) bareTarget(region string, cl claim) probe.Target {
	key := fields(cl.data)
	return probe.Target{Key: probe.Key{Region: region, Worker: key.string(), ID: key.string()}, Version: cl.data, AtHome: region == p.c.Place.Home}
}

// portsOf returns a claim as a target. It has no ports if the proxy has no TCP port to connect to.
func (p *Probes) portsOf(name, region string, cl claim) probe.Target {
	t := p.bareTarget(region, cl)
	e := p.socketsOf(name, region, cl)
	t.Address = firstAddress(&e)
	if !t.Address.IsValid() {
		return t
	}
	t.Ports = tcpPorts(&e)
	if port, routed := routedPort(cl, &e); routed {
		t.Routed = true
		t.Ports = []uint16{port}
	}
	return t
}

func tcpPorts(e *Endpoint) (ports []uint16) {
	for _, s := range e.Services {
		service, isTCP := endpoint.Selector{Names: []string{s.Name}}.Of(e)
		if port := uint16(service.Port); isTCP && len(ports) < probe.MaxPorts && !slices.Contains(ports, port) {
			ports = append(ports, port)
		}
	}
	return ports
}

// socketsOf returns an endpoint with only the names of a claim, its services, and the addresses that the
// proxy may use.
func (p *Probes) socketsOf(name, region string, cl claim) Endpoint {
	key := fields(cl.data)
	addresses, services := cl.sockets()
	e := Endpoint{App: name, Region: region, Worker: key.string(), Machine: key.string(), Addresses: addresses.strings(nil), Services: services.services()}
	p.c.place().Admit(&e)
	if p.LoopbackOnly && !firstAddress(&e).IsLoopback() {
		e.Addresses = nil
	}
	return e
}

// firstAddress returns the address to which a proxy connects; zero if there is none.
func firstAddress(e *Endpoint) netip.Addr {
	for address := range endpoint.Addresses(e) {
		return address
	}
	return netip.Addr{}
}
