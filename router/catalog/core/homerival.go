package core

import (
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
	"github.com/firebreak-dev/firebreak/router/internal/departure"
)

// Nodes displace the machines whose rows they have. But a home of new short-lived hosts has no rows of the
// earlier ones, and while its node is not ready, the catalog keeps their machines. So it looks for their
// rivals itself. A router does the same for the regions that it watches.

// unlisted is a served machine of a short-lived host that the node's list lacks.
type unlisted struct{ app, key string }

// eachSocket is evidence.SocketsOf for a claim.
func (c claim) eachSocket() (all []evidence.Socket) {
	if c.isAsleep() {
		return nil
	}
	addresses, services := c.sockets()
	ports := services.services()
	for _, address := range addresses.strings(nil) {
		for _, s := range ports {
			all = append(all, evidence.NewSocket(address, s.Port, s.Protocol))
		}
	}
	return all
}

// findRivals displaces the unlisted machines whose socket the node confirms for another app. Call it
// before the apps that are due are updated.
func (c *Core) findRivals() {
	h := &c.home
	if !h.node.heard || h.node.ready {
		clear(h.withUnlisted)
		return
	}
	for name := range h.due { // in any order
		mark(h.withUnlisted, name, len(h.apps[name].unlistedKeys()) > 0)
	}
	if len(h.due) == 0 || len(h.withUnlisted) == 0 {
		return
	}
	exposed := map[evidence.Socket][]unlisted{}
	for name := range h.withUnlisted { // in any order
		ha := h.apps[name]
		for _, key := range ha.unlistedKeys() {
			for _, s := range (claim{data: ha.served.version(key)}).eachSocket() {
				exposed[s] = append(exposed[s], unlisted{name, key})
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(h.apps)) {
		for _, rival := range h.apps[name].confirmedByNode() {
			for _, s := range rival.eachSocket() {
				c.displace(exposed[s], tenant(name, rival.data))
			}
		}
	}
}

// unlistedKeys returns the keys of the app's unlisted machines. ha may be nil.
func (ha *homeApp) unlistedKeys() (keys []string) {
	if ha == nil || !ha.nodeListed {
		return nil
	}
	for key, m := range ha.machines { // in any order
		if m.node.data == "" && !m.node.evicts && ha.served.version(key) != "" && fleet.IsShortLived(workerOf(key)) {
			keys = append(keys, key)
		}
	}
	return keys
}

// confirmedByNode returns the machines of short-lived hosts that the node lists, and whose nodes it hears.
func (ha *homeApp) confirmedByNode() (all []claim) {
	if !ha.nodeListed {
		return nil
	}
	for _, cl := range ha.served.claims {
		if ha.machines[cl.key()] == nil {
			all = append(all, cl)
		}
	}
	for _, m := range ha.machines { // in any order
		if m.node.data != "" && !m.node.evicts {
			all = append(all, claim{data: m.node.data})
		}
	}
	return slices.DeleteFunc(all, func(cl claim) bool {
		flags, _ := cl.machine()
		return flags&flagSuspect != 0 || !fleet.IsShortLived(workerOf(cl.data))
	})
}

// tenant takes the key or the data of a claim.
func tenant(app, key string) evidence.Tenant {
	return evidence.Tenant{App: fleet.App(app), Worker: fleet.Worker(workerOf(key))}
}

// displace judges the unlisted machines at a socket that a confirmed machine has.
func (c *Core) displace(exposed []unlisted, confirmed evidence.Tenant) {
	h := &c.home
	for _, u := range exposed {
		if evidence.Judge(evidence.OfUnlisted(tenant(u.app, u.key), confirmed)) != evidence.Displaced {
			continue
		}
		ha := h.app(u.app)
		m := ha.machines[u.key]
		m.node = version{evicts: true, displaced: true}
		m.latest = fromNode
		m.nodeSpokeAt = h.clock
		c.noteDeparture(u.app, u.key, ha.served.version(u.key), m.node, departure.Word{Stream: c.past.nodeStream()})
	}
}
