package core

import (
	"encoding/binary"

	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// A machine with the verdict Kept is from a checkpoint, so the catalog knows better where it runs, and
// whether it does. The catalog keeps its own version, and takes from the region only the state of the
// machine's node. A drain, a takeover or a worse verdict applies as usual.

func isKept(m *regionv1.Machine) bool {
	return evidence.Judge(evidence.Of(m)).Verdict() == evidence.Kept && m.GetCurrent() && !trait.ForTraffic(m.GetMetadata()).Drained
}

// versionAfter is versionIn for a machine of which the catalog has the version `own`.
func (c *Core) versionAfter(region string, m *regionv1.Machine, own string) version {
	switch {
	case !isKept(m):
		return c.versionIn(region, m)
	case own == "": // it counts as idle, so that its app is not said to have no machine
		return version{data: c.claimOf(region, &regionv1.Machine{Worker: m.GetWorker(), Id: m.GetId(), Current: true})}
	}
	return version{data: claim{data: own}.withNodeOf(m)}
}

// homeVersionAfter is versionAfter for a machine of the home, on which the served version may not be the last word.
func (c *Core) homeVersionAfter(ha *homeApp, m *regionv1.Machine, from source) version {
	if !isKept(m) {
		return c.versionOf(m)
	}
	key := keyOf(m)
	served := ha.served.version(key)
	newest := c.home.newest(ha, key)
	switch {
	case newest.data == "" && served != "", newest.evicts:
		return newest
	case from == fromRouter && serves(newest.data): // the router's word would approve a change that waits
		return c.versionAfter(c.Place.Home, m, served)
	}
	return c.versionAfter(c.Place.Home, m, newest.data)
}

// newest returns the version of a machine that the proxy is to serve once all its changes have applied.
func (h *home) newest(ha *homeApp, key string) version {
	if m := ha.machines[key]; m != nil {
		if v, ok := m.believed(h.nodeIsSourceOf(ha), h.nodeIsBehind(key, m)); ok && !m.isOutdated {
			return v
		}
		if len(m.queue) > 0 {
			return m.queue[len(m.queue)-1].version
		}
	}
	return version{data: ha.served.version(key)}
}

// withNodeOf returns the data of a claim, with the marks that a machine has from its node and worker.
func (c claim) withNodeOf(m *regionv1.Machine) string {
	flags, rest := c.machine()
	flags &^= flagSuspect | flagRestarting | flagDraining
	if m.GetSuspect() {
		flags |= flagSuspect
	}
	if m.GetRestarting() {
		flags |= flagRestarting
	}
	if m.GetDraining() && !m.GetExpired() {
		flags |= flagDraining
	}
	if m.GetExpired() {
		flags &^= flagAsleep | flagUnready
	}
	if m.GetExpired() && flags&flagRoutable != 0 {
		flags = flags&^flagRoutable | flagExpired | flagFailing
		if flags&flagNoLastResort != 0 {
			flags = flags&^flagFailing | flagIdle
		}
	}
	head := c.data[:len(c.data)-len(c.lastRecord().data)+len(c.key())]
	return string(binary.AppendUvarint([]byte(head), flags)) + string(rest)
}
