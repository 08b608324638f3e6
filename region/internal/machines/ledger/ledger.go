// Package ledger writes the rows of this node's worker. It publishes and ends machines
// as the worker's daemon requests, and deletes the rows of ended machines once every
// node has received the end.
//
// Only the worker's own daemon publishes its machines, and they end with the host's boot
// unless they are fixed. Epochs are computed from the existing rows. A full list that would end most machines is refused unless the caller
// allows it. Take-overs, moves and destroys follow the rules of package claim. Only an
// operator drains a machine. No publication of the same instance undoes that, or a share that SetShare has set.
//
// A write that fits into one changeset is atomic. A larger one is validated completely
// and then written in parts, sorted by id; if the node crashes in between, the caller
// repeats it. Other calls run between the parts, so a failure does not wait for a long list. The
// list does not overwrite the rows that they write.
package ledger

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/region/internal/machines/machineindex"
	"github.com/firebreak-dev/firebreak/region/table"
)

// Index finds the rows of a machine in memory.
type Index interface {
	// MachineKeys returns the keys of all rows of one machine.
	MachineKeys(id fleet.MachineID) []machineindex.Key
	// MachineRows returns the rows of one machine.
	MachineRows(id fleet.MachineID) []claim.Row
	// Ends returns all ended machines of a worker.
	Ends(w fleet.Worker) []fleet.MachineID
	// RemovableEnds returns the ended machines of a worker whose rows may be deleted
	// once every node has received them.
	RemovableEnds(w fleet.Worker) []fleet.MachineID
	// AwakeOf returns the number of machines that a worker claims, without those that sleep.
	AwakeOf(w fleet.Worker) int
	// CatchUp returns once the index contains everything that is in the store now.
	CatchUp(ctx context.Context) error
	// WaitPosition returns once the index contains everything up to p.
	WaitPosition(ctx context.Context, p store.Position) error
}

// Peers tells what the other nodes of the region have received.
type Peers interface {
	// Begun returns nil once this node may write. By then it has received everything
	// that its earlier starts wrote, even if its disk was replaced.
	Begun(ctx context.Context) error
	// Everywhere reports whether every live node has received this worker's rows up to
	// position `at`. Before it returns, this node has received everything that those
	// nodes had.
	Everywhere(ctx context.Context, at record.Position) (bool, error)
}

// Config configures a ledger.
type Config struct {
	Region      fleet.Region
	Worker      fleet.Worker
	Store       store.Store
	Index       Index
	Peers       Peers
	Boot        string                      // identifies this boot of the host; empty if it is unknown
	Ready       func() bool                 // whether readers believe this node that a row is gone; nil means true
	OnConfirmed func(ids []fleet.MachineID) // called after the daemon published or withdrew machines; may be nil
	// BeginFullList is called before a full list is compared with the existing rows.
	// The ledger calls `accepted` once the list is published, with the machines
	// that it has not confirmed. May be nil.
	BeginFullList func(context.Context) (accepted func(waiting ...fleet.MachineID), err error)
	// CopyState returns the state of this worker's copy of a machine that is not in its
	// row. Nil means that the daemon has sent its list and that no copy is being
	// stopped.
	CopyState func(fleet.MachineID) claim.LocalCopy
	// OnStopRequired is called when a machine was destroyed that runs here, so that the
	// daemon is told to stop it. May be nil.
	OnStopRequired func()
	Now            func() time.Time // wall clock; nil means time.Now

	// Restored reports whether the rows with which this node has begun may be from a checkpoint. Nil means no.
	Restored    func(context.Context) (_ table.RestoreState, restored bool, _ error)
	ReseedBoot  string // the boot in which the last reseed began; empty if it is unknown
	OnRewritten func() // called after the trait Restored has changed, so that the daemon reads the rows again; may be nil
}

// Ledger writes one worker's rows. Safe for concurrent use.
type Ledger struct {
	// Set by New, then constant.
	cfg       Config
	self      claim.Location
	writeLock chan struct{} // capacity 1; holding a token is the write lock of this worker's rows

	writes  atomic.Uint64                // how often the write lock was released
	sourced atomic.Pointer[sourcedCount] // the last result of CountSourced

	boot         bootState
	rowsReturned atomic.Bool // rows may have come from the disk or from peers since boot was applied to them

	restoredMarked atomic.Bool // markRestored has succeeded

	mu           sync.Mutex
	calls        []*call           // in progress, in order of arrival; never modified, only replaced
	stopRequired []fleet.MachineID // destroyed machines that still run, according to the daemon
}

// New returns a ledger.
func New(cfg Config) (*Ledger, error) {
	if cfg.Region == "" || cfg.Worker == "" || cfg.Store == nil || cfg.Index == nil || cfg.Peers == nil {
		return nil, errors.New("ledger config: region, worker, store, index and peers are required")
	}
	if cfg.OnConfirmed == nil {
		cfg.OnConfirmed = func([]fleet.MachineID) {}
	}
	if cfg.BeginFullList == nil {
		cfg.BeginFullList = func(context.Context) (func(...fleet.MachineID), error) {
			return func(...fleet.MachineID) {}, nil
		}
	}
	if cfg.CopyState == nil {
		cfg.CopyState = func(fleet.MachineID) claim.LocalCopy { return claim.LocalCopy{Listed: true} }
	}
	if cfg.OnStopRequired == nil {
		cfg.OnStopRequired = func() {}
	}
	if cfg.Ready == nil {
		cfg.Ready = func() bool { return true }
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	l := &Ledger{cfg: cfg, self: claim.Location{Region: cfg.Region, Worker: cfg.Worker}, writeLock: make(chan struct{}, 1)}
	l.rowsReturned.Store(true)
	return l, nil
}

// Written is the result of a write.
type Written struct {
	Points      []record.Position // one per changeset that was written
	Changed     uint64            // rows
	Unchanged   uint64
	Standing    []record.Position // changesets that wrote the rows that were unchanged
	Delayed     time.Duration     // how long the write waited because this node exceeds its write budget
	Destroyed   []fleet.MachineID // published machines that were destroyed: they must stop
	Hidden      []fleet.MachineID // published machines that another copy has taken over
	BulkRemoval BulkRemoval
}

// add adds a commit of a transaction that was to write this many rows. Rows that were
// equal before count as unchanged.
func (w *Written) add(c store.Commit, rows int) {
	w.Changed += uint64(c.Records)
	w.Unchanged += uint64(max(rows-c.Records, 0))
	w.Delayed += c.Delayed
	if c.Point != (record.Position{}) {
		w.Points = append(w.Points, c.Point)
	}
	for _, p := range c.Standing {
		if n := len(w.Standing); n == 0 || w.Standing[n-1] != p {
			w.Standing = append(w.Standing, p)
		}
	}
}

// lockWrites waits until this worker's rows are known, and takes the write lock. The
// caller must call `unlock`. By then the machines of earlier boots are stopping.
func (l *Ledger) lockWrites(ctx context.Context) (unlock func(), err error) {
	if err := l.cfg.Peers.Begun(ctx); err != nil {
		return nil, err
	}
	select {
	case l.writeLock <- struct{}{}:
	case <-ctx.Done():
		return nil, fmt.Errorf("wait for other writes of worker %s: %w", l.cfg.Worker, ctx.Err())
	}
	if err := l.markRestored(ctx); err != nil {
		l.unlockWrites()
		return nil, err
	}
	if err := l.endEarlierBoots(ctx); err != nil {
		l.unlockWrites()
		return nil, err
	}
	return l.unlockWrites, nil
}

func (l *Ledger) unlockWrites() {
	l.writes.Add(1)
	<-l.writeLock
}

// machineRows has all visible rows of one machine.
type machineRows struct {
	own       table.Machine
	ownExists bool // this worker has a row
	rows      []claim.Row
}

func (l *Ledger) readMachine(tx store.Tx, id fleet.MachineID) (machineRows, error) {
	var f machineRows
	keys := l.cfg.Index.MachineKeys(id)
	keys = append(keys, machineindex.Key{Worker: l.cfg.Worker, ID: id})
	for i, k := range keys {
		if k.Worker == l.cfg.Worker && i < len(keys)-1 {
			continue // already appended as the last key
		}
		row, ok, err := tx.Get(table.Machines, record.Of(string(k.Worker)), record.Of(string(id)))
		if err != nil {
			return f, err
		}
		if !ok {
			continue
		}
		m, err := table.MachineOf(row)
		if err != nil {
			return f, err
		}
		if k.Worker == l.cfg.Worker {
			f.own, f.ownExists = m, true
		}
		f.rows = append(f.rows, m.Claim(l.cfg.Region))
	}
	return f, nil
}

// claimed reports whether this worker claims the machine.
func (f machineRows) claimed() bool { return f.ownExists && f.own.State != claim.Ended }

// otherClaims returns the current claims of other workers, the highest epoch first.
func (f machineRows) otherClaims() (out []claim.Row) {
	for _, v := range claim.Resolve(f.rows) {
		if v.Current && v.Row.Location.Worker != f.own.Worker {
			out = append(out, v.Row)
		}
	}
	return out
}

// ownHidden reports whether the claim of another worker hides this worker's claim.
func (f machineRows) ownHidden() bool {
	return slices.ContainsFunc(claim.Resolve(f.rows), func(v claim.Verdict) bool {
		return v.Row.Location.Worker == f.own.Worker && v.Row.IsClaim() && !v.Current
	})
}

// scan calls fn with this worker's rows of ids.
func (l *Ledger) scan(snap store.Snapshot, ids []fleet.MachineID, fn func(store.Row) error) error {
	worker := record.Of(string(l.cfg.Worker))
	tell := func(row store.Row, _ record.Position, _ int64) error { return fn(row) }
	for _, id := range ids {
		if err := snap.Scan(table.Machines, store.Row{worker, record.Of(string(id))}, tell); err != nil {
			return err
		}
	}
	return nil
}

// scanClaims calls fn with the row of each machine that this worker claims. It returns the position
// at which it has read them.
func (l *Ledger) scanClaims(ctx context.Context, fn func(fleet.MachineID, store.Row)) (store.Position, error) {
	snap, err := l.cfg.Store.Snapshot(ctx)
	if err != nil {
		return store.Position{}, err
	}
	defer snap.Close()
	err = snap.Scan(table.Machines, store.Row{record.Of(string(l.cfg.Worker))}, func(row store.Row, _ record.Position, _ int64) error {
		c, err := table.ClaimOf(l.cfg.Region, row)
		if err == nil && c.IsClaim() {
			fn(c.ID, row)
		}
		return err
	})
	return snap.Position(), err
}
