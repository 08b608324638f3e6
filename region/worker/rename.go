package worker

import (
	"fmt"

	"github.com/firebreak-dev/firebreak/region/worker/check"
)

// process is what stays the same when a machine is only renamed.
type process struct {
	app, boot, sockets string
	check              check.Check
	terminating        bool // the successor of a terminating machine is another program
}

func processOf(m *Machine) process {
	return process{m.App, m.Boot, fmt.Sprint(m.Addresses, m.Services), m.Check, m.State == Terminating}
}

// processes has the history of the processes that the daemon checks.
type processes map[process]*history

// checkedProcesses returns the processes of the confirmed machines of s. Those that s still lists count
// too: a renamed service file is listed under both names for a moment, and two files may swap their names.
func (h *host) checkedProcesses(s *sourceState) processes {
	all := processes{}
	for _, e := range h.entries {
		checked := e.probe != (probe{}) || e.given.AwaitedService != ""
		if e.source != s || !s.Verify || !e.described || !checked || e.doubt != nil || e.lost != nil {
			continue
		}
		if p := processOf(&e.given); all[p] == nil || !all[p].healthy {
			all[p] = new(e.history)
		}
	}
	return all
}

// inheritedBy returns the history of the process that m describes, unless e is that process already.
// It returns nil if there is none.
func (all processes) inheritedBy(e *entry, m *Machine) *history {
	if len(all) == 0 || e.described && processOf(&e.given) == processOf(m) {
		return nil
	}
	return all[processOf(m)]
}
