package lab

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// DeployApp is the app of the fault BadDeploy.
const DeployApp fleet.App = "bad-deploy"

const brokenPrefix = "broken-"

// Broken reports whether a machine answers every request with status 500, although its checks pass.
func (m Machine) Broken() bool {
	return m.App == DeployApp && strings.HasPrefix(string(m.ID), brokenPrefix)
}

// badDeploy gives every worker one machine of DeployApp. Those of the target are broken.
func (f *Faults) badDeploy(ctx context.Context, in injection) error {
	w := f.cfg.World
	targets := f.workers(in.nodes)
	truth := w.Truth().Snapshot()
	for worker, place := range w.Plan().Places() {
		if slices.ContainsFunc(truth.Of(place), Machine.Broken) { // since an earlier fault
			continue
		}
		id := fleet.MachineID(fmt.Sprint("working-", worker))
		if slices.Contains(targets, worker) {
			if err := f.withdraw(ctx, []written{{worker, []fleet.MachineID{id}}}); err != nil {
				return err
			}
			id = fleet.MachineID(fmt.Sprint(brokenPrefix, worker))
		}
		f.written = append(f.written, written{worker, []fleet.MachineID{id}})
		if err := w.Offer(ctx, worker, Change{ID: id, App: DeployApp}); err != nil {
			return err
		}
	}
	return nil
}
