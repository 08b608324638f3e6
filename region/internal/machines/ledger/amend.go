package ledger

import (
	"context"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/region/machine"
	"github.com/firebreak-dev/firebreak/region/table"
)

// Verified returns the ids of this worker's machines that have the trait Verify.
func (l *Ledger) Verified(ctx context.Context) (ids []fleet.MachineID, err error) {
	_, err = l.scanClaims(ctx, func(id fleet.MachineID, row store.Row) {
		if metadata := table.MetadataOf(row); strings.Contains(metadata, `"verify"`) && trait.Of(metadata).Verify {
			ids = append(ids, id)
		}
	})
	return ids, err
}

// Amend changes machines in the place of their daemon. It calls change with each machine that this
// worker claims, while no other write can happen and the index is current. change reports whether it
// has changed the machine, and withdraws it by setting the state Ended.
func (l *Ledger) Amend(ctx context.Context, change func(*machine.Input) bool) (out Written, err error) {
	unlock, err := l.lockWrites(ctx)
	if err != nil {
		return out, err
	}
	defer unlock()
	claims, err := l.ownClaims(ctx)
	if err != nil {
		return out, err
	}
	var changed []machine.Input
	var ended []fleet.MachineID
	for id, m := range claims {
		switch in := (machine.Input{Machine: m}); {
		case !change(&in):
		case in.Machine.State == claim.Ended:
			ended = append(ended, id)
		default:
			changed = append(changed, in)
		}
	}
	if _, err := l.endMachines(ctx, nil, ended, claim.Withdrawn, &out); err != nil {
		return out, err
	}
	l.cfg.OnConfirmed(ended)
	err = l.publishParts(ctx, nil, changed, &out)
	return out, err
}
