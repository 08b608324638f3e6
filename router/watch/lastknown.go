package watch

import (
	"container/list"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/router/watch/canary"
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
	AsOf     []claim.Position // of each machine's worker; nil if none is known
}

func (l *LastKnown) add(v version) {
	if v.asOf.IsKnown() && l.AsOf == nil {
		l.AsOf = make([]claim.Position, len(l.Machines), cap(l.Machines))
	}
	l.Machines = append(l.Machines, v.machine)
	if l.AsOf != nil {
		l.AsOf = append(l.AsOf, v.asOf)
	}
}

// Size estimates the memory of the app in bytes. It takes less in a file.
func (l LastKnown) Size() int {
	const perApp, perMachine, perPosition = 256, 32, 16
	size := perApp + perPosition*len(l.AsOf)
	for _, m := range l.Machines {
		size += perMachine + len(m)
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
	if delete(m.apps, app); len(m.apps) == 0 {
		m.apps = map[fleet.App]*list.Element{} // after a restart it had every app, and a map never shrinks
	}
	l := m.order.Remove(e).(LastKnown)
	m.size -= l.Size()
	return l
}

// wasLastKnown reports whether m is among the last known machines of an app, which need no trial.
// The first complete snapshot drops them.
func (r *Region) wasLastKnown(it *interest, m packed.Machine) bool {
	e := r.lastKnown.apps[it.app]
	if e == nil {
		return false
	}
	known := e.Value.(LastKnown).Machines
	i, ok := slices.BinarySearchFunc(known, keyOf(m), func(m packed.Machine, k Key) int { return compareKeys(keyOf(m), k) })
	return ok && known[i] == m
}

// LoadLastKnown adds the last known machines of a previous run, the oldest first.
func (r *Region) LoadLastKnown(lasts []LastKnown) {
	for _, l := range lasts {
		// A stored file may have the machines on trial last.
		slices.SortFunc(l.Machines, func(a, b packed.Machine) int { return compareKeys(keyOf(a), keyOf(b)) })
		r.lastKnown.put(l)
	}
}

// ForgetLastKnown drops the last known machines of an app that nobody watches, because the
// app left the region.
func (r *Region) ForgetLastKnown(app fleet.App) { r.lastKnown.take(app) }

// LastKnown returns the last known machines of every app, the oldest first. The lists
// are shared and must not be modified.
func (r *Region) LastKnown() []LastKnown {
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
	if it.untried.isEmpty() {
		for e := range it.machines.all() {
			l.add(version{machine: e.machine, asOf: e.asOf})
		}
		return l
	}
	for _, k := range it.allKeys() {
		v := it.newest(k)
		if u := it.untriedOf(k); u != nil {
			v = u.passed
		}
		if v.machine != packed.None {
			l.add(v)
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
	if len(l.Machines) == 0 {
		return
	}
	ends := r.past.ends.of(it.app)
	for i, m := range l.Machines {
		k := keyOf(m)
		var asOf claim.Position
		if l.AsOf != nil {
			asOf = l.AsOf[i]
		}
		if it.machine(k) != packed.None || it.untriedOf(k) != nil || ends[k].IsKnown() && !ends[k].Before(asOf) {
			continue
		}
		if it.synced && r.past.outdated[it][k].machine == nil && r.hasEnded(k, asOf) {
			r.noteEnd(it, k, r.past.positions[k.Worker])
			continue
		}
		r.queueChange(it, canary.Change{Row: r.row(it, k), Machine: m})
		*it.machines.insert(k.compareEntry) = entry{machine: m, asOf: asOf} // in no snapshot
	}
	it.everComplete, it.confirmedAt, it.ready = true, l.At, false
	it.clearPosition()
}

// ConnectLate must be called when opening a stream takes too long. Clients then get the
// last known machines; the stream can still open.
func (r *Region) ConnectLate(now instant.Instant) {
	if !r.connected && r.lostReason == "" && !r.Idle() {
		r.Lost("no gateway has accepted a watch yet", now)
	}
}
