package machinequery

import (
	"context"
	"errors"
	"fmt"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/region/table"
)

// EvictedBoots returns the last evicted boot of those nodes among names that were evicted, and
// perhaps of others. fleet_evicted may have thousands of rows, so it reads
// the whole table only while that is small.
func EvictedBoots(ctx context.Context, db store.Store, names ...record.Node) (map[record.Node]uint64, error) {
	snap, err := db.Snapshot(ctx)
	if err != nil {
		return nil, fmt.Errorf("look for evicted nodes: %w", err)
	}
	defer snap.Close()
	out := map[record.Node]uint64{}
	add := func(row store.Row, _ record.Position, _ int64) error {
		out[record.Node(row[0].Data)] = uint64(max(row[1].Int, 0))
		return nil
	}
	// A lookup costs as much as many rows of a scan, and most regions have few evictions.
	many := errors.New("too many evictions to scan")
	err = snap.Scan(table.Evicted, nil, func(row store.Row, at record.Position, ms int64) error {
		if len(out) > 4*len(names) {
			return many
		}
		return add(row, at, ms)
	})
	if !errors.Is(err, many) {
		return out, err
	}
	for _, name := range names {
		if err := snap.Scan(table.Evicted, []record.Value{record.Of(string(name))}, add); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// AnyEvicted reports whether a node of the region was ever evicted.
func AnyEvicted(ctx context.Context, db store.Store) (bool, error) {
	snap, err := db.Snapshot(ctx)
	if err != nil {
		return false, fmt.Errorf("look for evicted nodes: %w", err)
	}
	defer snap.Close()
	return hasRows(snap, table.Evicted)
}

func hasRows(snap store.Snapshot, name string) (bool, error) {
	some := errors.New("there are some")
	err := snap.Scan(name, nil, func(store.Row, record.Position, int64) error { return some })
	if errors.Is(err, some) {
		return true, nil
	}
	return false, err
}

// Withheld returns the records that this node has received but does not show.
func Withheld(ctx context.Context, db store.Store) ([]store.Withheld, error) {
	snap, err := db.Snapshot(ctx)
	if err != nil {
		return nil, fmt.Errorf("look for withheld records: %w", err)
	}
	defer snap.Close()
	list, err := snap.Withheld()
	if err != nil {
		return nil, fmt.Errorf("look for withheld records: %w", err)
	}
	return list, nil
}
