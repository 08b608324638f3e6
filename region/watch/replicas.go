package watch

import (
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/region/internal/machines/machineindex"
	"github.com/firebreak-dev/firebreak/region/internal/machines/replicaset"
	"github.com/firebreak-dev/firebreak/region/machine"
	"github.com/firebreak-dev/firebreak/region/table"
)

// Origin returns the key of the replica's copy that readers get as k, and the facts that apply to it.
func (x *index) Origin(k machineindex.Key) (_ machineindex.Key, _ machine.Facts, ok bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	origin, ok := x.replicas.Origin(k)
	return origin, x.sharedFacts, ok
}

// AdviseReplica implements [replicaset.Index].
func (x *index) AdviseReplica(current bool) replicaset.Advice {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.replicas.Advise(current, x.suspects, time.Now())
}

// DifferingCopies implements [replicaset.Index].
func (x *index) DifferingCopies(since time.Time) (shown fleet.Worker, names []string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.replicas.Shown(), x.replicas.Differing(since)
}

// indexRow puts a row of fleet_machines into an index, and a replica's copy also into the set.
func (h *Hub) indexRow(x *machineindex.Index, set *replicaset.Set, stored store.Row, now time.Time) (machineindex.Effect, error) {
	m, err := table.MachineOf(stored)
	if err != nil {
		return machineindex.Effect{}, err
	}
	row := machineindex.RowOf(h.cfg.Region, m, h.cfg.OneHost)
	if name := replicaset.NameOf(h.cfg.Region, m); name != "" {
		set.Put(name, m, row, now)
		return x.Put(machineindex.Row{Row: row.Row, Kind: machineindex.Copy}), nil
	}
	set.Delete(row.Key(), now)
	return x.Put(row), nil
}

// shownName returns the name of a copy of the shown replica, or "" for any other row. h.mu must be held.
func (h *Hub) shownName(k machineindex.Key) fleet.MachineID {
	if k.Worker != h.replicas.Shown() {
		return ""
	}
	return h.replicas.Name(k)
}

// show passes the shown copy of a machine on to readers, unless name is empty. It reports whether the
// number of claims of an app changed. h.mu must be held.
func (h *Hub) show(name fleet.MachineID, wall int64, now time.Time, wake wakeups) bool {
	if name == "" {
		return false
	}
	effect := h.replicas.Show(h.machineIndex, name)
	h.applyEffect(name, effect, commitTime{rowKey(replicaset.KeyOf(name)), wall}, now, wake)
	return effect.CountsChanged
}

// updateSharedFacts queues the shown machines if the state of the replicas has changed them. h.mu must be held.
func (h *Hub) updateSharedFacts(wake wakeups) {
	if facts := h.replicas.Facts(h.suspects); facts != h.sharedFacts {
		h.sharedFacts = facts
		for _, name := range h.replicas.Names() {
			h.show(name, 0, time.Now(), wake)
		}
	}
}
