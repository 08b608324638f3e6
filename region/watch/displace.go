package watch

import (
	"github.com/zeebo/xxh3"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
	"github.com/firebreak-dev/firebreak/region/internal/machines/machineindex"
)

// DisplacedBy returns the machine that has the address and port of a row now, or "".
func (x *index) DisplacedBy(k machineindex.Key) fleet.MachineID {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.machineIndex.DisplacedBy(k)
}

// displaceDead tells the index whose machines can be displaced, given the states of the suspect workers'
// nodes. A worker whose node restarts keeps its sockets, because it may share them, as virtual hosts do. One that
// a starting node has not met counts as dead, or each start would bring back a displaced machine. h.mu must be held.
func (h *Hub) displaceDead(suspects map[fleet.Worker]evidence.Node, wake wakeups) {
	dead := map[fleet.Worker]bool{}
	for _, w := range h.unmetWorkers() {
		if suspects[w] != evidence.NodeRestarting {
			dead[w] = true
		}
	}
	for w, state := range suspects {
		if state >= evidence.NodeDown {
			dead[w] = true
		}
	}
	h.queueDisplaced(h.machineIndex.SetDead(dead), wake)
}

// queueDisplaced queues machines that are displaced now and were not, or the reverse. h.mu must be held.
func (h *Hub) queueDisplaced(keys []machineindex.Key, wake wakeups) {
	for _, k := range keys {
		hash := xxh3.HashString(string(rowKey(k)))
		if h.machineIndex.DisplacedBy(k) != "" {
			h.suspectsSum += hash
		} else {
			h.suspectsSum -= hash
		}
		h.queueMachine(k, wake)
		if app, ok := h.machineIndex.AppOf(k); ok {
			h.changedApps[app] = true
		}
	}
}
