package template

import (
	"fmt"
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/router/catalog"
)

// noteNewMachines finds the machines that the alarm of a failed check names: those that had changed when it
// first failed. The files are frozen from then on, so later changes pile up, and prove nothing.
func (j *job) noteNewMachines(seen *snapshot, checkFails bool) {
	var changed map[machineKey]bool
	if checkFails {
		changed = changedMachines(j.accepted.views, seen.views)
	}
	maps.DeleteFunc(j.newMachines, func(key machineKey, _ bool) bool { return !changed[key] })
	if len(j.newMachines) == 0 {
		j.newMachines = changed
	}
	for _, t := range j.targets {
		t.newMachines = nameMachines(j.newMachines)
	}
}

// changedMachines returns the machines that are new, or have other addresses or ports.
func changedMachines(before, now map[string]catalog.View) map[machineKey]bool {
	changed := map[machineKey]bool{}
	for app, view := range now {
		old := map[machineKey]*catalog.Endpoint{}
		for _, e := range before[app].Candidates {
			old[keyOf(&e)] = &e
		}
		for _, e := range view.Candidates {
			if o := old[keyOf(&e)]; o == nil || !slices.Equal(o.Addresses, e.Addresses) || !slices.Equal(o.Services, e.Services) {
				changed[keyOf(&e)] = true
			}
		}
	}
	return changed
}

// nameMachines names one machine, and counts the others. It returns "" for none.
func nameMachines(machines map[machineKey]bool) string {
	var names []string
	for m := range machines {
		names = append(names, fmt.Sprintf("machine %s/%s/%v of app %s", m.region, m.worker, Text(m.id), m.app))
	}
	switch len(names) {
	case 0:
		return ""
	case 1:
		return names[0]
	}
	return fmt.Sprintf("%s and %d more", slices.Min(names), len(names)-1)
}
