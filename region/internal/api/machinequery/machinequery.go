// Package machinequery answers queries about machines. It reads rows from one snapshot of the
// store and adds derived fields (current, contested, routable) and state that only this
// node knows (suspect, unconfirmed, displaced, rebooted).
package machinequery

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
	"github.com/firebreak-dev/firebreak/region/internal/machines/machineindex"
	"github.com/firebreak-dev/firebreak/region/machine"
)

// Index finds the rows of a machine and has the state that is in no row.
type Index interface {
	// MachineKeys returns the keys of all rows of one machine, in a new slice.
	MachineKeys(id fleet.MachineID) []machineindex.Key
	// HasSeveralRows reports whether MachineKeys would return more than one key.
	HasSeveralRows(id fleet.MachineID) bool
	// NodeState returns the state of a worker's node.
	NodeState(w fleet.Worker) evidence.Node
	// Drains returns the drains that a worker's node has not been able to write.
	Drains(w fleet.Worker) machineindex.Drains
	// Unconfirmed reports whether a row waits for a confirmation of the worker's
	// daemon.
	Unconfirmed(k machineindex.Key) bool
	// RestoredWorkers returns the workers of some rows that have not returned since the region's last restore.
	RestoredWorkers(keys []machineindex.Key) map[fleet.Worker]bool
	// DisplacedBy returns the machine that has the address and port of a row now, or "".
	DisplacedBy(k machineindex.Key) fleet.MachineID
	// Origin returns the key of the replica's copy that readers get as k, and the facts that apply to it.
	Origin(k machineindex.Key) (_ machineindex.Key, _ machine.Facts, ok bool)
}

// Reader reads machines and rows. Safe for concurrent use.
type Reader struct {
	Region fleet.Region
	Worker fleet.Worker // of this node
	Boot   string       // of this node's host; empty means that no machine ends with it
	Store  store.Store
	Index  Index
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

// get reads the row with the given key; nil if there is none.
func get(snap store.Snapshot, name string, key ...record.Value) (store.Row, error) {
	var out store.Row
	err := snap.Scan(name, key, func(r store.Row, _ record.Position, _ int64) error {
		out = slices.Clone(r)
		return nil
	})
	return out, err
}
