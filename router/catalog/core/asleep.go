package core

import "github.com/firebreak-dev/firebreak/internal/fleet/endpoint"

// canWakeAtHome reports whether a sleeping machine is in the home, on a worker that is up or only restarts.
func canWakeAtHome(e *Endpoint) bool { return endpoint.AtHome(e) && (!e.Suspect || e.Restarting) }

// fellAsleepAtHome reports whether the home has a sleeping machine that it did not have before. A spare
// that has slept all along does not explain why the home's other machines are gone. The machine need
// not have been a candidate just before, because a daemon may first publish it as stopping.
func fellAsleepAtHome(before, now []Endpoint) bool {
	type name struct{ worker, machine string }
	slept := make(map[name]bool, len(before))
	for i := range before {
		if e := &before[i]; canWakeAtHome(e) {
			slept[name{e.Worker, e.Machine}] = true
		}
	}
	for i := range now {
		if e := &now[i]; canWakeAtHome(e) && !slept[name{e.Worker, e.Machine}] {
			return true
		}
	}
	return false
}
