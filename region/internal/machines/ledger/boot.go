package ledger

import (
	"context"
	"fmt"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/region/machine"
	"github.com/firebreak-dev/firebreak/region/table"
)

// A machine whose boot is over is written as stopping, until its daemon publishes it again or
// withdraws it.

// shutdownFor is how long this boot counts as over after EndThisBoot. A host that still runs then
// has not shut down.
const shutdownFor = 5 * time.Minute

// bootState is guarded by the write lock.
type bootState struct {
	earlier  BootEnd   // all machines of earlier boots that this process has stopped
	shutdown time.Time // of the last call of EndThisBoot
}

// BootEnd is the write that takes the traffic from the machines of a boot.
type BootEnd struct {
	Written  Written
	Machines int // not counting those that were stopping already, and so got no traffic
}

// Boot returns Config.Boot.
func (l *Ledger) Boot() string { return l.cfg.Boot }

// NoteReturnedRows records that peers have returned rows of this worker, which may be of an earlier boot.
func (l *Ledger) NoteReturnedRows() { l.rowsReturned.Store(true) }

// EndEarlierBoots stops the machines of earlier boots, as the first write does too. It returns all
// that have been stopped for that reason since the start.
func (l *Ledger) EndEarlierBoots(ctx context.Context) (BootEnd, error) {
	unlock, err := l.lockWrites(ctx)
	if err != nil {
		return BootEnd{}, err
	}
	defer unlock()
	return l.boot.earlier, nil
}

// EndThisBoot stops the machines of this boot, whatever their daemon publishes in the next minutes.
// Then it says goodbye, so that the region's other nodes are ready without this one.
func (l *Ledger) EndThisBoot(ctx context.Context) (out BootEnd, err error) {
	unlock, err := l.lockWrites(ctx)
	if err != nil {
		return out, err
	}
	defer unlock()
	l.boot.shutdown = time.Now()
	if err := l.applyBoot(ctx, &out); err != nil {
		return out, err
	}
	goodbye := table.Goodbye{Start: l.cfg.Store.Incarnation().Boot, At: l.cfg.Now().UnixMilli()}
	err = l.setWorker(ctx, func(w *table.Worker) { w.SetGoodbye(goodbye) }, &out.Written)
	return out, err
}

// endEarlierBoots is called with the write lock held.
func (l *Ledger) endEarlierBoots(ctx context.Context) error {
	if l.cfg.Boot == "" || !l.rowsReturned.Swap(false) {
		return nil
	}
	if err := l.applyBoot(ctx, &l.boot.earlier); err != nil {
		l.rowsReturned.Store(true)
		return fmt.Errorf("stop the machines of an earlier boot: %w", err)
	}
	return nil
}

// applyBoot rewrites the rows that withBoot changes, and adds them to out.
func (l *Ledger) applyBoot(ctx context.Context, out *BootEnd) error {
	claims, err := l.ownClaims(ctx)
	if err != nil {
		return err
	}
	var over []machine.Input
	var served int
	for _, m := range claims {
		if stopped := l.withBoot(m); stopped.State != m.State || stopped.Metadata != m.Metadata {
			over = append(over, machine.Input{Machine: stopped})
			if m.State != claim.Stopping || trait.Of(m.Metadata).Terminating {
				served++
			}
		}
	}
	if err := l.publishParts(ctx, nil, over, &out.Written); err != nil {
		return err
	}
	out.Machines += served
	return nil
}

// withBoot returns a machine as stopping if its boot is over. The caller holds the write lock.
func (l *Ledger) withBoot(m table.Machine) table.Machine {
	shutsDown := !l.boot.shutdown.IsZero() && time.Since(l.boot.shutdown) < shutdownFor
	return machine.Boot{ID: l.cfg.Boot, ShutsDown: shutsDown}.Apply(m)
}

// mustStay reports whether the row of an ended machine may not be deleted yet: it is of an earlier boot,
// and this node is not ready. Routers and edges believe that a row is gone only if a ready node says so,
// and after a power cut no node may be ready for long.
func (l *Ledger) mustStay(m table.Machine) bool {
	boot := l.bootOf(m)
	return boot != "" && boot != l.cfg.Boot && !l.cfg.Ready()
}

// bootOf returns the boot with which a machine ends, or "" if this node cannot compare it.
func (l *Ledger) bootOf(m table.Machine) string { return machine.Boot{ID: l.cfg.Boot}.Of(m) }
