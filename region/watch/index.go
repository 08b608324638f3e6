package watch

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/region/internal/machines/machineindex"
	"github.com/firebreak-dev/firebreak/region/internal/machines/replicaset"
	"github.com/firebreak-dev/firebreak/region/machine"
	"github.com/firebreak-dev/firebreak/region/table"
)

// index has the state of the region that a Hub keeps in memory. Its methods answer
// readers. Safe for concurrent use.
type index struct {
	started time.Time // set by New, then constant

	countsChanged    Broadcast // fired when an app's number of claims changes
	handoversChanged Broadcast // fired when a hand-over begins, changes or ends

	mu             sync.Mutex // guards the fields below
	machineIndex   *machineindex.Index
	replicas       *replicaset.Set
	sharedFacts    machine.Facts // the last result of replicas.Facts
	workers        map[fleet.Worker]table.Worker
	suspects       map[fleet.Worker]evidence.Node       // workers whose nodes are not up
	drains         map[fleet.Worker]machineindex.Drains // see Hub.SetDrains
	unconfirmed    map[machineindex.Key]bool
	restore        restore
	endTimes       endTimes
	handoverSince  map[fleet.MachineID]time.Time // open hand-overs, with the time when this node first saw each
	handoversDirty bool                          // a hand-over has changed since handoversChanged was fired
	changedApps    map[fleet.App]bool            // apps that TakeChangedApps has not returned yet
	touchedApps    map[fleet.App]bool            // the same for TakeTouchedApps; nil means all
}

// MachineKeys returns the keys of all rows of one machine.
func (x *index) MachineKeys(id fleet.MachineID) []machineindex.Key {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.machineIndex.MachineKeys(id)
}

// HasSeveralRows reports whether a machine has more than one row.
func (x *index) HasSeveralRows(id fleet.MachineID) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.machineIndex.HasSeveralRows(id)
}

// MachineRows returns the rows of one machine.
func (x *index) MachineRows(id fleet.MachineID) []claim.Row {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.machineIndex.MachineRows(id)
}

// Keys returns the keys of all rows of an app, of a worker, or of an app on a worker.
// If both arguments are empty, it returns all keys.
func (x *index) Keys(app fleet.App, w fleet.Worker) []machineindex.Key {
	x.mu.Lock()
	defer x.mu.Unlock()
	switch {
	case app != "":
		keys := x.machineIndex.AppKeys(app)
		return slices.DeleteFunc(keys, func(k machineindex.Key) bool { return w != "" && k.Worker != w })
	case w == trait.SharedWorker && x.workers[w].Worker == "": // no host has that name
		return slices.DeleteFunc(x.machineIndex.AllKeys(), func(k machineindex.Key) bool { return k.Worker != w })
	case w != "":
		return x.machineIndex.WorkerKeys(w)
	}
	return x.machineIndex.AllKeys()
}

// TakeChangedApps returns up to `most` apps whose machines or health have changed since
// it last returned them. At first it returns every app.
func (x *index) TakeChangedApps(most int) (out []fleet.App) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for app := range x.changedApps {
		if len(out) == most {
			break
		}
		delete(x.changedApps, app)
		out = append(out, app)
	}
	return out
}

// ClaimsFor returns the keys of an app's claims, in no particular order.
func (x *index) ClaimsFor(app fleet.App) []machineindex.Key {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.machineIndex.ClaimsFor(app)
}

// Owners returns the workers that have rows of machines, and the replicas.
func (x *index) Owners() []fleet.Worker {
	x.mu.Lock()
	defer x.mu.Unlock()
	owners := append(x.machineIndex.Workers(), x.replicas.Replicas()...)
	slices.Sort(owners)
	return slices.Compact(owners)
}

// Ends returns all ended machines of a worker.
func (x *index) Ends(w fleet.Worker) []fleet.MachineID {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.machineIndex.Ends(w)
}

// RemovableEnds returns the ended machines of a worker whose rows may be deleted once
// every node has received them.
func (x *index) RemovableEnds(w fleet.Worker) []fleet.MachineID {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.machineIndex.RemovableEnds(w)
}

// Claims returns the number of claims.
func (x *index) Claims() int {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.machineIndex.Claims()
}

// ClaimsOf returns the number of machines that a worker claims.
func (x *index) ClaimsOf(w fleet.Worker) int {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.machineIndex.ClaimsOf(w)
}

// AwakeOf is ClaimsOf without the machines that sleep.
func (x *index) AwakeOf(w fleet.Worker) int {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.machineIndex.AwakeOf(w)
}

// States returns the number of machine rows in each state.
func (x *index) States() map[claim.State]int {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.machineIndex.States()
}

// Handover is a machine with several copies, or one that is about to move to another
// region.
type Handover struct {
	Verdicts []claim.Verdict // on all its rows, the highest epoch first; shared, do not modify
	Since    time.Time       // when this node first saw the hand-over
}

// Contested reports whether several started copies are current.
func (o Handover) Contested() bool {
	copies := 0
	for _, v := range o.Verdicts {
		if v.Contested {
			copies++
		}
	}
	return copies > 1
}

// Contested returns the number of machines that run on several workers.
func (x *index) Contested() (n int) {
	for _, o := range x.Unexpired() {
		if o.Contested() {
			n++
		}
	}
	return n
}

// Unexpired returns the open hand-overs without the copies on expired hosts, which raise no alarm.
func (x *index) Unexpired() map[fleet.MachineID]Handover {
	open, _ := x.Handovers()
	for id, o := range open {
		o.Verdicts = slices.DeleteFunc(slices.Clone(o.Verdicts), func(v claim.Verdict) bool {
			return x.NodeState(v.Row.Location.Worker) == evidence.NodeExpired
		})
		open[id] = o
	}
	return open
}

// Handovers returns the open hand-overs, and a channel that is closed when one of them
// changes.
func (x *index) Handovers() (map[fleet.MachineID]Handover, <-chan struct{}) {
	changed := x.handoversChanged.Wait()
	x.mu.Lock()
	defer x.mu.Unlock()
	out := map[fleet.MachineID]Handover{}
	for id, verdicts := range x.machineIndex.OpenHandovers() {
		out[id] = Handover{verdicts, x.handoverSince[id]}
	}
	return out, changed
}

// Counts returns the number of current claims of each app that has any, and a channel
// that is closed when a number changes.
func (x *index) Counts() (map[fleet.App]int, <-chan struct{}) {
	changed := x.countsChanged.Wait()
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.machineIndex.Counts(), changed
}

// Workers returns the rows of fleet_workers, sorted by name, with the drains that are not written yet.
func (x *index) Workers() []table.Worker {
	x.mu.Lock()
	defer x.mu.Unlock()
	out := make([]table.Worker, 0, len(x.workers))
	for _, name := range slices.Sorted(maps.Keys(x.workers)) {
		w := x.workers[name]
		w.State = cmp.Or(x.drains[name].Worker, w.State)
		out = append(out, w)
	}
	return out
}

// Suspect reports whether a worker's node is not up.
func (x *index) Suspect(w fleet.Worker) bool { return x.NodeState(w) != evidence.NodeUp }

// NodeState returns the state of a worker's node.
func (x *index) NodeState(w fleet.Worker) evidence.Node {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.suspects[w]
}

// Unconfirmed reports whether a row waits for a confirmation of the worker's daemon.
func (x *index) Unconfirmed(k machineindex.Key) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.unconfirmed[k]
}

// A node does not know which machines ended before it started. For this time after its
// start it therefore reports for every app that a machine ended at the start.
const unknownEndsFor = time.Minute

// NewestEnd returns how long ago a machine of these apps (of any app if none is given)
// was last seen to end. It is negative if no end is known.
func (x *index) NewestEnd(apps ...fleet.App) time.Duration {
	now := time.Now()
	var at time.Time
	if now.Sub(x.started) < unknownEndsFor {
		at = x.started
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if len(apps) == 0 && x.endTimes.newest.After(at) {
		at = x.endTimes.newest
	}
	for _, app := range apps {
		if seen, ok := x.endTimes.of(app); ok && seen.After(at) {
			at = seen
		}
	}
	if at.IsZero() {
		return -1
	}
	return now.Sub(at)
}
