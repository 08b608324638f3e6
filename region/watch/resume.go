package watch

import (
	"context"
	"errors"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/region/internal/machines/machineindex"
	"github.com/firebreak-dev/firebreak/region/table"
)

var errMembers = errors.New("machines of the app were added and removed since the watch's resume position: a snapshot is needed")

// resume queues the changes that s has missed since p, and returns the machines that
// the client had then. An error tells why the client needs a snapshot instead.
func (h *Hub) resume(ctx context.Context, s *Subscription, p Position) (known []record.Key, err error) {
	if known, ok := h.unchangedMachines(s.target.App, p); ok {
		return known, nil
	}
	if err := h.extendHistory(ctx, p.Feed); err != nil {
		return nil, err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if p.Feed.Sequence < h.history.from {
		return nil, errTooOld
	}
	var keys []record.Key
	if s.target.App != "" {
		if keys, known, err = h.changedMachines(s.target.App, p); err != nil {
			return nil, err
		}
	} else {
		for _, m := range h.history.since(p.Feed.Sequence) {
			if m.table == s.target.Table && (s.target.Key == "" || s.target.Key == m.key) {
				keys = append(keys, m.key)
			}
		}
	}
	for _, k := range keys {
		s.queue.add(k) // after an overflow, the session sends a snapshot
	}
	return known, nil
}

// unchangedMachines returns the machines of an app that is known to be as it was at p, however
// much else has changed since.
func (h *Hub) unchangedMachines(app fleet.App, p Position) (known []record.Key, ok bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	seq, now := p.Feed.Sequence, p.Feed
	now.Sequence = h.position.Sequence
	if app == "" || now != h.position || seq > now.Sequence || seq <= max(h.lastChanges.from, h.lastChanges.apps[app].after) {
		return nil, false
	}
	known = h.appClaims(app)
	return known, sumKeys(known) == p.Known
}

// changedMachines returns the machines of an app that may have changed, and the
// machines that a client at p had.
func (h *Hub) changedMachines(app fleet.App, p Position) (keys, known []record.Key, err error) {
	now := h.appClaims(app)
	known = slices.Clone(now)
	if h.replicas.Shown() != "" { // the history does not say which copies were shown
		if sumKeys(now) != p.Known {
			return nil, nil, errMembers
		}
		return now, known, nil
	}
	note := func(ks ...machineindex.Key) {
		for _, k := range ks {
			if a, ok := h.machineIndex.AppOf(k); ok && a == app {
				keys = append(keys, rowKey(k))
			}
		}
	}
	rows := h.machineIndex.AppKeys(app)
	ids := make(map[fleet.MachineID]bool, len(rows))
	for _, k := range rows {
		ids[k.ID] = true
	}
	changedWorkers := map[fleet.Worker]bool{}
	unexplained := 0 // changes that may have taken a machine from this app
	for _, m := range h.history.since(p.Feed.Sequence) {
		switch m.table {
		case table.Workers:
			changedWorkers[m.name.Worker] = true
		case table.Health:
			note(m.name)
		case table.Machines:
			if ids[m.name.ID] {
				note(h.machineIndex.MachineKeys(m.name.ID)...)
			}
			appNow, _ := h.machineIndex.AppOf(m.name)
			isOurs := appNow == app && h.machineIndex.IsClaim(m.name)
			if m.appKnown && m.appBefore == app {
				keys = append(keys, m.key)
				known = append(known, m.key)
			} else if !m.appKnown && !isOurs {
				unexplained++
			}
		}
	}
	if unexplained > 0 && sumKeys(now) != p.Known {
		return nil, nil, errMembers
	}
	for _, k := range rows {
		if changedWorkers[k.Worker] {
			note(k)
		}
	}
	if h.suspectsSum != p.Suspects {
		keys = append(keys, now...)
	}
	return keys, known, nil
}

// lastChanges says when the machines of each app last changed for a watcher.
type lastChanges struct {
	from  uint64 // it has all changes after this sequence
	count uint64
	apps  map[fleet.App]lastChange
}

type lastChange struct {
	after  uint64 // the hub's sequence before the change
	number uint64 // of the last write of one of its rows; rises with each write in any app
}

// maxLastChanges limits the apps in lastChanges, which starts anew when it is full.
const maxLastChanges = 100_000

func (l *lastChanges) restart(seq uint64) { l.from, l.apps = seq, map[fleet.App]lastChange{} }

// note records a change of an app. seq is the hub's sequence before it.
func (l *lastChanges) note(app fleet.App, seq uint64) {
	if l.apps == nil || len(l.apps) >= maxLastChanges {
		l.restart(seq)
	}
	l.apps[app] = lastChange{after: seq, number: l.apps[app].number}
}

// noteWrite records that the change for which note was just called is of the app's own rows.
func (l *lastChanges) noteWrite(app fleet.App) {
	if last, ok := l.apps[app]; ok {
		l.count++
		l.apps[app] = lastChange{after: last.after, number: l.count}
	}
}

// recency returns a number that is higher for an app whose rows were written later. Changes of a
// whole worker do not count: when a gateway dies, its machines become suspect in thousands of apps,
// just as its routers arrive here.
func (h *Hub) recency(app fleet.App) uint64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.lastChanges.apps[app].number
}
