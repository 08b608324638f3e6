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
func (c *Core) review(name string, now time.Time) {
	delete(c.probes.timed, name)
	var targets []probe.Target
	if a := c.apps[name]; a != nil {
		for _, region := range slices.Sorted(maps.Keys(a.parts)) {
			if c.mayUse(region) {
				targets = c.appendTargets(targets, name, region, now)
			}
		}
	}
	c.probes.work += len(targets)
	c.probes.prober.Set(name, targets)
}

// appendTargets appends the unconfirmed machines of an app in a region.
func (c *Core) appendTargets(targets []probe.Target, name, region string, now time.Time) []probe.Target {
	heard := c.hears(name, region, now)
	silent := c.hasBeenUnheard(name, region, heard)
	hasEvidence := c.probes.prober.HasApp(name) || c.probes.saved != nil
	s := c.storeOf(name, region)
	hasDoubts := s.follower().HasDoubts(s)
	nodeAnswers := s.followsNode() && c.Home.node.answers() && c.Home.listed[name].current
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
		t, found, ok := c.targetOf(name, region, cl)
		if ok && (needsProbes || found != evidence.None) {
			targets = append(targets, t)
		}
	}
	return targets
}

// hears reports whether a ready node of a region speaks for the app's machines, directly or through a router.
func (c *Core) hears(name, region string, now time.Time) bool {
	if region != c.Place.Home {
		return c.apps[name].parts[region].isHeard()
	}
	h := c.Home
	if h.fromNode && h.node.isReady() && h.listed[name].current {
		return true
	}
	// The router may have died with the home, or not have noticed yet.
	if wait := h.node.readyAt.Add(patience.Unseen).Sub(now); !h.node.readyAt.IsZero() && wait > 0 {
		c.probes.reviewAt(name, c.probes.clock+wait)
		return false
	}
	return !h.fromNode && c.apps[name].parts[region].isHeard()
}

func (p *part) isHeard() bool { return p.staleSince.IsZero() || p.waits }

// hasBeenUnheard reports whether a region has been unheard for so long that its machines must be probed.
func (c *Core) hasBeenUnheard(name, region string, heard bool) bool {
	p := c.apps[name].parts[region]
	listIsComing := region == c.Place.Home && c.Home.node.isReady()
	if heard || listIsComing {
		p.unheardAt = 0
		return false
	}
	if p.unheardAt == 0 {
		p.unheardAt = c.probes.clock
	}
	at := p.unheardAt + patience.Router
	if region == c.Place.Home {
		at = p.unheardAt + patience.Node
	}
	if c.probes.clock < at {
		c.probes.reviewAt(name, at)
	}
	return c.probes.clock >= at
}

// targetOf returns a claim as a target, and the finding about it so far. It returns false if the proxy has no
// TCP port to connect to.
func (c *Core) targetOf(name, region string, cl claim) (t probe.Target, found evidence.Finding, ok bool) {
	key := fields(cl.data)
	t = probe.Target{Key: probe.Key{Region: region, Worker: key.string(), ID: key.string()}, Version: cl.data, AtHome: region == c.Place.Home}
	found, version := c.probes.prober.Known(name, t.Key)
	if version == t.Version {
		return t, found, true
	}
	e := c.socketsOf(region, cl)
	t.Address = firstAddress(&e)
	t.Ports = tcpPorts(&e)
	if port, routed := routedPort(cl, &e); routed {
		t.Routed = true
		t.Ports = []uint16{port}
	}
	t.Saved = c.probes.saved[savedKey{name, t.Key, t.Address}]
	return t, max(found, t.Saved), t.Address.IsValid() && len(t.Ports) > 0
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
func (c *Core) socketsOf(region string, cl claim) Endpoint {
	key := fields(cl.data)
	addresses, services := cl.sockets()
	e := Endpoint{Region: region, Worker: key.string(), Machine: key.string(), Addresses: addresses.strings(nil), Services: services.services()}
	e.Addresses = c.Place.Reachable(&e)
	return e
}

// firstAddress returns the address to which a proxy connects; zero if there is none.
func firstAddress(e *Endpoint) netip.Addr {
	for address := range endpoint.Addresses(e) {
		return address
	}
	return netip.Addr{}
}
