package fault

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// DeployApp is the app of the fault BadDeploy. Its machines change only by faults.
const DeployApp fleet.App = "checkout"

// DeployRoute is the route of DeployApp. Browsers and curl send every name below localhost to their own host.
const DeployRoute = "checkout.localhost"

// The id of a machine of DeployApp is one of these, followed by the number of its worker.
const (
	workingPrefix = "working-"
	brokenPrefix  = "broken-"
)

// Broken reports whether a machine answers every request with status 500, although its checks pass.
func Broken(m devfleet.Machine) bool {
	return m.App == DeployApp && strings.HasPrefix(string(m.ID), brokenPrefix)
}

// DeployImage returns the image of a machine of DeployApp, which names its release.
func DeployImage(m devfleet.Machine) string {
	if Broken(m) {
		return "checkout:v2"
	}
	return "checkout:v1"
}

// badDeploy gives every worker one machine of DeployApp. Those of the target are broken.
func (f *Faults) badDeploy(ctx context.Context, in injection) error {
	w := f.cfg.World
	targets := f.workers(in.nodes)
	running := Deployed(w.Truth().Snapshot())
	for worker := range w.Plan().Places() {
		working, broken := deployIDs(worker)
		var err error
		switch {
		case hasID(running, broken): // since an earlier fault
		case slices.Contains(targets, worker):
			err = deploy(ctx, w, worker, working, broken)
		case !hasID(running, working):
			err = deploy(ctx, w, worker, broken, working)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// DeployWorking gives every worker a working machine of DeployApp, in place of a broken one.
func DeployWorking(ctx context.Context, w devfleet.World) error {
	running := Deployed(w.Truth().Snapshot())
	for worker := range w.Plan().Places() {
		working, broken := deployIDs(worker)
		if hasID(running, working) {
			continue
		}
		if err := deploy(ctx, w, worker, broken, working); err != nil {
			return err
		}
	}
	return nil
}

// rollBack restores DeployApp if it runs anywhere. It also replaces machines that MassDelete has
// withdrawn, because nothing else starts them again.
func (f *Faults) rollBack(ctx context.Context, say func(string)) error {
	running := Deployed(f.cfg.World.Truth().Snapshot())
	if len(running) == 0 && !f.cfg.KeepDeployed {
		return nil
	}
	if err := DeployWorking(ctx, f.cfg.World); err != nil {
		return err
	}
	if broken := slices.DeleteFunc(running, func(m devfleet.Machine) bool { return !Broken(m) }); len(broken) > 0 {
		say(fmt.Sprintf("rolled %s of app %s back to the working version", devfleet.Plural(len(broken), "machine"), DeployApp))
	}
	return nil
}

func deployIDs(worker int) (working, broken fleet.MachineID) {
	return fleet.MachineID(fmt.Sprint(workingPrefix, worker)), fleet.MachineID(fmt.Sprint(brokenPrefix, worker))
}

// deploy starts a machine of DeployApp, and stops the previous one if that runs.
func deploy(ctx context.Context, w devfleet.World, worker int, previous, next fleet.MachineID) error {
	return w.Offer(ctx, worker, devfleet.Change{ID: next, App: DeployApp}, devfleet.Change{ID: previous, Gone: true})
}

// Deployed returns the machines of DeployApp.
func Deployed(s devfleet.Snapshot) devfleet.Snapshot {
	return slices.DeleteFunc(slices.Clone(s), func(m devfleet.Machine) bool { return m.App != DeployApp })
}

func hasID(s devfleet.Snapshot, id fleet.MachineID) bool {
	return slices.ContainsFunc(s, func(m devfleet.Machine) bool { return m.ID == id })
}
