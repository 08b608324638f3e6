package watch

import (
	"container/list"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// MaxLastKnown limits the memory for the machines of apps that nobody watches, in bytes as
// Size counts them. That is enough for about 100,000 machines.
const MaxLastKnown = 100 << 20

// LastKnown holds the last known machines of an app in a region. Clients get them if the
// region does not answer.
type LastKnown struct {
	App      fleet.App
	At       instant.Instant // when they were last confirmed
	Machines []*regionv1.Machine
}

// Size estimates the memory of the machines in bytes: their fields and 512 bytes each. They
// take less in a file.
func (l LastKnown) Size() int {
	size := 512 * len(l.Machines)
	for _, m := range l.Machines {
		size += proto.Size(m)
	}
	return size
}

// lastKnownCache holds apps that nobody watches. Above MaxLastKnown it drops the oldest.
type lastKnownCache struct {
	apps  map[fleet.App]*list.Element
	order list.List // of LastKnown, the oldest first
	size  int
}

func (m *lastKnownCache) put(l LastKnown) {
	m.take(l.App)
	if len(l.Machines) == 0 {
		return
	}
	m.apps[l.App] = m.order.PushBack(l)
	m.size += l.Size()
	for m.size > MaxLastKnown {
		m.take(m.order.Front().Value.(LastKnown).App)
	}
}

// take removes an app and returns its entry.
func (m *lastKnownCache) take(app fleet.App) LastKnown {
	e := m.apps[app]
	if e == nil {
		return LastKnown{}
	}
	delete(m.apps, app)
	l := m.order.Remove(e).(LastKnown)
	m.size -= l.Size()
	return l
}

// machinesOf returns the machines of an app.
func (m *lastKnownCache) machinesOf(app fleet.App) map[Key]*regionv1.Machine {
	e := m.apps[app]
	if e == nil {
		return nil
	}
	out := map[Key]*regionv1.Machine{}
	for _, machine := range e.Value.(LastKnown).Machines {
		out[keyOf(machine)] = machine
	}
	return out
}

func keyOf(m *regionv1.Machine) Key {
	return Key{fleet.Worker(m.GetWorker()), fleet.MachineID(m.GetId())}
}

// LoadLastKnown adds the last known machines of a previous run, the oldest first.
func (r *Region) LoadLastKnown(lasts []LastKnown) {
	for _, l := range lasts {
		r.lastKnown.put(l)
	}
}

// ForgetLastKnown drops the last known machines of an app that nobody watches, because the
// app left the region.
func (r *Region) ForgetLastKnown(app fleet.App) { r.lastKnown.take(app) }

// LastKnown returns the last known machines of every app, the oldest first. The machines
// are shared and must not be modified.
func (r *Region) LastKnown() []LastKnown {
	var out []LastKnown
	for e := r.lastKnown.order.Front(); e != nil; e = e.Next() {
		out = append(out, e.Value.(LastKnown))
	}
	for _, app := range slices.Sorted(maps.Keys(r.interests)) {
		if l := r.interests[app].lastMachines(); len(l.Machines) > 0 {
			out = append(out, l)
		}
	}
	return out
}

// lastMachines returns the passed machines of a watched app. The result has none until the region
// has sent a complete list once.
func (it *interest) lastMachines() LastKnown {
	l := LastKnown{App: it.app, At: it.liveAt}
	if !it.everComplete {
		return l
	}
	for _, k := range it.allKeys() {
		m := it.machines[k].machine
		if u := it.untried[k]; u != nil {
			m = u.passed.machine
		}
		if m != nil {
			l.Machines = append(l.Machines, m)
		}
	}
	return l
}

// restoreLastKnown gives the subscribers the last known machines of an app whose region
// does not answer. The region's next complete snapshot replaces them.
func (r *Region) restoreLastKnown(it *interest) {
	if it.everComplete || r.pending(it) {
		return
	}
	l := r.lastKnown.take(it.app)
	it.cached = nil
	for _, m := range l.Machines {
		k := keyOf(m)
		if _, ok := it.machines[k]; ok || it.untried[k] != nil {
			continue
		}
		r.queueChange(it, k, changed)
		it.machines[k] = entry{machine: m} // in no snapshot
	}
	if len(l.Machines) > 0 {
		it.everComplete, it.liveAt, it.complete, it.fit = true, l.At, false, false
		it.clearPosition()
	}
}

// ConnectLate must be called when opening a stream takes too long. Clients then get the
// last known machines; the stream can still open.
func (r *Region) ConnectLate(now instant.Instant) {
	if !r.connected && r.lostReason == "" && len(r.interests) > 0 {
		r.Lost("no gateway has taken a watch yet", now)
	}
}
