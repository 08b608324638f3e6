package hostdeploy

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/ops/deploy/compose"
)

// step is what a run does for one service.
type step func(ctx context.Context) error

// planDeploy refuses what it can before it pulls or builds, and the rest before it changes a container.
func (d *deployer) planDeploy(ctx context.Context) (steps []step, err error) {
	names := d.Services
	if len(names) == 0 {
		names = slices.Sorted(maps.Keys(d.project.Services))
	}
	services := d.project.InOrder(names)
	existing := map[string]compose.Containers{}
	for _, s := range services {
		if existing[s.Name], err = d.project.Containers(ctx, s.Name); err != nil {
			return nil, err
		}
		if err := d.checkService(s, existing[s.Name]); err != nil {
			return nil, err
		}
	}
	if err := d.project.CheckResources(ctx, services, existing); err != nil {
		return nil, err
	}
	for _, s := range services {
		next, err := d.choose(ctx, s, existing[s.Name])
		if err != nil {
			return nil, err
		}
		if next != nil {
			steps = append(steps, func(ctx context.Context) error { return d.awaitDependencies(ctx, s) }, next)
		}
	}
	return steps, nil
}

func (d *deployer) checkService(s compose.Service, existing compose.Containers) error {
	switch {
	case s.Provider != nil:
		return fmt.Errorf("%s has a provider, whose settings only Compose can pass on: use 'docker compose up -d'", s.Name)
	case !slices.Contains(d.Services, s.Name) || d.project.IsOneShot(s.Name):
		return nil
	case s.Copies(0) == 0:
		return fmt.Errorf("%s has 0 replicas: raise that, or stop it with 'docker compose up -d'", s.Name)
	}
	return d.obstacle(s, existing)
}

// obstacle returns an error if the service cannot be replaced side by side.
func (d *deployer) obstacle(s compose.Service, existing compose.Containers) error {
	if err := d.project.Obstacle(s); err != nil {
		return err
	}
	if running, _ := existing.Running(); len(running) > 0 && len(s.PreStart) > 0 {
		return fmt.Errorf("%s has pre_start hooks, which Compose skips while a container runs: "+
			"move them to a service on which it depends with service_completed_successfully", s.Name)
	}
	for _, c := range existing {
		if dir := c.DataDir(); dir != "" && !slices.Contains(d.ShareVolumes, s.Name) {
			return fmt.Errorf("%s writes to the volume at %s, and two copies of a database would damage it: "+
				"pass --share-volumes %[1]s if copies may share it, or replace it with 'docker compose up -d %[1]s'", s.Name, dir)
		}
	}
	return nil
}

// choose returns the step for a service, or nil if it stays as it is. It fetches the image that the step needs.
func (d *deployer) choose(ctx context.Context, s compose.Service, existing compose.Containers) (step, error) {
	running, _ := existing.Running()
	named := slices.Contains(d.Services, s.Name)
	isTarget := named || len(d.Services) == 0
	isOneShot := d.project.IsOneShot(s.Name)
	switch {
	case isOneShot && d.NoMigrate, !isOneShot && !isTarget && len(running) > 0, len(running) == 0 && s.Copies(0) == 0:
		return nil, nil
	case s.Copies(0) == 0:
		return nil, fmt.Errorf("%s has 0 replicas: stop it with 'docker compose up -d %[1]s'", s.Name)
	}
	if err := d.project.FetchImage(ctx, s, d.Check); err != nil {
		return nil, err
	}
	replace := func(ctx context.Context) error { return d.replaceFromProject(ctx, s) }
	obstacle := d.obstacle(s, existing)
	switch {
	case isOneShot:
		return func(ctx context.Context) error { return d.runOneShot(ctx, s) }, nil
	case named:
		return replace, nil
	case len(running) == 0 && (obstacle != nil || d.project.IsDependency(s.Name)):
		return func(ctx context.Context) error { return d.startDependency(ctx, s) }, nil
	case len(running) == 0:
		return replace, nil
	}
	switch changed, err := d.project.HasChanged(ctx, s, running); {
	case err != nil:
		return nil, err
	case !changed:
		d.say(s.Name, "has not changed")
		return nil, nil
	case obstacle != nil && d.project.IsDependency(s.Name):
		d.say(s.Name, "has changed, but stays as it is: %v", obstacle)
		return nil, nil
	case obstacle != nil:
		return nil, fmt.Errorf("%w; to leave it as it is, name the other services", obstacle)
	}
	return replace, nil
}

// planRollback takes services back in the opposite order of their deploy.
func (d *deployer) planRollback(ctx context.Context) (steps []step, err error) {
	kept, err := d.project.KeptReleases(ctx)
	if err != nil {
		return nil, err
	}
	for _, name := range d.Services {
		if !slices.ContainsFunc(kept, func(k compose.Kept) bool { return k.Service == name }) {
			return nil, fmt.Errorf("no deploy on this worker has kept a release of %s: check that name, or deploy it by its tag", name)
		}
	}
	if len(kept) == 0 {
		return nil, fmt.Errorf("no deploy on this worker has kept a release of %s: deploy it by its tag", d.project.Name)
	}
	for _, k := range slices.Backward(kept) {
		ofLastDeploy := len(d.Services) == 0 && k.Run.Equal(kept[len(kept)-1].Run)
		if !ofLastDeploy && !slices.Contains(d.Services, k.Service) {
			continue
		}
		if err := d.project.CheckKept(ctx, k); err != nil {
			return nil, err
		}
		steps = append(steps, func(ctx context.Context) error { return d.replaceFromKept(ctx, k) })
	}
	return steps, nil
}

// withChanged adds to an error what the run has deployed before it.
func (d *deployer) withChanged(err error) error {
	if len(d.result.Changed) == 0 || d.Rollback {
		return err
	}
	return fmt.Errorf("%w\nThe new release of %s stays. To take it back: %s", err, strings.Join(d.result.Changed, ", "),
		fleet.Command(append([]string{"deploy", "--rollback"}, d.result.Changed...)...))
}
