//go:build ignore

package region

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/google/renameio/v2"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
	"github.com/firebreak-dev/firebreak/region/roster"
)

// unconfirmedMachines tracks the machines of this worker that its daemon must confirm.
// Rows become unconfirmed in two cases: peers returned rows that were missing on this
// disk because it was replaced or restored, or the worker was evicted while it was
// away. The rows are served but marked as unconfirmed until the daemon publishes,
// withdraws or reconciles them. The state survives restarts in a file.
type unconfirmedMachines struct {
	n           *Node
	path        string
	rowsChanged chan struct{} // capacity 1; rows changed without the daemon
	saveWanted  chan struct{} // capacity 1; the file must be written

	saving sync.Mutex // held while the hub is updated and the file written; taken before mu

	mu           sync.Mutex
	ids          map[fleet.MachineID]bool
	daemonListed bool   // the daemon has sent a full list since the start and since the last change without it
	changeCount  uint64 // changes without the daemon; the start counts as one
	markedCount  uint64 // value of changeCount up to which the changed rows are marked
	evictedBoot  uint64 // boot up to which this worker is evicted, as last read; 0 if it is not
	listedBoot   uint64 // value of evictedBoot when the last accepted full list began
}

// unconfirmedFile is the JSON content of the file.
type unconfirmedFile struct {
	Unconfirmed []fleet.MachineID `json:"unconfirmed"`
	ListedBoot  uint64            `json:"answered,omitempty"`
	RowsChanged bool              `json:"raised,omitempty"` // rows have changed and are not marked yet
}

func openUnconfirmed(n *Node) (*unconfirmedMachines, error) {
	u := &unconfirmedMachines{n: n, path: filepath.Join(n.cfg.Data, "unconfirmed.json"), rowsChanged: make(chan struct{}, 1), saveWanted: make(chan struct{}, 1), ids: map[fleet.MachineID]bool{}, changeCount: 1, markedCount: 1}
	data, err := os.ReadFile(u.path)
	if errors.Is(err, fs.ErrNotExist) {
		return u, nil
	}
	if err != nil {
		return nil, fmt.Errorf("unconfirmed machines: %w", err)
	}
	var f unconfirmedFile
	if err := json.Unmarshal(data, &f); err != nil {
		return nil, fmt.Errorf("unconfirmed machines: %s: %w (remove it if the worker's daemon will reconcile)", u.path, err)
	}
	for _, id := range f.Unconfirmed {
		u.ids[id] = true
	}
	u.listedBoot = f.ListedBoot
	u.publish()
	if f.RowsChanged { // the last process ended before it marked them
		u.noteForeignChange()
	}
	return u, nil
}

// noteForeignChange records that rows of this worker changed without its daemon, or are
// about to. It returns after the file is written: a node that starts waits for that
// before it applies such rows.
func (u *unconfirmedMachines) noteForeignChange() {
	u.mu.Lock()
	u.daemonListed = false
	u.changeCount++
	u.mu.Unlock()
	select {
	case u.rowsChanged <- struct{}{}:
	default:
	}
	u.save()
}

// noteEviction records the boot up to which this worker is evicted.
func (u *unconfirmedMachines) noteEviction(boot uint64) {
	u.mu.Lock()
	asks := boot > u.evictedBoot && boot > u.listedBoot
	u.evictedBoot = boot
	u.mu.Unlock()
	if asks {
		u.noteForeignChange()
	}
}

// requestSave makes run write the file.
func (u *unconfirmedMachines) requestSave() {
	select {
	case u.saveWanted <- struct{}{}:
	default:
	}
}

// saveRetryInterval is the pause before a failed write of the file is repeated.
const saveRetryInterval = time.Second

// run marks rows that changed without the daemon, and keeps the hub and the file up to
// date.
func (u *unconfirmedMachines) run(ctx context.Context) error {
	var again <-chan time.Time // set while the file is out of date
	for {
		select {
		case <-again:
		case <-u.rowsChanged:
			u.mu.Lock()
			changes := u.changeCount
			u.mu.Unlock()
			// At a start this node learns of the change before the rows are applied.
			err := u.n.db.Begun(ctx)
			if err == nil {
				err = u.n.hub.CatchUp(ctx)
			}
			if err != nil && ctx.Err() == nil {
				u.n.log.Error("could not wait for the rows of this worker: some may miss their mark", "err", err)
			}
			// It is not known which rows changed, so all claims of this worker are
			// marked.
			keys := u.n.hub.Keys("", u.n.cfg.Node)
			u.saving.Lock() // the hub must show the marks as soon as the alarm does
			u.mu.Lock()
			answered := u.daemonListed && u.changeCount == changes // by a full list that began after the change
			if u.markedCount = changes; !answered {
				for _, k := range keys {
					u.ids[k.ID] = true
				}
			}
			u.mu.Unlock()
			u.publish()
			u.saving.Unlock()
			if !answered {
				u.n.log.Warn("this disk did not know rows of this worker, or it was evicted while it was away: its daemon must reconcile", "machines", len(keys))
			}
		case <-u.saveWanted:
		case <-ctx.Done():
			select {
			case <-u.saveWanted: // the daemon's last confirmation must be written
				u.save()
			default:
			}
			return nil
		}
		if again = nil; !u.save() {
			again = time.After(saveRetryInterval)
		}
	}
}

// confirm is called after the daemon published or withdrew machines.
func (u *unconfirmedMachines) confirm(ids []fleet.MachineID) { u.removeConfirmed(ids, 0) }

// beginFullList is called before the daemon's full list is compared with the rows. The
// caller calls `accepted` after the list was published. Rows that changed in between
// without the daemon stay unconfirmed.
func (u *unconfirmedMachines) beginFullList(ctx context.Context) (accepted func(), err error) {
	boot, err := u.n.ownEvictedBoot(ctx)
	if err != nil {
		return nil, err
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	ids, changes := slices.Collect(maps.Keys(u.ids)), u.changeCount
	return func() {
		u.mu.Lock()
		late := u.evictedBoot > boot
		if u.daemonListed = u.changeCount == changes; u.daemonListed {
			ids = slices.Collect(maps.Keys(u.ids)) // rows that changed before the list may have been marked only after it began
		}
		u.mu.Unlock()
		u.n.handovers.daemonChanged()
		if late {
			ids = nil
		}
		u.removeConfirmed(ids, boot)
	}, nil
}

func (u *unconfirmedMachines) removeConfirmed(ids []fleet.MachineID, boot uint64) {
	u.mu.Lock()
	changed := boot > u.listedBoot
	u.listedBoot = max(u.listedBoot, boot)
	for _, id := range ids {
		changed = changed || u.ids[id]
		delete(u.ids, id)
	}
	u.mu.Unlock()
	if changed {
		u.requestSave()
	}
}

func (u *unconfirmedMachines) save() bool {
	u.saving.Lock()
	defer u.saving.Unlock()
	err := renameio.WriteFile(u.path, u.publish(), 0o600)
	if err != nil {
		u.n.log.Error("could not write down which machines are unconfirmed", "err", err)
	}
	return err == nil
}

// publish passes the unconfirmed machines to the hub and to metrics, and returns the
// content for the file.
func (u *unconfirmedMachines) publish() []byte {
	u.mu.Lock()
	f := unconfirmedFile{Unconfirmed: slices.Sorted(maps.Keys(u.ids)), ListedBoot: u.listedBoot, RowsChanged: u.changeCount > u.markedCount}
	waits := len(u.ids)
	u.mu.Unlock()
	keys := map[roster.Key]bool{}
	for _, id := range f.Unconfirmed {
		keys[roster.Key{Worker: u.n.cfg.Node, ID: id}] = true
	}
	u.n.hub.SetUnconfirmed(keys)
	u.n.metrics.unconfirmed.Set(float64(waits))
	if u.n.fitness != nil {
		u.n.fitness.coverageChanged.Fire() // watches tell the daemon that it must reconcile
		u.n.handovers.instructionsChanged.Fire()
	}
	b, err := json.Marshal(f)
	if err != nil {
		panic(err) // strings always marshal
	}
	return b
}

// daemonHasListed reports whether this node knows what its worker runs: the daemon has
// sent a full list since the start, and no row has changed without it since.
func (u *unconfirmedMachines) daemonHasListed() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.daemonListed
}

// listsRequested returns how many full lists the daemon was asked for, including the
// first.
func (u *unconfirmedMachines) listsRequested() uint64 {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.changeCount
}

// mustReconcile reports whether the daemon must send a full list.
func (u *unconfirmedMachines) mustReconcile() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return len(u.ids) > 0
}

// alarms tells why the daemon must reconcile.
func (u *unconfirmedMachines) alarms() (out trouble.Alarms) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if len(u.ids) == 0 {
		return nil
	}
	cause := trouble.UnconfirmedAfterLoss
	if u.evictedBoot > u.listedBoot {
		cause = trouble.UnconfirmedAfterEviction
	}
	out.Raise(cause, u.n.workerArgs(trouble.Args{"machines": trouble.NameFew("machine", maps.Keys(u.ids))}))
	return out
}
