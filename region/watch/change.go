package watch

import (
	"cmp"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/region/internal/machines/machineindex"
	"github.com/firebreak-dev/firebreak/region/table"
)

// applyChange updates the index with one change of the feed and queues it for the
// sessions that watch it. It reports whether the number of claims of an app changed.
// h.mu must be held.
func (h *Hub) applyChange(seq uint64, c store.Change, now time.Time, wake wakeups) bool {
	m, named := newPastChange(seq, c)
	h.rowCache.invalidateLocked(Target{Table: c.Table, Key: c.Key})
	h.metrics.lost.Add(float64(h.interests.queueRow(c.Table, c.Key, wake)))
	counted := false
	switch {
	case c.Table == table.Probe:
		h.applyProbe(c, wake)
	case !named:
	case c.Table == table.Machines:
		counted = h.applyMachine(&m, c, now, wake)
	case c.Table == table.Health:
		h.applyHealth(m.name, c, now, wake)
	case c.Table == table.Workers:
		counted = h.applyWorker(m.name.Worker, c, now, wake)
	}
	h.history.add(m)
	return counted
}

func (h *Hub) applyHealth(k machineindex.Key, c store.Change, now time.Time, wake wakeups) {
	h.machineIndex.SetFailing(k, isFailing(c.New))
	h.queueMachine(k, wake)
	h.show(h.shownName(k), c.Wall, now, wake)
	if app, ok := h.machineIndex.AppOf(k); ok {
		h.changedApps[app] = true
		h.lastChanges.noteWrite(app)
	}
}

func (h *Hub) applyMachine(m *pastChange, c store.Change, now time.Time, wake wakeups) bool {
	k := m.name
	m.appBefore, _ = h.machineIndex.AppOf(k)
	m.appKnown = h.replicas.Name(k) == "" // the index had every row before this change, but no app for a copy
	shownAs := h.shownName(k)
	var t machineindex.Effect
	if c.New == nil {
		h.replicas.Delete(k, now)
		t = h.machineIndex.Delete(k)
	} else {
		t, _ = h.indexRow(h.machineIndex, h.replicas, c.New, now) // an invalid row changes nothing
		if h.alive != nil && h.replicas.Name(k) == "" && !slices.Contains(h.replicas.Replicas(), k.Worker) {
			h.suspectIfUnmet(k.Worker)
		}
	}
	h.applyEffect(k.ID, t, commitTime{c.Key, c.Wall}, now, wake)
	return h.show(cmp.Or(shownAs, h.shownName(k)), c.Wall, now, wake) || t.CountsChanged
}

// applyEffect tells readers that a row of the machine id has changed in the index.
func (h *Hub) applyEffect(id fleet.MachineID, t machineindex.Effect, at commitTime, now time.Time, wake wakeups) {
	h.queueDisplaced(t.Displaced, wake)
	h.endTimes.add(t.EndedApps, now)
	if t.Handover {
		h.updateHandover(id, now)
	}
	for _, app := range t.Apps {
		h.changedApps[app] = true
	}
	h.queueEffect(t, wake)
	for _, app := range t.Apps {
		h.lastChanges.noteWrite(app)
		h.interests.timeMachine(app, at)
	}
}

// updateHandover records whether a hand-over of a machine is open, and since when.
func (h *Hub) updateHandover(id fleet.MachineID, now time.Time) {
	h.handoversDirty = true
	if !h.machineIndex.HandoverOpen(id) {
		delete(h.handoverSince, id)
	} else if h.handoverSince[id].IsZero() {
		h.handoverSince[id] = now
	}
}

// applyWorker reports whether the number of claims of an app changed.
func (h *Hub) applyWorker(name fleet.Worker, c store.Change, now time.Time, wake wakeups) (counted bool) {
	was := h.workers[name]
	delete(h.workers, name)
	if c.New != nil {
		if w, err := table.WorkerOf(c.New); err == nil {
			h.workers[name] = w
		}
	}
	if was.Draining() != h.workers[name].Draining() {
		h.queueWorker(name, wake)
	}
	for _, id := range h.replicas.SetWorker(name, h.workers[name], now) {
		counted = h.show(id, 0, now, wake) || counted
	}
	h.updateSharedFacts(wake)
	h.updateReturned(name, wake)
	return counted
}

func (h *Hub) queueEffect(t machineindex.Effect, wake wakeups) {
	for _, app := range t.Apps {
		h.touchApp(app)
		for _, l := range h.appLists {
			h.noteListed(l, app, wake)
		}
		h.lastChanges.note(app, h.position.Sequence)
	}
	for _, name := range t.Keys {
		k := rowKey(name)
		h.machineCache.invalidateLocked(k)
		for _, app := range t.Apps {
			h.metrics.lost.Add(float64(queueKey(h.interests[Target{App: app}], k, wake)))
		}
	}
}

func (h *Hub) queueMachine(k machineindex.Key, wake wakeups) {
	if app, ok := h.machineIndex.AppOf(k); ok {
		h.queueEffect(machineindex.Effect{Keys: []machineindex.Key{k}, Apps: []fleet.App{app}}, wake)
	}
}

func (h *Hub) queueWorker(w fleet.Worker, wake wakeups) {
	for _, k := range h.machineIndex.WorkerKeys(w) {
		h.queueMachine(k, wake)
	}
}

// machineKey decodes a key of fleet_machines or fleet_health.
func machineKey(k record.Key) (machineindex.Key, error) {
	var room [2]record.Value
	cols, err := k.AppendColumns(room[:0])
	if err != nil || len(cols) != 2 {
		return machineindex.Key{}, errKey
	}
	return machineindex.Key{Worker: fleet.Worker(cols[0].Data), ID: fleet.MachineID(cols[1].Data)}, nil
}

// rowKey encodes a key of fleet_machines or fleet_health.
func rowKey(k machineindex.Key) record.Key {
	out, err := record.EncodeKey(record.Value{Type: record.Text, Data: string(k.Worker)}, record.Value{Type: record.Text, Data: string(k.ID)})
	if err != nil {
		panic(err) // text is always a key
	}
	return out
}

// endTimes remembers for each app when the last claim was seen to end.
type endTimes struct {
	apps   map[fleet.App]time.Time
	newest time.Time
}

// maxEndTimes limits the apps in endTimes. Apps beyond it are treated as if they had
// the newest end of any app, so clients only check them more often than necessary.
const maxEndTimes = 100_000

func (e *endTimes) add(apps []fleet.App, now time.Time) {
	if len(apps) == 0 {
		return
	}
	e.newest = now
	if e.apps == nil {
		e.apps = map[fleet.App]time.Time{}
	}
	for _, app := range apps {
		if _, ok := e.apps[app]; ok || len(e.apps) < maxEndTimes {
			e.apps[app] = now
		}
	}
}

func (e *endTimes) of(app fleet.App) (time.Time, bool) {
	if at, ok := e.apps[app]; ok || len(e.apps) < maxEndTimes {
		return at, ok
	}
	return e.newest, true
}
