package ledger

import (
	"context"
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/throttle"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/region/table"
)

// Forward records that a machine has started on a worker of another region, with an epoch. The copies
// of this region with lower epochs then get no traffic, whether or not their workers answer.
func (l *Ledger) Forward(ctx context.Context, id fleet.MachineID, to claim.Location, epoch uint64) (out Written, err error) {
	if to.Region == l.cfg.Region {
		return out, &HandoverError{id, fmt.Sprintf("worker %v is in this region, so its copy replaces the others by itself", to)}
	}
	return l.replaceOwnRow(ctx, id, func(f machineRows) (table.Machine, error) { return l.forwardRow(f, id, to, epoch) })
}

// replaceOwnRow writes the row that next makes of all rows of a machine.
func (l *Ledger) replaceOwnRow(ctx context.Context, id fleet.MachineID, next func(machineRows) (table.Machine, error)) (out Written, err error) {
	unlock, err := l.lockWritesIndexed(ctx)
	if err != nil {
		return out, err
	}
	defer unlock()
	commit, err := l.update(ctx, throttle.Never, func(tx store.Tx) error {
		f, err := l.readMachine(tx, id)
		if err != nil {
			return err
		}
		m, err := next(f)
		if err != nil {
			return err
		}
		return tx.Put(table.Machines, m.Row())
	})
	if err != nil {
		return out, err
	}
	out.add(commit, 1)
	return out, nil
}

// forwardRow returns this worker's row for Forward. If the worker has a copy itself, that row stays a
// claim and names the new worker, as after Move.
func (l *Ledger) forwardRow(f machineRows, id fleet.MachineID, to claim.Location, epoch uint64) (table.Machine, error) {
	old := slices.IndexFunc(f.rows, claim.Row.IsClaim)
	isNewer := func(r claim.Row) bool { return r.Epoch > epoch || r.IsClaim() && r.Epoch == epoch }
	switch {
	case old < 0:
		return f.own, &UnknownError{ID: id}
	case slices.ContainsFunc(f.rows, isNewer) || f.own.Why == claim.Destroyed:
		return f.own, &HandoverError{id, fmt.Sprintf("epoch %d is not above all that region %s has", epoch, l.cfg.Region)}
	case f.claimed():
		f.own.MovedTo = to.String()
		return f.own, nil
	}
	return table.Machine{
		Worker: l.cfg.Worker, ID: id, App: f.rows[old].App,
		State: claim.Ended, Why: claim.Moved, Epoch: epoch, MovedTo: to.String(),
	}, nil
}

// isNeededForward reports whether own is a forward that hides one of the rows.
func isNeededForward(own claim.Row, rows []claim.Row) bool {
	return own.IsForward() && slices.ContainsFunc(rows, func(r claim.Row) bool { return r.IsClaim() && own.Hides(r) })
}
