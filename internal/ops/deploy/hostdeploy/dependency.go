package hostdeploy

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/ops/deploy/compose"
)

// inspectEvery is the time between two looks at containers.
const inspectEvery = time.Second

// awaitNone looks at a service's containers until none matches, and returns them all.
func (d *deployer) awaitNone(ctx context.Context, service string, match func(compose.Container) bool) (compose.Containers, error) {
	for {
		all, err := d.project.Containers(ctx, service)
		if err == nil && !slices.ContainsFunc(all, match) {
			return all, nil
		}
		if backoff.Wait(ctx, inspectEvery) != nil {
			return nil, context.Cause(ctx)
		}
		if err != nil {
			return nil, err
		}
	}
}

func isRunning(c compose.Container) bool { return c.State.Running }

func (d *deployer) startDependency(ctx context.Context, s compose.Service) error {
	d.say(s.Name, "starting it, since it does not run")
	return d.project.Up(ctx, s.Name)
}

// runOneShot has no time limit, and never stops the container: half a migration is worse than a late deploy.
func (d *deployer) runOneShot(ctx context.Context, s compose.Service) error {
	d.say(s.Name, "running it to its end")
	if _, err := d.awaitNone(ctx, s.Name, isRunning); err != nil { // a killed run may have started it
		return err
	}
	if err := d.project.Up(ctx, s.Name); err != nil {
		return err
	}
	ended, err := d.awaitNone(ctx, s.Name, isRunning)
	if err != nil {
		return fmt.Errorf("%s goes on running: %w", s.Name, err)
	}
	for _, c := range ended {
		if c.State.ExitCode != 0 {
			d.showLog(ctx, s.Name, c)
			err = fmt.Errorf("%s has exited with %d, so nothing that depends on it is deployed", c.Name, c.State.ExitCode)
		}
	}
	if err != nil && !d.project.IsRequired(s.Name) {
		d.say(s.Name, "has failed, but no service requires it")
		return nil
	}
	return err
}

// awaitDependencies waits for the dependencies that must be healthy.
func (d *deployer) awaitDependencies(ctx context.Context, s compose.Service) error {
	for _, name := range slices.Sorted(maps.Keys(s.DependsOn)) {
		if s.DependsOn[name].Condition != compose.Healthy {
			continue
		}
		all, err := d.awaitHealthcheck(ctx, name)
		running, _ := all.Running()
		isUnhealthy := func(c compose.Container) bool { return c.State.Health.Status != "healthy" }
		if err == nil && (len(running) == 0 || slices.ContainsFunc(running, isUnhealthy)) {
			err = fmt.Errorf("%s passes no HEALTHCHECK: see 'docker compose ps --all'", name)
		}
		if err != nil && s.DependsOn[name].Required {
			return fmt.Errorf("%s depends on %s: %w", s.Name, name, err)
		}
	}
	return nil
}

// awaitHealthcheck waits until the HEALTHCHECK of each running container has a result.
func (d *deployer) awaitHealthcheck(ctx context.Context, service string) (compose.Containers, error) {
	late := fmt.Errorf("the HEALTHCHECK of %s has not passed within %v: fix it, or raise --timeout", service, d.Timeout)
	ctx, cancel := context.WithTimeoutCause(ctx, d.Timeout, late)
	defer cancel()
	return d.awaitNone(ctx, service, func(c compose.Container) bool { return c.State.Running && c.State.Health.Status == "starting" })
}

func (d *deployer) showLog(ctx context.Context, service string, c compose.Container) {
	d.say(service, "the log of %s ends with:", c.Name)
	d.project.ShowLog(ctx, c, d.progress)
}
