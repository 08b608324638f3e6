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
// the client had then. An error tells why the client needs a snapshot instead. The cost for an
// app depends on its own machines and changes only, as a client may resume thousands at once.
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
		for _, m := range h.history.changes[h.history.after(p.Feed.Sequence):] {
			if m.table == s.target.Table && (s.target.Key == "" || s.target.Key == m.key) {
				keys = append(keys, m.key)
			}
		}
	}
	s.queue.restart(keys, queueLimit)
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
	index, first := h.indexHistory(), h.history.after(p.Feed.Sequence)
	unexplained := len(tail(index.appUnknown, first)) // each may have taken a machine from this app
	for _, i := range tail(index.apps[app], first) {
		m := h.history.changes[i]
		k, _ := machineKey(m.key) // the index has only valid keys
		if m.table == table.Health {
			note(k)
			continue
		}
		note(h.machineIndex.MachineKeys(k.ID)...)
		if m.appKnown && m.appBefore == app {
			keys, known = append(keys, m.key), append(known, m.key)
		} else if a, _ := h.machineIndex.AppOf(k); !m.appKnown && a == app && h.machineIndex.IsClaim(k) {
			unexplained--
		}
	}
	if unexplained > 0 && sumKeys(now) != p.Known {
		return nil, nil, errMembers
	}
	for _, k := range h.machineIndex.AppKeys(app) {
		if index.workers[k.Worker] > p.Feed.Sequence {
			note(k)
		}
	}
	if h.suspectsSum != p.Suspects {
		keys = append(keys, now...)
	}
	return keys, known, nil
}

// tail returns the elements of a sorted slice that are at least first.
func tail(sorted []int, first int) []int {
	i, _ := slices.BinarySearch(sorted, first)
	return sorted[i:]
}

// historyIndex finds the changes of the history that concern an app. Its numbers are indexes
// of history.changes, in ascending order.
type historyIndex struct {
	count      int                     // of the changes that it covers
	apps       map[fleet.App][]int     // changes of machines and of their health
	appUnknown []int                   // changes of machines without pastChange.appBefore
	workers    map[fleet.Worker]uint64 // sequence of the last change of each worker's row
}

// indexHistory brings the index of the history up to date. A machine that moves to another app
// afterwards has a later change, which both apps get.
func (h *Hub) indexHistory() *historyIndex {
	x := &h.history.index
	if x.apps == nil {
		x.apps, x.workers = map[fleet.App][]int{}, map[fleet.Worker]uint64{}
	}
	for ; x.count < len(h.history.changes); x.count++ {
		m := h.history.changes[x.count]
		if m.table == table.Workers {
			if cols, err := m.key.Columns(); err == nil {
				x.workers[fleet.Worker(cols[0].Data)] = m.seq
			}
		}
		if m.table != table.Machines && m.table != table.Health {
			continue
		}
		k, err := machineKey(m.key)
		if err != nil {
			continue
		}
		if m.table == table.Machines && !m.appKnown {
			x.appUnknown = append(x.appUnknown, x.count)
		}
		x.add(m.appBefore)
		for _, row := range h.machineIndex.MachineRows(k.ID) {
			x.add(row.App)
		}
	}
	return x
}

// add lists the change with the index x.count under an app, once.
func (x *historyIndex) add(app fleet.App) {
	if list := x.apps[app]; app != "" && (len(list) == 0 || list[len(list)-1] != x.count) {
		x.apps[app] = append(list, x.count)
	}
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
