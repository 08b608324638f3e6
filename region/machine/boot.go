package machine

import (
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/region/table"
)

// The results of a machine whose boot is over.
const (
	rebootedResult = "its host has rebooted, and its source has not listed it since"
	shutdownResult = "its host is shutting down"
)

// Boot is the current boot of a host. Its methods are only for the machines of that host.
type Boot struct {
	ID        string // empty means that no machine ends with it
	ShutsDown bool
}

// Of returns the boot with which a machine ends, or "" if b cannot be compared with it. A sleeping
// machine has no process, so it ends with none.
func (b Boot) Of(m table.Machine) string {
	if b.ID == "" || !strings.Contains(m.Metadata, `"boot"`) || Sleeps(m) {
		return ""
	}
	return trait.Of(m.Metadata).Boot
}

// Stamp returns a machine that was just published with this boot as its trait, if it ends with a boot.
// The publication confirms it, even if it repeats the traits of an earlier boot. Only a source names
// the boot in which it has seen its machine.
func (b Boot) Stamp(m table.Machine) (_ table.Machine, err error) {
	t := trait.Of(m.Metadata)
	namesItsBoot := t.Source != "" && t.Boot != ""
	isStamped := t.Boot == b.ID && !t.BootOver
	if b.ID == "" || !t.EndsWithBoot() || namesItsBoot || isStamped {
		return m, nil
	}
	t.Boot = b.ID
	if t.BootOver && m.State != claim.Stopping {
		t.BootOver = false
		t.Result = ""
	}
	if m.Metadata, err = trait.Set(m.Metadata, t); err != nil {
		return m, err
	}
	return m, checkSize(m)
}

// Apply returns a machine as stopping if its boot is over.
func (b Boot) Apply(m table.Machine) table.Machine {
	boot := b.Of(m)
	if boot == "" || m.State == claim.Ended {
		return m
	}
	rebooted := boot != b.ID
	if evidence.Judge(evidence.Evidence{BootOver: rebooted || b.ShutsDown}).Verdict() != evidence.Gone {
		return m
	}
	result := shutdownResult
	if rebooted {
		result = rebootedResult
	}
	m.State = claim.Stopping
	m.Metadata, _ = trait.Edit(m.Metadata, func(t *trait.Traits) { // cannot fail: Of has parsed the traits
		t.BootOver = true
		t.Terminating = false
		t.Asleep = false
		t.Result = result
		t.Output = ""
	})
	return m
}
