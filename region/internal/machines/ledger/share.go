package ledger

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/region/table"
)

// SetShare sets the share of machines of this worker, all or none, and returns their sorted ids. percent must
// pass trait.CheckShare. Names and errors are as for SetDrained.
func (l *Ledger) SetShare(ctx context.Context, names []fleet.MachineID, percent float64) (Written, []fleet.MachineID, error) {
	return l.editRows(ctx, names, func(name fleet.MachineID, read rowReader) (table.Machine, error) {
		m, err := l.findNamed(name, read, holdsShare)
		if err != nil {
			return m, err
		}
		return share(m, percent, cmp.Or(keptShareOf(m).ShareFor, trait.Of(m.Metadata).Instance))
	})
}

// notStarted is the app in the row of a machine that was never published. Readers expect a valid name, and an
// ended row makes no app exist.
const notStarted fleet.App = "not-started"

// SetShareBeforeStart is SetShare for machines that need not be published yet. The share of such a machine waits
// in an ended row, like that of a machine that restarts. NAME@INSTANCE gives it only to that instance.
func (l *Ledger) SetShareBeforeStart(ctx context.Context, names []fleet.MachineID, percent float64) (Written, []fleet.MachineID, error) {
	return l.editRows(ctx, names, func(given fleet.MachineID, read rowReader) (table.Machine, error) {
		name, instance, _ := strings.Cut(string(given), "@")
		m, err := l.findNamed(fleet.MachineID(name), read, func(m table.Machine) bool { return m.ID != "" })
		switch {
		case errors.As(err, new(*UnknownError)):
			m = table.Machine{Worker: l.cfg.Worker, ID: l.fullID(fleet.MachineID(name)), App: notStarted, Why: claim.Withdrawn, Epoch: 1}
			if err := cmp.Or(fleet.MachineID(name).Check(), m.ID.Check()); err != nil {
				return m, &LimitError{err.Error()}
			}
			if percent < trait.FullShare {
				m.State = claim.Ended
			}
		case err != nil:
			return m, err
		case m.State != claim.Ended:
			instance = cmp.Or(instance, trait.Of(m.Metadata).Instance)
		}
		return share(m, percent, instance)
	})
}

// share returns a row with a share for an instance, or for any if that is empty.
func share(m table.Machine, percent float64, instance string) (table.Machine, error) {
	return editKept(m, func(t *trait.Traits) {
		t.Share = nil
		t.ShareFor = ""
		if percent < trait.FullShare {
			t.Share = &percent
			t.ShareFor = cmp.Or(instance, trait.AnyInstance)
		}
	})
}

// keptShareOf returns the traits of a row if the node keeps a share in it, and its machine may be published again.
func keptShareOf(m table.Machine) trait.Traits {
	if m.Why == claim.Destroyed || !strings.Contains(m.Metadata, `"share_for"`) {
		return trait.Traits{}
	}
	return trait.Of(m.Metadata)
}

func holdsShare(m table.Machine) bool { return keptShareOf(m).ShareFor != "" }
