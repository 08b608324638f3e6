// Package patience has the times that decide where traffic goes, so that they can be read together.
// docs/reference/canary.md and docs/reference/addresses.md explain the rules that use them.
package patience

import "time"

// The source of a proxy's machines.
const (
	// Node is how long a proxy looks for another ready node of its home, before it follows a router
	// or probes the home's machines.
	Node = time.Second
	// Router is how long foreign regions keep their share of the traffic without a router. A router's
	// restart takes less.
	Router = 10 * time.Second
	// Unseen is how long a router may call a region live after it has died.
	Unseen = 20 * time.Second
	// LostWrite is how long a ready source may stay behind a reader. Then the writes that it lacks count as lost.
	LostWrite = 30 * time.Second
	// FirstAnswer is how long a proxy that starts waits for other regions, before it answers for its home.
	FirstAnswer = time.Second
	// Start is how long it waits for them before its answers may replace what it has from before.
	Start = 10 * time.Second
)

// Trials.
const (
	// Survival is how long a proxy must keep working after it has loaded a row.
	Survival = time.Second
	// Hang is how long a proxy's check may run before the proxy counts as dead.
	Hang = 10 * time.Second
	// Retry is the time after a death in which a proxy tries the withheld rows once more.
	Retry = 10 * time.Second
	// Return is how long a router counts on a checking proxy that has vanished, or whose check is broken.
	Return = 30 * time.Second
	// Hold is how long a row must wait at the border to count as held.
	Hold = 2 * time.Second
	// Alarm is how long a hold or a broken check must last to be an alarm. A proxy's first list of an app
	// waits no longer than that for its trial.
	Alarm = 15 * time.Second
)
