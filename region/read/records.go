package read

import (
	"context"
	"errors"
	"fmt"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/region/table"
)

// EvictedBoots returns the last evicted boot of those nodes among names that were
// evicted. It looks up single names because fleet_evicted has a row for every host that
// ever left the region.
func EvictedBoots(ctx context.Context, db store.Store, names ...record.Node) (map[record.Node]uint64, error) {
	snap, err := db.Snapshot(ctx)
	if err != nil {
		return nil, fmt.Errorf("look for evicted nodes: %w", err)
	}
	defer snap.Close()
	out := map[record.Node]uint64{}
	for _, name := range names {
		key := []record.Value{record.Of(string(name))}
		err := snap.Scan(table.Evicted, key, func(row store.Row, _ record.Position, _ int64) error {
			out[name] = uint64(max(row[1].Int, 0))
			return nil
		})
		if err != nil {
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
	some := errors.New("there are some")
	err = snap.Scan(table.Evicted, nil, func(store.Row, record.Position, int64) error { return some })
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
