package core

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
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
	p := c.apps[name].parts[region]
	differs := c.differsAtSource(name, region, p)
	for i, cl := range p.claims {
		if heard && !cl.isSuspect && (differs == nil || !differs[i]) {
			continue // it is confirmed, as nearly all are
		}
		flags, _ := cl.machine()
		atSource := cl
		if heard && region == c.Place.Home {
			atSource.data = c.home.versionAtSource(name, cl)
		}
		isListed := heard && atSource.data != ""
		if isListed {
			sourceFlags, _ := atSource.machine()
			flags |= sourceFlags & (flagSuspect | flagDraining)
		}
		isDown := flags&flagSuspect != 0 && flags&flagDraining == 0
		isConfirmed := flags&flagSuspect == 0 && (isListed || c.nodeVouches(name, region, cl))
		needsProbes := isDown || silent && !c.nodeVouches(name, region, cl)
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

// differsAtSource says for each claim of a part whether versionAtSource may return another version. It returns
// nil if it does for none.
func (c *Core) differsAtSource(name, region string, p *part) []bool {
	ha := c.home.apps[name]
	if region != c.Place.Home || ha == nil || len(ha.machines) == 0 {
		return nil
	}
	differs := make([]bool, len(p.claims))
	for key := range ha.machines { // in any order
		if i, ok := p.find(key); ok {
			differs[i] = true
		}
	}
	return differs
}

// hears reports whether a ready node of a region speaks for the app's machines, directly or through a router.
func (c *Core) hears(name, region string, now time.Time) bool {
	if region != c.Place.Home {
		return c.apps[name].parts[region].isHeard()
	}
	h := &c.home
	ha := h.apps[name]
	if ha == nil || h.nodeIsSourceOf(ha) {
		return true
	}
	// The router may have died with the home, or not have noticed yet.
	if wait := h.node.readyAt.Add(unseenFor).Sub(now); !h.node.readyAt.IsZero() && wait > 0 {
		c.probes.reviewAt(name, c.probes.clock+wait)
		return false
	}
	return ha.told.isHeard()
}

func (p *part) isHeard() bool { return p.staleSince.IsZero() || p.waits }

// versionAtSource returns the version of a served machine that the ready node has, or else the router. The
// catalog keeps its own version while that source lags, but the source knows whether the machine's node is up.
func (h *home) versionAtSource(name string, cl claim) string {
	ha := h.apps[name]
	switch {
	case ha == nil || ha.machines[cl.key()] == nil:
		return cl.data
	case h.nodeIsSourceOf(ha):
		return ha.machines[cl.key()].node.data
	}
	return ha.machines[cl.key()].routed
}

// nodeVouches reports whether a node of the home that is not ready has exactly this version of a machine.
// It knows as well as any whether the machine's node is up.
func (c *Core) nodeVouches(name, region string, cl claim) bool {
	ha := c.home.apps[name]
	if region != c.Place.Home || !c.home.node.heard || c.home.node.ended || !ha.nodeListed {
		return false
	}
	m := ha.machines[cl.key()]
	return m == nil || m.node.data == cl.data
}

// hasBeenUnheard reports whether a region has been unheard for so long that its machines must be probed.
func (c *Core) hasBeenUnheard(name, region string, heard bool) bool {
	p := c.apps[name].parts[region]
	listIsComing := region == c.Place.Home && c.home.node.isSource()
	if heard || listIsComing {
		p.unheardAt = 0
		return false
	}
	if p.unheardAt == 0 {
		p.unheardAt = c.probes.clock
	}
	at := p.unheardAt + silentAfter
	if region == c.Place.Home {
		at = p.unheardAt + homeUnheardFor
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
