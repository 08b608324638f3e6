package machineindex

import (
	"iter"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/apphealth"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/region/table"
)

// IsExcluded reports whether a row rules out traffic: see [apphealth.Machine].
func IsExcluded(m table.Machine) bool {
	if weight, _ := trait.Traffic(m.Metadata); weight == 0 {
		return true
	}
	isInvalid := func(address string) bool {
		_, err := fleet.CheckAddress(address)
		return err != nil
	}
	return m.State == claim.Started && (len(m.Addresses) == 0 || slices.ContainsFunc(m.Addresses, isInvalid))
}

// SetFailing records a row of fleet_health. It may come before the row of its machine.
func (x *Index) SetFailing(k Key, failing bool) {
	if !failing {
		delete(x.failing, k)
		return
	}
	// The strings of a row share the memory of the whole record.
	k.Worker = fleet.Worker(strings.Clone(string(k.Worker)))
	k.ID = fleet.MachineID(strings.Clone(string(k.ID)))
	x.failing[k] = true
}

// IsFailing returns what SetFailing has recorded.
func (x *Index) IsFailing(k Key) bool { return x.failing[k] }

// Conditions yields the current machines of an app, in no particular order.
func (x *Index) Conditions(app fleet.App, hostOf func(fleet.Worker) apphealth.Host) iter.Seq2[Key, apphealth.Condition] {
	return func(yield func(Key, apphealth.Condition) bool) {
		for e := range x.apps[app] {
			k := e.key()
			state := e.rest.Value().State
			if state == claim.Ended || x.isHidden(k) || x.isDisplaced(k) {
				continue
			}
			m := apphealth.Machine{State: state, Excluded: x.excluded[e], Failing: x.failing[k], Asleep: e.rest.Value().asleep, Host: hostOf(k.Worker)}
			if !yield(k, m.Condition()) {
				return
			}
		}
	}
}

// isHidden reports whether another row of the machine hides the claim k.
func (x *Index) isHidden(k Key) bool {
	return slices.ContainsFunc(x.handovers[k.ID], func(v claim.Verdict) bool {
		return v.Row.Location.Worker == k.Worker && !v.Current
	})
}
