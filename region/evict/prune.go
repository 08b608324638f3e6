package evict

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/region/table"
)

// KeptRows is how many short-lived hosts keep their row in fleet_evicted. A host that returns after its
// row is gone still keeps its own rows.
const KeptRows = 5000

const pruneEvery = time.Hour // at most

// KeepPruning calls Prune regularly while allowed reports true, until ctx ends. It returns nil.
func KeepPruning(ctx context.Context, db store.Store, log *slog.Logger, allowed func() bool) error {
	for backoff.Wait(ctx, rand.N(pruneEvery)) == nil {
		if !allowed() {
			continue
		}
		if err := Prune(ctx, db, KeptRows); err != nil && ctx.Err() == nil {
			log.Warn("cannot remove old evictions", "err", err)
		}
	}
	return nil
}

// Prune deletes the oldest rows of short-lived hosts from fleet_evicted, as many as fit into a changeset,
// and leaves at least keep.
func Prune(ctx context.Context, db store.Store, keep int) error {
	_, err := db.Update(ctx, func(tx store.Tx) error {
		var rows []store.Row
		err := tx.Scan(table.Evicted, nil, func(row store.Row) error {
			if fleet.IsShortLived(row[0].Data) {
				rows = append(rows, slices.Clone(row))
			}
			return nil
		})
		if err != nil || len(rows) <= keep {
			return err
		}
		slices.SortStableFunc(rows, func(a, b store.Row) int { return cmp.Compare(a[1].Int, b[1].Int) }) // an eviction's boot is its time
		for _, row := range rows[:min(len(rows)-keep, record.MaxRecords)] {
			if err := tx.Delete(table.Evicted, row[0]); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("prune %s: %w", table.Evicted, err)
	}
	return nil
}
