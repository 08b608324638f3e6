// Package read answers queries about machines. It reads rows from one snapshot of the
// store and adds derived fields (current, contested, routable) and state that only this
// node knows (suspect, unconfirmed, displaced).
//
// This package is not a supported API: any release may change it.
package read

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/internal/machineindex"
	"github.com/firebreak-dev/firebreak/region/internal/replicaset"
	"github.com/firebreak-dev/firebreak/region/machine"
	"github.com/firebreak-dev/firebreak/region/table"
)

// Index finds the rows of a machine and has the state that is in no row.
type Index interface {
	// MachineKeys returns the keys of all rows of one machine.
	MachineKeys(id fleet.MachineID) []machineindex.Key
	// NodeState returns the state of a worker's node.
	NodeState(w fleet.Worker) machine.NodeState
	// Unconfirmed reports whether a row waits for a confirmation of the worker's
	// daemon.
	Unconfirmed(k machineindex.Key) bool
	// DisplacedBy returns the machine that has the address and port of a row now, or "".
	DisplacedBy(k machineindex.Key) fleet.MachineID
	// Origin returns the key of the replica's copy that readers get as k, and the facts that apply to it.
	Origin(k machineindex.Key) (_ machineindex.Key, _ machine.Facts, ok bool)
}

// Reader reads machines and rows. Safe for concurrent use.
type Reader struct {
	Region fleet.Region
	Store  store.Store
	Index  Index
}

// Machines returns a machine for each key, or nil if there is no such row. All are read
// from one new snapshot.
func (r *Reader) Machines(ctx context.Context, keys []machineindex.Key) ([]*regionv1.Machine, error) {
	origins := r.originsOf(keys) // first, so that the snapshot has their rows
	snap, err := r.Store.Snapshot(ctx)
	if err != nil {
		return nil, fmt.Errorf("read machines: %w", err)
	}
	defer snap.Close()
	v := snapshotReader{Reader: r, snap: snap, ids: map[fleet.MachineID]*machineRows{}, workers: map[fleet.Worker]bool{}}
	out := make([]*regionv1.Machine, len(keys))
	for i, k := range keys {
		if o, ok := origins[k]; ok {
			out[i], err = v.sharedProto(k, o)
		} else {
			out[i], err = v.machineProto(k)
		}
		if err != nil {
			return nil, fmt.Errorf("read machine %q of worker %q: %w", k.ID, k.Worker, err)
		}
	}
	return out, nil
}

// Rows returns the row of a table for each key, or nil if there is none, and the
// definition of the table. All are read from one new snapshot.
func (r *Reader) Rows(ctx context.Context, name string, keys []record.Key) ([]store.Row, schema.Table, error) {
	snap, t, err := r.open(ctx, name)
	if err != nil {
		return nil, t, fmt.Errorf("read rows: %w", err)
	}
	defer snap.Close()
	out := make([]store.Row, len(keys))
	for i, k := range keys {
		cols, err := k.Columns()
		if err != nil {
			return nil, t, fmt.Errorf("read rows: %w", err)
		}
		if len(cols) != len(t.Key) {
			continue // belongs to an earlier table of the same name
		}
		if out[i], err = get(snap, name, cols...); err != nil {
			return nil, t, fmt.Errorf("read rows of %s: %w", name, err)
		}
	}
	return out, t, nil
}

// open takes a snapshot and finds the definition of a table in it. The caller closes
// the snapshot.
func (r *Reader) open(ctx context.Context, name string) (store.Snapshot, schema.Table, error) {
	snap, err := r.Store.Snapshot(ctx)
	if err != nil {
		return nil, schema.Table{}, err
	}
	tables := snap.Tables()
	i := slices.IndexFunc(tables, func(t schema.Table) bool { return t.Name == name })
	if i < 0 {
		return nil, schema.Table{}, errors.Join(fmt.Errorf("there is no table %q", name), snap.Close())
	}
	return snap, tables[i], nil
}

// Keys returns the keys of all rows of a table.
func (r *Reader) Keys(ctx context.Context, name string) ([]record.Key, error) {
	snap, t, err := r.open(ctx, name)
	if err != nil {
		return nil, fmt.Errorf("read keys: %w", err)
	}
	defer snap.Close()
	var out []record.Key
	err = snap.Scan(name, nil, func(row store.Row, _ record.Position, _ int64) error {
		k, err := record.EncodeKey(row[:len(t.Key)]...)
		out = append(out, k)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("read keys of %s: %w", name, err)
	}
	return out, nil
}

// snapshotReader reads machines from one snapshot and caches what several of them
// share.
type snapshotReader struct {
	*Reader
	snap    store.Snapshot
	ids     map[fleet.MachineID]*machineRows
	workers map[fleet.Worker]bool // whether each worker is draining
}

// machineRows has all rows of one machine id, by worker.
type machineRows struct {
	machines map[fleet.Worker]table.Machine
	verdicts map[fleet.Worker]claim.Verdict
}

func (v *snapshotReader) machineProto(k machineindex.Key) (*regionv1.Machine, error) {
	all, err := v.readRows(k)
	if err != nil {
		return nil, err
	}
	m, ok := all.machines[k.Worker]
	if !ok {
		return nil, nil
	}
	f := machine.Facts{Node: v.Index.NodeState(k.Worker), Unconfirmed: v.Index.Unconfirmed(k), DisplacedBy: v.Index.DisplacedBy(k)}
	if f.Draining, err = v.draining(k.Worker); err != nil {
		return nil, err
	}
	if f.Health, err = v.health(k); err != nil {
		return nil, err
	}
	f.CopyOf = replicaset.NameOf(v.Region, m)
	return machine.ToProto(m, all.verdicts[k.Worker], f), nil
}

func (v *snapshotReader) health(k machineindex.Key) (table.HealthRow, error) {
	row, err := get(v.snap, table.Health, record.Of(string(k.Worker)), record.Of(string(k.ID)))
	if row == nil || err != nil {
		return table.HealthRow{}, err
	}
	return table.HealthOf(row)
}

// readRows reads all rows of k's machine id and judges them.
func (v *snapshotReader) readRows(k machineindex.Key) (*machineRows, error) {
	keys := v.Index.MachineKeys(k.ID)
	if !slices.Contains(keys, k) {
		keys = append(keys, k)
	}
	if got, ok := v.ids[k.ID]; ok && len(got.machines) >= len(keys) {
		return got, nil
	}
	out := &machineRows{machines: map[fleet.Worker]table.Machine{}, verdicts: map[fleet.Worker]claim.Verdict{}}
	var claims []claim.Row
	for _, key := range keys {
		row, err := get(v.snap, table.Machines, record.Of(string(key.Worker)), record.Of(string(key.ID)))
		if err != nil {
			return nil, err
		}
		if row == nil {
			continue
		}
		m, err := table.MachineOf(row)
		if err != nil {
			return nil, err
		}
		out.machines[key.Worker] = m
		claims = append(claims, m.Claim(v.Region))
	}
	for _, verdict := range claim.Resolve(claims) {
		out.verdicts[verdict.Row.Location.Worker] = verdict
	}
	v.ids[k.ID] = out
	return out, nil
}

func (v *snapshotReader) draining(w fleet.Worker) (bool, error) {
	if d, ok := v.workers[w]; ok {
		return d, nil
	}
	row, err := get(v.snap, table.Workers, record.Of(string(w)))
	if err != nil {
		return false, err
	}
	var d bool
	if row != nil {
		worker, err := table.WorkerOf(row)
		if err != nil {
			return false, err
		}
		d = worker.Draining()
	}
	v.workers[w] = d
	return d, nil
}

// get reads the row with the given key; nil if there is none.
func get(snap store.Snapshot, name string, key ...record.Value) (store.Row, error) {
	var out store.Row
	err := snap.Scan(name, key, func(r store.Row, _ record.Position, _ int64) error {
		out = slices.Clone(r)
		return nil
	})
	return out, err
}
