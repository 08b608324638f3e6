package ledger

import (
	"context"
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/throttle"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/region/internal/machines/machineindex"
	"github.com/firebreak-dev/firebreak/region/machine"
	"github.com/firebreak-dev/firebreak/region/table"
)

// SetDrained drains machines of this worker or undrains them, all or none, and returns their sorted
// ids. A name is an id, or the NAME of the id NAME.WORKER.REGION. The error is an *UnknownError if a
// machine is neither claimed nor drained.
func (l *Ledger) SetDrained(ctx context.Context, names []fleet.MachineID, drained bool) (Written, []fleet.MachineID, error) {
	return l.editRows(ctx, names, func(name fleet.MachineID, read rowReader) (table.Machine, error) {
		m, err := l.findNamed(name, read, holdsDrain)
		if err != nil {
			return m, err
		}
		return drain(m, drained)
	})
}

// FindDrainable checks names as SetDrained does, but writes nothing. It returns whether the row of each
// machine is drained.
func (l *Ledger) FindDrainable(ctx context.Context, names []fleet.MachineID) (map[fleet.MachineID]bool, error) {
	snap, err := l.cfg.Store.Snapshot(ctx)
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	read := func(id fleet.MachineID) (m table.Machine, err error) {
		key := []record.Value{record.Of(string(l.cfg.Worker)), record.Of(string(id))}
		err = snap.Lookup(table.Machines, key, func(_ int, row store.Row) (err error) {
			m, err = table.MachineOf(row)
			return err
		})
		return m, err
	}
	out := map[fleet.MachineID]bool{}
	for _, name := range names {
		m, err := l.findNamed(name, read, holdsDrain)
		if err != nil {
			return nil, err
		}
		if _, err := drain(m, true); err != nil {
			return nil, err
		}
		out[m.ID] = holdsDrain(m)
	}
	return out, nil
}

// WriteDrains writes drains that were accepted while the node could not write. A machine that has ended
// since is drained too, as it may restart.
func (l *Ledger) WriteDrains(ctx context.Context, d machineindex.Drains) error {
	if d.Worker != "" {
		if _, err := l.SetWorker(ctx, func(w *table.Worker) { w.State = d.Worker }); err != nil {
			return err
		}
	}
	unlock, err := l.lockWrites(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	for ids := range slices.Chunk(slices.Sorted(maps.Keys(d.Machines)), drainsPerWrite) {
		_, err := l.update(ctx, throttle.Urgent, func(tx store.Tx) error {
			for _, id := range ids {
				m, err := l.ownRows(tx)(id)
				if err == nil && m.ID != "" {
					m.Metadata = d.Metadata(m)
					err = tx.Put(table.Machines, m.Row())
				}
				if err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// drainsPerWrite rows fit into one transaction, whatever their metadata.
const drainsPerWrite = 16

// drain returns a row with or without the trait.
func drain(m table.Machine, drained bool) (table.Machine, error) {
	return editKept(m, func(t *trait.Traits) { t.Drained = drained })
}

// holdsDrain reports whether a row is drained, and its machine may be published again.
func holdsDrain(m table.Machine) bool {
	return m.Why != claim.Destroyed && machine.IsDrained(m.Metadata)
}
