package watch

import (
	"container/list"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/internal/host/varint"
	"github.com/firebreak-dev/firebreak/router/follow"
	"github.com/firebreak-dev/firebreak/router/watch/packed"
)

// MaxLastKnown limits the memory for the machines of apps that nobody watches, in bytes as
// Size counts them. That is enough for 250,000 machines of 350 bytes.
const MaxLastKnown = 100 << 20

// LastKnown holds the last known machines of an app in a region. Clients get them if the
// region does not answer.
type LastKnown struct {
	App      fleet.App
	At       instant.Instant  // when they were last confirmed
	Machines []packed.Machine // sorted by worker and id
	Untried  bool             // one of them has passed without a survival: see gate.Version
}

// Size estimates the memory of the app in bytes. It takes less in a file.
func (l LastKnown) Size() int {
	const perApp, perMachine = 256, 32
	size := perApp
	for _, m := range l.Machines {
		size += perMachine + len(m)
	}
	return size
}

// lastKnownCache holds apps that nobody watches. Above MaxLastKnown it drops the oldest. The zero value is empty.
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
	if m.apps == nil {
		m.apps = map[fleet.App]*list.Element{}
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
	if delete(m.apps, app); len(m.apps) == 0 {
		m.apps = nil // after a restart it had every app, and a map never shrinks
	}
	l := m.order.Remove(e).(LastKnown)
	m.size -= l.Size()
	return l
}

// Saved is what a router remembers of a region over its restart.
type Saved struct {
	Apps  []LastKnown // the oldest first
	Marks []byte      // see follow.Memory; may be empty
}

// Load takes what an earlier run has saved. It ignores marks that it cannot read.
func (r *Region) Load(saved Saved) {
	for _, l := range saved.Apps {
		r.lastKnown.put(l)
	}
	d := &varint.Reader{Rest: saved.Marks}
	if marks := follow.Load(d); d.Err == nil {
		r.follower.Memory = marks
	}
}

// Save returns the argument for Load. The lists of machines are shared and must not be modified.
func (r *Region) Save() Saved {
	marks := r.follower.Append(nil, func(yield func(fleet.App, *follow.Marks) bool) {
		for _, it := range r.selectApps(everyApp) {
			if !yield(it.app, &it.marks) {
				return
			}
		}
	})
	return Saved{Apps: r.allLastKnown(), Marks: marks}
}

// ForgetLastKnown drops the last known machines of an app that nobody watches, because the
// app left the region.
func (r *Region) ForgetLastKnown(app fleet.App) { r.lastKnown.take(app) }

// allLastKnown returns the last known machines of every app, the oldest first.
func (r *Region) allLastKnown() []LastKnown {
	out := make([]LastKnown, 0, len(r.lastKnown.apps)+len(r.interests))
	for e := r.lastKnown.order.Front(); e != nil; e = e.Next() {
		out = append(out, e.Value.(LastKnown))
	}
	for _, it := range r.selectApps(everyApp) {
		if l := r.lastMachines(it); len(l.Machines) > 0 {
			out = append(out, l)
		}
	}
	return out
}

// lastMachines returns the passed machines of a watched app. The result has none until the region
// has sent a complete list once.
func (r *Region) lastMachines(it *interest) LastKnown {
	l := LastKnown{App: it.app, At: r.confirmedAt(it)}
	if !it.everComplete {
		return l
	}
	l.Machines = make([]packed.Machine, 0, it.machines.len())
	for e := range it.machines.all() {
		k := keyOf(e.Machine)
		if r.follower.AsOf(store{r, it}, k).Before(it.marks.Of(k.Worker)) {
			continue // the saved mark would vouch for it
		}
		if m, _ := r.Gate.Shown(0, it.app, k, e.Machine); m != packed.None {
			l.Machines = append(l.Machines, m)
			l.Untried = l.Untried || e.Untried
		}
	}
	return l
}
