package ledger

import (
	"context"
	"fmt"

	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/throttle"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/region/machine"
	"github.com/firebreak-dev/firebreak/region/table"
)

// If this worker's rows are from a checkpoint, the node's first write gives them the trait Restored. A
// publication replaces the metadata, and so removes the trait from exactly the machines that still run.
// A report that the machine's check passes removes it too.

// MarkRestored returns once the rows that came from a checkpoint have their trait. Every write of the ledger
// waits for that too.
func (l *Ledger) MarkRestored(ctx context.Context) error {
	if l.restoredMarked.Load() {
		return nil
	}
	unlock, err := l.lockWrites(ctx)
	if err == nil {
		unlock()
	}
	return err
}

// markRestored is called with the write lock held.
func (l *Ledger) markRestored(ctx context.Context) error {
	if l.cfg.Restored == nil || l.restoredMarked.Load() {
		return nil
	}
	worker, restored, err := l.cfg.Restored(ctx)
	if err == nil && worker.HasDaemon {
		err = l.rewriteClaims(ctx, l.withFirstBoot)
	}
	if err == nil && restored {
		err = l.rewriteClaims(ctx, func(m table.Machine) table.Machine { return l.withReseedBoot(machine.AsRestored(m)) })
	}
	if err != nil {
		return fmt.Errorf("mark the restored machines: %w", err)
	}
	l.restoredMarked.Store(true)
	return nil
}

// withFirstBoot gives this boot to a daemon's machine that was stored without one. The daemon may never
// publish it again.
func (l *Ledger) withFirstBoot(m table.Machine) table.Machine {
	if t := trait.Of(m.Metadata); t.Boot == "" && t.Source == "" {
		if stamped, err := (machine.Boot{ID: l.cfg.Boot}).Stamp(m); err == nil {
			return stamped
		}
	}
	return m
}

// waitsForPerson reports whether a machine is restored, and no source will list it again.
func waitsForPerson(m table.Machine) bool {
	return trait.IsRestored(m.Metadata) && trait.Of(m.Metadata).Source == ""
}

// withReseedBoot moves a restored machine to this boot, if the reseed began in it. The checkpoint may be from
// an earlier boot, but the version that proxies keep is not.
func (l *Ledger) withReseedBoot(m table.Machine) table.Machine {
	if l.bootOf(m) != "" && l.cfg.ReseedBoot == l.cfg.Boot && trait.IsRestored(m.Metadata) {
		m.Metadata, _ = trait.Edit(m.Metadata, func(t *trait.Traits) { t.Boot = l.cfg.Boot }) // bootOf has parsed the traits
	}
	return m
}

// ConfirmRestored removes the trait Restored from all machines, because they are said to run.
func (l *Ledger) ConfirmRestored(ctx context.Context) error {
	unlock, err := l.lockWrites(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	return l.rewriteClaims(ctx, func(m table.Machine) table.Machine {
		m.Metadata = machine.WithoutRestored(m.Metadata)
		return m
	})
}

// rewriteClaims changes the metadata of this worker's claims. That is no word of the daemon, so it
// confirms nothing. The caller holds the write lock.
func (l *Ledger) rewriteClaims(ctx context.Context, change func(table.Machine) table.Machine) error {
	claims, err := l.ownClaims(ctx)
	if err != nil {
		return err
	}
	var changed []machine.Input
	for _, m := range claims {
		if next := change(m); next.Metadata != m.Metadata {
			changed = append(changed, machine.Input{Machine: next})
		}
	}
	for _, part := range splitList(changed) {
		if _, err := l.update(ctx, throttle.Never, func(tx store.Tx) error { return putMachines(tx, part) }); err != nil {
			return err
		}
	}
	if len(changed) > 0 && l.cfg.OnRewritten != nil {
		l.cfg.OnRewritten()
	}
	return nil
}

func putMachines(tx store.Tx, list []machine.Input) error {
	for _, in := range list {
		if err := tx.Put(table.Machines, in.Machine.Row()); err != nil {
			return err
		}
	}
	return nil
}
