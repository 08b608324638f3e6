// Package reconciliation tracks the machines of this worker that its daemon must reconcile.
// That is due in two cases: rows came back from peers or a checkpoint, because this disk
// had lost them, or the worker was evicted while it was away. The node shows the rows as
// unconfirmed until the daemon publishes, withdraws or reconciles them. The state survives
// restarts in a file.
package reconciliation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/google/renameio/v2"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	"github.com/firebreak-dev/firebreak/region/internal/api/machinequery"
	"github.com/firebreak-dev/firebreak/region/internal/machines/machineindex"
	"github.com/firebreak-dev/firebreak/region/table"
	"github.com/firebreak-dev/firebreak/region/watch"
)

// Store is a store that tells when its node may write.
type Store interface {
	store.Store
	Begun(ctx context.Context) error
}

// Config configures a Tracker. All fields except Metrics are required.
type Config struct {
	Self  claim.Location
	Data  string // the node's data directory
	Store Store
	Index *watch.Hub
	// OnChange is called when MustReconcile or ListsRequested may have changed, also by Open.
	OnChange   func()
	OnReturned func(context.Context) // called once rows that changed without the daemon are in the index; may be nil
	OnRestore  func(unixMS int64)    // called with the time of the last restore from a checkpoint, also by Open; may be nil
	OnListed   func()                // called after a full list was accepted
	Logger     *slog.Logger
	Metrics    prometheus.Registerer // nil leaves metrics unregistered
}

// Tracker tracks the unconfirmed machines of one worker. Safe for concurrent use.
type Tracker struct {
	// Set by Open, then constant.
	cfg         Config
	path        string
	gauge       prometheus.Gauge
	rowsChanged chan struct{} // capacity 1; rows changed without the daemon
	saveWanted  chan struct{} // capacity 1; the file must be written
	evictions   chan struct{} // capacity 1; fleet_evicted has changed

	saving sync.Mutex // held while the index is updated and the file written; taken before mu

	// 1 <= markedCount <= changeCount. Neither they nor listedBoot ever decrease.
	mu           sync.Mutex
	ids          map[fleet.MachineID]bool
	daemonListed bool   // the daemon has sent a full list since the start and since the last change without it
	changeCount  uint64 // changes without the daemon; the start counts as one
	markedCount  uint64 // value of changeCount up to which the changed rows are marked
	evictedBoot  uint64 // boot up to which this worker is evicted, as last read; 0 if it is not
	listedBoot   uint64 // value of evictedBoot when the last accepted full list began
	restoredAt   int64  // see NoteRestore; in Unix milliseconds
}

// savedFile is the JSON content of the file.
type savedFile struct {
	Unconfirmed []fleet.MachineID `json:"unconfirmed"`
	ListedBoot  uint64            `json:"answered,omitempty"`
	RowsChanged bool              `json:"raised,omitempty"` // rows have changed and are not marked yet
	RestoredAt  int64             `json:"restored_ms,omitempty"`
}

// Open reads the state that the last process left, and passes it to the index.
func Open(cfg Config) (*Tracker, error) {
	t := &Tracker{
		cfg:  cfg,
		path: filepath.Join(cfg.Data, "unconfirmed.json"),
		gauge: promauto.With(cfg.Metrics).NewGauge(prometheus.GaugeOpts{
			Name: "firebreak_region_unconfirmed_machines",
			Help: "Machines of this worker that may no longer run, because its disk lost data or it was evicted while down. Its daemon must publish its full list again (reconcile).",
		}),
		rowsChanged: make(chan struct{}, 1), saveWanted: make(chan struct{}, 1), evictions: make(chan struct{}, 1),
		ids: map[fleet.MachineID]bool{}, changeCount: 1, markedCount: 1,
	}
	data, err := os.ReadFile(t.path)
	if errors.Is(err, fs.ErrNotExist) {
		return t, nil
	}
	if err != nil {
		return nil, fmt.Errorf("unconfirmed machines: %w", err)
	}
	var f savedFile
	if err := json.Unmarshal(data, &f); err != nil {
		cfg.Logger.Warn("the list of unconfirmed machines is damaged: all machines of this worker count as unconfirmed", "path", t.path, "err", err)
		f = savedFile{RowsChanged: true}
	}
	for _, id := range f.Unconfirmed {
		t.ids[id] = true
	}
	t.listedBoot = f.ListedBoot
	t.restoredAt = f.RestoredAt
	t.publish()
	if f.RowsChanged { // the last process ended before it marked them
		t.NoteForeignChange()
	}
	return t, nil
}

// NoteForeignChange records that rows of this worker changed without its daemon, or are
// about to. It returns after the file is written: a node that starts waits for that
// before it applies such rows.
func (t *Tracker) NoteForeignChange() {
	t.mu.Lock()
	t.daemonListed = false
	t.changeCount++
	t.mu.Unlock()
	wakeup.Send(t.rowsChanged)
	t.save()
}

// NoteRestore records that the region is about to take rows from checkpoints. It returns after the file
// is written.
func (t *Tracker) NoteRestore() {
	t.mu.Lock()
	t.restoredAt = time.Now().UnixMilli()
	t.mu.Unlock()
	t.save()
}

// OnEntry wakes WatchEvictions if a changeset that the index has applied is about an eviction.
func (t *Tracker) OnEntry(e store.Entry) {
	for _, c := range e.Changes {
		if c.Table == table.Evicted {
			wakeup.Send(t.evictions)
		}
	}
}

// WatchEvictions looks whether this worker is evicted, at once and after each eviction,
// until ctx ends. If it is, its daemon must reconcile.
func (t *Tracker) WatchEvictions(ctx context.Context) error {
	for {
		boot, err := t.readEvictedBoot(ctx)
		if err == nil {
			t.noteEviction(boot)
		} else if ctx.Err() == nil {
			t.cfg.Logger.Warn("cannot check whether this worker was evicted", "err", err)
		}
		select {
		case <-t.evictions:
		case <-ctx.Done():
			return nil
		}
	}
}

// readEvictedBoot returns the last evicted boot of this worker, or 0 if it was never evicted.
func (t *Tracker) readEvictedBoot(ctx context.Context) (uint64, error) {
	self := record.Node(t.cfg.Self.Worker)
	boots, err := machinequery.EvictedBoots(ctx, t.cfg.Store, self)
	return boots[self], err
}

// noteEviction records the boot up to which this worker is evicted.
func (t *Tracker) noteEviction(boot uint64) {
	t.mu.Lock()
	asks := boot > t.evictedBoot && boot > t.listedBoot
	t.evictedBoot = boot
	t.mu.Unlock()
	if asks {
		t.NoteForeignChange()
	}
}

// saveRetryInterval is the pause before a failed write of the file is repeated.
const saveRetryInterval = time.Second

// Run marks rows that changed without the daemon, and keeps the index and the file up to
// date.
func (t *Tracker) Run(ctx context.Context) error {
	var again <-chan time.Time // set while the file is out of date
	for {
		select {
		case <-again:
		case <-t.rowsChanged:
			t.markRows(ctx)
		case <-t.saveWanted:
		case <-ctx.Done():
			select {
			case <-t.saveWanted: // the daemon's last confirmation must be written
				t.save()
			default:
			}
			return nil
		}
		again = nil
		if !t.save() {
			again = time.After(saveRetryInterval)
		}
	}
}

// markRows marks the rows of this worker after a change without its daemon.
func (t *Tracker) markRows(ctx context.Context) {
	t.mu.Lock()
	changes := t.changeCount
	t.mu.Unlock()
	// At a start this node learns of the change before the rows are applied.
	err := t.cfg.Store.Begun(ctx)
	if err == nil {
		err = t.cfg.Index.CatchUp(ctx)
	}
	if err != nil && ctx.Err() == nil {
		t.cfg.Logger.Error("this worker's rows did not finish loading: its daemon may not be asked to confirm all of its machines", "err", err)
	}
	if err == nil && t.cfg.OnReturned != nil {
		t.cfg.OnReturned(ctx)
	}
	// It is not known which rows changed, so all claims of this worker are
	// marked.
	keys := t.cfg.Index.Keys("", t.cfg.Self.Worker)
	t.saving.Lock() // the index must show the marks as soon as the alarm does
	t.mu.Lock()
	answered := t.daemonListed && t.changeCount == changes // by a full list that began after the change
	t.markedCount = changes
	if !answered {
		for _, k := range keys {
			t.ids[k.ID] = true
		}
	}
	t.mu.Unlock()
	t.publish()
	t.saving.Unlock()
	if !answered {
		t.cfg.Logger.Warn("this worker's published machines may be outdated, because its disk lost data or it was evicted while it was down: "+
			"its daemon must reconcile (publish its full list of machines again)", "machines", len(keys))
	}
}

// Confirm is called after the daemon published or withdrew machines.
func (t *Tracker) Confirm(ids []fleet.MachineID) { t.update(ids, nil, 0) }

// BeginFullList is called before the daemon's full list is compared with the rows. The
// caller calls `accepted` after the list was published. Rows that changed in between
// without the daemon stay unconfirmed, and so do the machines that the caller names.
func (t *Tracker) BeginFullList(ctx context.Context) (accepted func(waiting ...fleet.MachineID), err error) {
	boot, err := t.readEvictedBoot(ctx)
	if err != nil {
		return nil, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	ids, changes := slices.Collect(maps.Keys(t.ids)), t.changeCount
	return func(waiting ...fleet.MachineID) {
		t.mu.Lock()
		late := t.evictedBoot > boot
		t.daemonListed = t.changeCount == changes
		if t.daemonListed {
			// Rows that changed before the list may have been marked only after it began.
			ids = slices.Collect(maps.Keys(t.ids))
		}
		t.mu.Unlock()
		t.cfg.OnListed()
		if late {
			ids = nil
		}
		t.update(ids, waiting, boot)
	}, nil
}

// update unmarks the confirmed machines, and then marks those that wait.
func (t *Tracker) update(confirmed, waiting []fleet.MachineID, boot uint64) {
	t.mu.Lock()
	changed := boot > t.listedBoot || len(waiting) > 0
	t.listedBoot = max(t.listedBoot, boot)
	for _, id := range confirmed {
		changed = changed || t.ids[id]
		delete(t.ids, id)
	}
	for _, id := range waiting {
		t.ids[id] = true
	}
	t.mu.Unlock()
	if changed {
		wakeup.Send(t.saveWanted)
	}
}

func (t *Tracker) save() bool {
	t.saving.Lock()
	defer t.saving.Unlock()
	err := renameio.WriteFile(t.path, t.publish(), 0o600)
	if err != nil {
		t.cfg.Logger.Error("cannot save the list of unconfirmed machines (those that the worker's daemon must publish again)", "err", err)
	}
	return err == nil
}

// publish passes the unconfirmed machines to the index and to metrics, and returns the
// content for the file.
func (t *Tracker) publish() []byte {
	t.mu.Lock()
	f := savedFile{
		Unconfirmed: slices.Sorted(maps.Keys(t.ids)), ListedBoot: t.listedBoot, RowsChanged: t.changeCount > t.markedCount,
		RestoredAt: t.restoredAt,
	}
	waits := len(t.ids)
	t.mu.Unlock()
	keys := map[machineindex.Key]bool{}
	for _, id := range f.Unconfirmed {
		keys[machineindex.Key{Worker: t.cfg.Self.Worker, ID: id}] = true
	}
	t.cfg.Index.SetUnconfirmed(keys)
	if t.cfg.OnRestore != nil {
		t.cfg.OnRestore(f.RestoredAt)
	}
	t.gauge.Set(float64(waits))
	t.cfg.OnChange()
	b, err := json.Marshal(f)
	if err != nil {
		panic(err) // strings always marshal
	}
	return b
}

// DaemonHasListed reports whether this node knows what its worker runs: the daemon has
// sent a full list since the start, and no row has changed without it since.
func (t *Tracker) DaemonHasListed() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.daemonListed
}

// ListsRequested returns how many full lists the daemon was asked for, including the
// first.
func (t *Tracker) ListsRequested() uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.changeCount
}

// MustReconcile reports whether the daemon must send a full list.
func (t *Tracker) MustReconcile() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.ids) > 0
}

// Alarms tells why the daemon must reconcile.
func (t *Tracker) Alarms() (out alarm.Findings) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.ids) == 0 {
		return nil
	}
	cause := alarm.UnconfirmedAfterLoss
	if t.evictedBoot > t.listedBoot {
		cause = alarm.UnconfirmedAfterEviction
	}
	out.Raise(cause, alarm.Args{
		"region": string(t.cfg.Self.Region), "worker": string(t.cfg.Self.Worker),
		"machines": alarm.NameFew("machine", maps.Keys(t.ids)),
	})
	return out
}
