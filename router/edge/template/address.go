package template

import (
	"errors"
	"os/exec"
	"slices"

	"github.com/firebreak-dev/firebreak/router/catalog"
)

// A proxy may also refuse a machine's address or port. That fails one update, so that a canary reports
// it and the router takes the machine back. If the machine is still there at the next update, the search
// for refused metadata covers it too, and leaves it out.

// noteNewAddresses follows an update that has failed. It records the machines whose addresses or ports
// have not passed the check, unless the check was not the cause.
func (j *job) noteNewAddresses(seen *snapshot, refusal error) {
	if _, refused := errors.AsType[*exec.ExitError](refusal); !refused {
		return
	}
	unproven := map[machineKey]bool{}
	for app, view := range seen.views { // in any order
		before := byKey(j.accepted.views[app].Candidates)
		for key, e := range byKey(view.Candidates) { // in any order
			if j.home.bypassed && e.Region == j.cfg.Catalog.Home() && !j.deferred[key] {
				continue // it has passed without the foreign changes
			}
			if j.unproven[key] || before[key] == nil || !sameSockets(e, before[key]) {
				unproven[key] = true
			}
		}
	}
	j.unproven = unproven
}

func byKey(machines []catalog.Endpoint) map[machineKey]*catalog.Endpoint {
	out := make(map[machineKey]*catalog.Endpoint, len(machines))
	for i := range machines {
		out[keyOf(&machines[i])] = &machines[i]
	}
	return out
}

func sameSockets(a, b *catalog.Endpoint) bool {
	return slices.Equal(a.Addresses, b.Addresses) && slices.Equal(a.Services, b.Services)
}
