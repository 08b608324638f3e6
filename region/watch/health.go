package watch

import (
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/apphealth"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/region/table"
)

// AppHealth counts the current machines of an app, from memory. It visits each of them.
func (x *index) AppHealth(app fleet.App) (count apphealth.Count) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for k, condition := range x.machineIndex.Conditions(app, x.hostOf) {
		if x.drains[k.Worker].Machines[k.ID] {
			condition = apphealth.OutOfService
		}
		count.Add(condition)
	}
	return count
}

// HealthByApp returns the AppHealth of each app that has a current machine. It releases the lock
// after each app, so that changes do not wait for it.
func (x *index) HealthByApp() map[fleet.App]apphealth.Count {
	x.mu.Lock()
	apps := x.machineIndex.Apps()
	x.mu.Unlock()
	out := make(map[fleet.App]apphealth.Count, len(apps))
	for _, app := range apps {
		if count := x.AppHealth(app); count != (apphealth.Count{}) {
			out[app] = count
		}
	}
	return out
}

// hostOf returns the state of a worker's host. x.mu must be held.
func (x *index) hostOf(w fleet.Worker) apphealth.Host {
	node := x.suspects[w]
	if w == trait.SharedWorker && x.replicas.Shown() != "" {
		node = x.sharedFacts.Node
	}
	return apphealth.Host{Down: node == evidence.NodeDown, Retired: node >= evidence.NodeExpired || x.drains[w].IsDraining(x.workers[w].Draining())}
}

// isFailing reads a row of fleet_health, which is nil if it was deleted.
func isFailing(row store.Row) bool {
	health, err := table.HealthOf(row)
	return err == nil && health.Status == claim.Failing
}
