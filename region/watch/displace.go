package watch

import (
	"strings"

	"github.com/zeebo/xxh3"

	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/region/internal/machines/machineindex"
	"github.com/firebreak-dev/firebreak/region/table"
)

// DisplacedBy returns the machine that has the address and port of a row now, or "".
func (x *index) DisplacedBy(k machineindex.Key) fleet.MachineID {
	x.mu.Lock()
	defer x.mu.Unlock()
	by, _ := x.machineIndex.DisplacedBy(k)
	return by.ID
}

// SetSilentWorkers sets the other workers whose nodes do not confirm their machines. The hub keeps
// the map.
func (h *Hub) SetSilentWorkers(workers map[fleet.Worker]machineindex.Doubt) {
	h.changeDoubts(func(d *machineindex.Doubts) { d.Workers = workers })
}

// SetDoubtedMachines sets the machines of this worker that their source does not confirm. The hub
// keeps the map.
func (h *Hub) SetDoubtedMachines(machines map[fleet.MachineID]machineindex.Doubt) {
	h.changeDoubts(func(d *machineindex.Doubts) { d.Machines = machines })
}

// DisplacedHere returns a channel that is closed when a machine of this worker is displaced.
func (h *Hub) DisplacedHere() <-chan struct{} { return h.displacedHere.Wait() }

func (h *Hub) changeDoubts(change func(*machineindex.Doubts)) {
	h.update(func(wake wakeups) {
		d := h.machineIndex.Doubts()
		d.Self = h.cfg.Worker
		change(&d)
		h.queueDisplaced(h.machineIndex.SetDoubts(d), wake)
	})
}

// queueDisplaced queues machines that are displaced now and were not, or the reverse. h.mu must be held.
func (h *Hub) queueDisplaced(keys []machineindex.Key, wake wakeups) {
	for _, k := range keys {
		hash := xxh3.HashString(string(rowKey(k)))
		by, displaced := h.machineIndex.DisplacedBy(k)
		if displaced {
			h.suspectsSum += hash
		} else {
			h.suspectsSum -= hash
		}
		if displaced && by.Worker == h.cfg.Worker && k.Worker != by.Worker && h.cfg.OnDisplacing != nil {
			h.cfg.OnDisplacing()
		}
		h.queueMachine(k, wake)
		if app, ok := h.machineIndex.AppOf(k); ok {
			h.changedApps[app] = true
		}
		h.displacedChanged.Fire()
		if k.Worker == h.cfg.Worker {
			h.displacedHere.Fire()
		}
	}
}

func (h *Hub) applyProbe(c store.Change, wake wakeups) {
	if c.New != nil {
		w, at := table.ProbeOf(c.New)
		h.machineIndex.SetHeard(w, at)
		h.updateReturned(fleet.Worker(strings.Clone(string(w))), wake) // a row's strings share the memory of its record
	} else if cols, err := c.Key.Columns(); err == nil && len(cols) == 1 {
		w := fleet.Worker(cols[0].Data)
		h.machineIndex.SetHeard(w, 0)
		h.updateReturned(w, wake)
	}
}
