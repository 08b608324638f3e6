package watch

import (
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/region/internal/machineindex"
	"github.com/firebreak-dev/firebreak/region/table"
)

// applyChange updates the index with one change of the feed and queues it for the
// sessions that watch it. It reports whether the number of claims of an app changed.
// h.mu must be held.
func (h *Hub) applyChange(seq uint64, c store.Change, now time.Time, wake wakeups) bool {
	m := pastChange{seq: seq, table: c.Table, key: c.Key}
	h.rowCache.invalidateLocked(Target{Table: c.Table, Key: c.Key})
	h.metrics.lost.Add(float64(h.interests.queueRow(c.Table, c.Key, wake)))
	counted := false
	switch c.Table {
	case table.Machines:
		counted = h.applyMachine(&m, c, now, wake)
	case table.Health:
		if k, err := machineKey(c.Key); err == nil {
			h.machineIndex.SetFailing(k, isFailing(c.New))
			h.queueMachine(k, wake)
			if app, ok := h.machineIndex.AppOf(k); ok {
				h.changedApps[app] = true
				h.lastChanges.noteWrite(app)
			}
		}
	case table.Workers:
		h.applyWorker(c, wake)
	case table.Probe:
		h.applyProbe(c)
	}
	h.history.add(m)
	return counted
}

func (h *Hub) applyMachine(m *pastChange, c store.Change, now time.Time, wake wakeups) bool {
	k, err := machineKey(c.Key)
	if err != nil {
		return false
	}
	m.appBefore, _ = h.machineIndex.AppOf(k)
	m.appKnown = true // the index had every row before this change
	var t machineindex.Effect
	if c.New == nil {
		t = h.machineIndex.Delete(k)
	} else {
		t, _ = h.indexRow(h.machineIndex, c.New) // an invalid row changes nothing
	}
	h.queueDisplaced(t.Displaced, wake)
	h.endTimes.add(t.EndedApps, now)
	if t.Handover {
		h.updateHandover(k.ID, now)
	}
	for _, app := range t.Apps {
		h.changedApps[app] = true
	}
	h.queueEffect(t, wake)
	for _, app := range t.Apps {
		h.lastChanges.noteWrite(app)
		h.interests.timeMachine(app, commitTime{c.Key, c.Wall})
	}
	return t.CountsChanged
}

// indexRow puts a row of fleet_machines into an index.
func (h *Hub) indexRow(x *machineindex.Index, row store.Row) (machineindex.Effect, error) {
	m, err := table.MachineOf(row)
	if err != nil {
		return machineindex.Effect{}, err
	}
	effect := x.Set(m.Claim(h.cfg.Region), machineindex.SocketsOf(m, h.cfg.OneHost))
	x.SetImage(machineindex.Key{Worker: m.Worker, ID: m.ID}, m.Image)
	if len(trait.Routes(m.Metadata)) > 0 {
		x.MarkRouted(machineindex.Key{Worker: m.Worker, ID: m.ID})
	}
	if machineindex.IsExcluded(m) {
		x.MarkExcluded(machineindex.Key{Worker: m.Worker, ID: m.ID})
	}
	return effect, nil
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

func (h *Hub) applyWorker(c store.Change, wake wakeups) {
	cols, err := c.Key.Columns()
	if err != nil || len(cols) != 1 {
		return
	}
	name := fleet.Worker(cols[0].Data)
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
}

func (h *Hub) queueEffect(t machineindex.Effect, wake wakeups) {
	for _, app := range t.Apps {
		h.touchApp(app)
		h.lastChanges.note(app, h.position.Sequence)
	}
	for _, name := range t.Keys {
		k := rowKey(name)
		h.machineCache.invalidateLocked(k)
		for _, app := range t.Apps {
			h.metrics.lost.Add(float64(h.interests.queueMachine(app, k, wake)))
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
	cols, err := k.Columns()
	if err != nil || len(cols) != 2 {
		return machineindex.Key{}, errKey
	}
	return machineindex.Key{Worker: fleet.Worker(cols[0].Data), ID: fleet.MachineID(cols[1].Data)}, nil
}

// rowKey encodes a key of fleet_machines or fleet_health.
func rowKey(k machineindex.Key) record.Key {
	out, err := record.EncodeKey(record.Of(string(k.Worker)), record.Of(string(k.ID)))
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
		if len(e.apps) < maxEndTimes {
			e.apps[app] = now
		} else if _, ok := e.apps[app]; ok {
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
