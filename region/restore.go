package region

import (
	"context"
	"time"

	"github.com/firebreak-dev/firebreak/region/table"
)

// ownRowsRestored implements ledger.Config.Restored. Peers may have the rows of an empty disk from a
// checkpoint too, and may send them before the node has learned of that restore.
func (n *Node) ownRowsRestored(ctx context.Context) (_ table.RestoreState, restored bool, _ error) {
	if err := n.hub.CatchUp(ctx); err != nil {
		return table.RestoreState{}, false, err
	}
	own, _ := n.hub.OwnRestore()
	return own.RestoreState, own.Awaited || n.recovery.StartedEmpty(), nil
}

// markRestored must precede the node's first probe, which tells other nodes that the rows have their marks.
func (n *Node) markRestored(ctx context.Context) error {
	if err := n.db.Begun(ctx); err != nil {
		return err
	}
	return n.ledger.MarkRestored(ctx)
}

// keepRestoreState keeps the table.RestoreState in the worker's row current, until ctx ends.
func (n *Node) keepRestoreState(ctx context.Context) error {
	if n.db.Begun(ctx) != nil {
		return nil
	}
	for {
		own, restored := n.hub.OwnRestore()
		var retry <-chan time.Time
		if n.writeRestoreState(ctx, own.Due) != nil { // other alarms report a store that fails
			retry = time.After(time.Second)
		}
		select {
		case <-restored:
		case <-retry:
		case <-ctx.Done():
			return nil
		}
	}
}

// writeRestoreState acknowledges a restore unless seenAt is 0.
func (n *Node) writeRestoreState(ctx context.Context, seenAt int64) error {
	if seenAt == 0 {
		return nil
	}
	_, err := n.ledger.SetWorker(ctx, func(w *table.Worker) {
		state := w.RestoreState()
		state.SeenAt = max(state.SeenAt, seenAt)
		w.SetRestoreState(state)
	})
	return err
}
