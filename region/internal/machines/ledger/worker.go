package ledger

import (
	"context"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/throttle"
	"github.com/firebreak-dev/firebreak/region/table"
)

// SetWorker applies `change` to this worker's row and writes it. If there is no row
// yet, `change` gets one with state active.
func (l *Ledger) SetWorker(ctx context.Context, change func(*table.Worker)) (out Written, err error) {
	unlock, err := l.lockWrites(ctx)
	if err != nil {
		return out, err
	}
	defer unlock()
	err = l.setWorker(ctx, change, &out)
	return out, err
}

// setWorker is SetWorker for a caller that holds the write lock. It adds the write to out.
func (l *Ledger) setWorker(ctx context.Context, change func(*table.Worker), out *Written) error {
	commit, err := l.update(ctx, throttle.Urgent, func(tx store.Tx) error {
		w := table.Worker{State: table.WorkerActive}
		row, ok, err := tx.Get(table.Workers, record.Of(string(l.cfg.Worker)))
		if ok && err == nil {
			w, err = table.WorkerOf(row)
		}
		if err != nil {
			return err
		}
		change(&w)
		w.Worker = l.cfg.Worker
		return tx.Put(table.Workers, w.Row())
	})
	if err == nil {
		out.add(commit, 1)
	}
	return err
}
