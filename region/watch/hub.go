// Package watch streams changes to clients. A Hub follows the feed of the store,
// maintains the index, and queues changed keys for each interest. A session serves one
// client's stream: it reads the current rows of the queued keys and sends them.
//
// Guarantees: After an event, the client has the state that the node had at the event's
// position. No change is lost, but several changes of one key may arrive as one event.
// A machine is sent again if derived fields change (suspect, displaced, contested, routable), and
// is not sent if nothing changed. A row of a table that is written during its snapshot
// may be sent twice. A slow client only fills its own bounded queue; if that overflows,
// it gets a new snapshot. A position remains valid after a restart of the node. A
// position of another store requires a snapshot.
//
// A client that adds thousands of apps at once gets new changes before old snapshots: the
// apps that changed last are sent first, and changes of the apps that it has do not wait.
//
// A small change does not wait behind a large one in other apps. A failed check also overtakes the
// changes of its own app.
//
// A client may ask for bundles, which carry many events in one message: see package watchbundle. It may
// also watch the names of all apps, and then hears of a new app before any position that covers it.
//
// Machines that keep changing cost a router's stream about 7 Mbit/s at most. Beyond that they take
// turns, and each is sent in its newest state. Failures, withdrawals, new machines and snapshots
// never wait. While a machine waits, the events of its app have no position. See pacer.
//
// This package is not a supported API: any release may change it.
package watch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	"github.com/firebreak-dev/firebreak/region/internal/machines/machineindex"
	"github.com/firebreak-dev/firebreak/region/internal/machines/replicaset"
	"github.com/firebreak-dev/firebreak/region/table"
)

// Config configures a hub.
type Config struct {
	Region   fleet.Region
	Worker   fleet.Worker // of this node
	Boot     string       // of this node's host; empty means that no machine ends with it
	OneHost  bool         // the whole region runs on this host, so its workers share loopback addresses
	Store    store.Store
	OnEntry  func(store.Entry)     // called with each entry after the hub has applied it; may be nil
	Logger   *slog.Logger          // nil discards
	Metrics  prometheus.Registerer // nil leaves metrics unregistered
	Progress func()                // called regularly while Run makes progress, for the watchdog; may be nil
}

// Hub follows a store and notifies sessions. Safe for concurrent use.
type Hub struct {
	index // also guards the fields at the end with its mu

	// Set by New, then constant.
	cfg         Config
	metrics     *metrics
	ready       chan struct{} // closed once the index is loaded
	historyLock chan struct{} // capacity 1; held while the history is extended from the store

	positionChanged Broadcast // fired when position changes
	restoreChanged  Broadcast // see OwnRestore
	suspectsSet     Broadcast // fired after each SetSuspects

	// Guarded by mu.
	position     store.Position
	history      history
	lastChanges  lastChanges
	suspectsSum  uint64                // see Position.Suspects
	alive        map[fleet.Worker]bool // see SetAlive
	interests    interests
	appLists     []*appList
	machineCache readCache[record.Key, machineAnswer] // machines as readers see them, by row key
	rowCache     readCache[Target, tableRow]
}

// New returns a hub. Call Run to start it.
func New(cfg Config) (*Hub, error) {
	if cfg.Region == "" || cfg.Store == nil {
		return nil, errors.New("watch hub config: region and store are required")
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	if cfg.OnEntry == nil {
		cfg.OnEntry = func(store.Entry) {}
	}
	if cfg.Progress == nil {
		cfg.Progress = func() {}
	}
	h := &Hub{
		index: index{
			started: time.Now(), machineIndex: machineindex.New(), workers: map[fleet.Worker]table.Worker{}, suspects: map[fleet.Worker]evidence.Node{}, unconfirmed: map[machineindex.Key]bool{},
			handoverSince: map[fleet.MachineID]time.Time{}, changedApps: map[fleet.App]bool{},
		},
		cfg: cfg, metrics: newMetrics(cfg.Metrics), ready: make(chan struct{}), historyLock: make(chan struct{}, 1), interests: interests{},
	}
	h.machineCache.mu, h.rowCache.mu = &h.mu, &h.mu
	h.replicas = h.newReplicaSet()
	h.restore.returned = map[fleet.Worker]bool{}
	return h, nil
}

func (h *Hub) newReplicaSet() *replicaset.Set {
	return replicaset.New(claim.Location{Region: h.cfg.Region, Worker: h.cfg.Worker})
}

// idleInterval is how often a hub without changes reports progress to the watchdog.
const idleInterval = 2 * time.Second

// Run follows the store until ctx ends. It returns an error if the store cannot be
// read.
func (h *Hub) Run(ctx context.Context) error {
	for first := true; ctx.Err() == nil; first = false {
		err := h.load(ctx, first)
		if err == nil {
			if first {
				close(h.ready)
			}
			err = h.follow(ctx)
		}
		switch {
		case ctx.Err() != nil || errors.Is(err, store.ErrClosed):
			return nil
		case errors.Is(err, store.ErrResync):
			h.metrics.reloads.Inc()
			h.cfg.Logger.Warn("watches fell behind the database's changes: reloading all machines")
		default:
			return fmt.Errorf("watch hub: %w", err)
		}
	}
	return nil
}

// Ready returns a channel that is closed once the hub has read all rows.
func (h *Hub) Ready() <-chan struct{} { return h.ready }

// load reads all rows that the index needs. Every watch restarts with a snapshot.
func (h *Hub) load(ctx context.Context, first bool) error {
	snap, err := h.cfg.Store.Snapshot(ctx)
	if err != nil {
		return err
	}
	defer snap.Close()
	r, workers := machineindex.New(), map[fleet.Worker]table.Worker{}
	heard := map[fleet.Worker]int64{}
	replicas := h.newReplicaSet()
	now := time.Now()
	scan := func(name string, take func(store.Row) error) {
		if err == nil {
			err = snap.Scan(name, nil, func(row store.Row, _ record.Position, _ int64) error {
				h.cfg.Progress()
				return take(row)
			})
		}
	}
	scan(table.Machines, func(row store.Row) error {
		_, err := h.indexRow(r, replicas, row, now)
		return err
	})
	scan(table.Health, func(row store.Row) error {
		health, err := table.HealthOf(row)
		r.SetFailing(machineindex.Key{Worker: health.Worker, ID: health.ID}, isFailing(row))
		return err
	})
	scan(table.Probe, func(row store.Row) error {
		w, at := table.ProbeOf(row)
		heard[w] = at
		return nil
	})
	scan(table.Workers, func(row store.Row) error {
		w, err := table.WorkerOf(row)
		workers[w.Worker] = w
		replicas.SetWorker(w.Worker, w, now)
		return err
	})
	if err == nil && first {
		err = h.noteReboot(snap)
	}
	if err != nil {
		return err
	}
	for _, name := range replicas.Names() {
		replicas.Show(r, name)
	}
	h.mu.Lock()
	h.replicas = replicas
	h.sharedFacts = replicas.Facts(h.suspects)
	for _, app := range slices.Concat(h.machineIndex.Apps(), r.Apps()) { // including apps whose rows are gone
		h.changedApps[app] = true
	}
	r.Inherit(h.machineIndex)
	h.machineIndex, h.workers, h.position = r, workers, snap.Position()
	h.loadRestore(heard)
	open, was := r.OpenHandovers(), h.handoverSince
	h.handoverSince = map[fleet.MachineID]time.Time{}
	for id := range open {
		if h.handoverSince[id] = was[id]; h.handoverSince[id].IsZero() {
			h.handoverSince[id] = time.Now()
		}
	}
	h.touchedApps = nil
	h.history = history{from: h.position.Sequence}
	h.lastChanges.restart(h.position.Sequence)
	h.machineCache.clearLocked()
	h.rowCache.clearLocked()
	wake := h.interests.overflowAll()
	for _, l := range h.appLists {
		h.compareApps(l, wake)
	}
	h.displaceDead(h.suspects, wake)
	for _, w := range h.unmetWorkers() {
		h.suspectIfUnmet(w)
	}
	h.mu.Unlock()
	h.wakeSessions(wake)
	h.countsChanged.Fire()
	h.handoversChanged.Fire()
	h.positionChanged.Fire()
	return nil
}

func (h *Hub) follow(ctx context.Context) error {
	h.mu.Lock()
	from := h.position
	h.mu.Unlock()
	feed, err := h.cfg.Store.Feed(from)
	if err != nil {
		return err
	}
	defer feed.Close()
	return store.Follow(ctx, feed, idleInterval, func(entries []store.Entry) {
		if len(entries) > 0 {
			h.applyEntries(entries)
		}
		h.cfg.Progress()
	})
}

func (h *Hub) applyEntries(entries []store.Entry) {
	wake := wakeups{}
	counted := false
	now := time.Now()
	h.mu.Lock()
	for _, e := range entries {
		for _, c := range e.Changes {
			if e.Point == (record.Position{}) {
				c.Wall = 0 // it came as a row, without the time of its commit
			}
			counted = h.applyChange(e.Position.Sequence, c, now, wake) || counted
			h.markUrgent(c, len(e.Changes))
		}
		h.position = e.Position
	}
	handed := h.handoversDirty
	h.handoversDirty = false
	h.mu.Unlock()
	h.wakeSessions(wake)
	if counted {
		h.countsChanged.Fire()
	}
	if handed {
		h.handoversChanged.Fire()
	}
	h.positionChanged.Fire()
	for _, e := range entries {
		h.cfg.OnEntry(e)
	}
}

// update calls change with h.mu held, and then wakes the sessions for which it has queued something.
func (h *Hub) update(change func(wakeups)) {
	wake := wakeups{}
	h.mu.Lock()
	change(wake)
	h.mu.Unlock()
	h.wakeSessions(wake)
}

func (h *Hub) wakeSessions(wake wakeups) {
	for ch := range wake {
		wakeup.Send(ch)
	}
}

// CatchUp returns once the hub has applied everything that the store has now.
func (h *Hub) CatchUp(ctx context.Context) error {
	snap, err := h.cfg.Store.Snapshot(ctx)
	if err != nil {
		return err
	}
	p := snap.Position()
	if err := snap.Close(); err != nil {
		return err
	}
	return h.WaitPosition(ctx, p)
}

// WaitPosition returns once the hub has applied everything up to p, which must be a
// position of the same store.
func (h *Hub) WaitPosition(ctx context.Context, p store.Position) error {
	for {
		moved := h.positionChanged.Wait()
		h.mu.Lock()
		at := h.position
		h.mu.Unlock()
		if at.Sequence >= p.Sequence && at.Node != "" {
			return nil
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// SetSuspects sets the workers whose nodes are dead or restarting. It releases h.mu
// between workers, because the failure of many nodes concerns most machines.
func (h *Hub) SetSuspects(now map[fleet.Worker]evidence.Node) {
	h.update(func(wake wakeups) { h.displaceDead(now, wake) })
	h.mu.Lock()
	changed := map[fleet.Worker]evidence.Node{}
	maps.Copy(changed, now)
	for w := range h.suspects {
		changed[w] = now[w]
	}
	for _, w := range h.unmetWorkers() {
		changed[w] = max(now[w], evidence.NodeRestarting)
	}
	maps.DeleteFunc(changed, func(w fleet.Worker, state evidence.Node) bool { return state == h.suspects[w] })
	h.mu.Unlock()
	for w, state := range changed {
		h.update(func(wake wakeups) { h.setSuspect(w, state, wake) })
	}
	h.suspectsSet.Fire()
}

func (h *Hub) setSuspect(w fleet.Worker, state evidence.Node, wake wakeups) {
	was := h.suspects[w]
	if max(was, state) >= evidence.NodeExpired {
		for _, k := range h.machineIndex.WorkerKeys(w) {
			if app, ok := h.machineIndex.AppOf(k); ok {
				h.changedApps[app] = true
			}
		}
	}
	if was != evidence.NodeUp {
		delete(h.suspects, w)
		h.suspectsSum -= hashSuspect(w, was)
	}
	if state != evidence.NodeUp {
		h.suspects[w] = state
		h.suspectsSum += hashSuspect(w, state)
	}
	h.queueWorker(w, wake)
	h.updateSharedFacts(wake)
}

// SetUnconfirmed sets the rows that the worker's daemon has not confirmed.
func (h *Hub) SetUnconfirmed(now map[machineindex.Key]bool) {
	h.update(func(wake wakeups) {
		was := h.unconfirmed
		h.unconfirmed = maps.Clone(now)
		for _, keys := range []map[machineindex.Key]bool{was, now} {
			for k := range keys {
				if was[k] != now[k] {
					h.queueMachine(k, wake)
				}
			}
		}
	})
}
