package hostdeploy

import (
	"cmp"
	"context"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/ops/deploy/compose"
	"github.com/firebreak-dev/firebreak/internal/ops/deploy/connection"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/edgewait"
)

// killedCode is the exit code after SIGKILL.
const killedCode = 137

// wait asks no edge if the request says so.
func (d *deployer) wait(ctx context.Context, goal edgewait.Goal, names []string, timeout time.Duration) (edges []string, err error) {
	switch {
	case len(names) == 0, d.Ready && goal == edgewait.Gone:
		return nil, nil
	case d.Ready:
		goal = edgewait.Ready
	}
	return d.node.wait(ctx, goal, names, timeout)
}

// withdraw drains the containers that are machines, waits until the home's edges have left them, and pauses for other edges.
func (r *replacement) withdraw(ctx context.Context, cs compose.Containers, timeout, pause time.Duration) error {
	states, err := r.node.machines(ctx)
	if err != nil {
		return err
	}
	var published, healthy []string
	for _, c := range cs {
		if _, ok := states[c.Name]; !ok {
			continue
		}
		if err := r.node.setDrained(ctx, c.Name, true); err != nil {
			return err
		}
		published = append(published, c.Name)
		if states[c.Name].healthy { // the row of any other may vanish
			healthy = append(healthy, c.Name)
		}
	}
	if len(published) == 0 {
		return nil
	}
	r.say("drained %s", strings.Join(published, ", "))
	edges, err := r.wait(ctx, edgewait.Gone, healthy, timeout)
	if err != nil {
		return err
	}
	if len(edges) > 0 {
		r.say("gone from %s; pausing %v for other proxies", strings.Join(edges, ", "), pause)
	}
	return backoff.Wait(ctx, pause)
}

// awaitConnections waits until containers have answered their open requests, for DrainTimeout at most.
// Only root could look into their network from here, so this program does that in a container beside each.
func (r *replacement) awaitConnections(ctx context.Context, cs compose.Containers) {
	r.drainEnds = time.Now().Add(r.DrainTimeout)
	program, err := os.Executable()
	var waits sync.WaitGroup
	for _, c := range cs {
		if c.State.Status != "running" || r.DrainTimeout == 0 {
			continue
		}
		waits.Go(func() {
			err := cmp.Or(err, r.project.RunBeside(ctx, c, program, "hook", "connections", "--timeout", r.DrainTimeout.String(), c.Name))
			if err != nil && ctx.Err() == nil && !r.hasCrashed(ctx, c) {
				r.say("warning: cannot see the connections of %s, so it must finish its requests after its stop signal: %v", c.Name, err)
			}
		})
	}
	waits.Wait()
}

// hasCrashed reports whether a container's process has ended since it was inspected, and its connections with it.
func (r *replacement) hasCrashed(ctx context.Context, c compose.Container) bool {
	all, err := r.project.Containers(ctx, r.note.Service)
	return err == nil && !slices.ContainsFunc(all, func(now compose.Container) bool { return now.ID == c.ID && now.State.Pid == c.State.Pid })
}

// stop stops those of some containers that run, and reports the ones that had to be killed.
func (r *replacement) stop(ctx context.Context, cs compose.Containers) error {
	all, err := r.project.Containers(ctx, r.note.Service)
	all, _ = all.Among(cs.IDs())
	running, _ := all.Running()
	if len(running) == 0 {
		return err
	}
	r.say("stopping %v", running)
	var stops errgroup.Group
	for _, c := range running {
		stops.Go(func() error { return r.stopOne(ctx, c) })
	}
	if err := stops.Wait(); err != nil {
		return err
	}
	all, err = r.project.Containers(ctx, r.note.Service)
	for _, c := range all {
		if slices.Contains(running.IDs(), c.ID) && c.State.ExitCode == killedCode {
			r.result.Killed = append(r.result.Killed, c.Name)
			r.say("warning: %s was killed, because it did not exit within %v of its stop signal: "+
				"let the program handle that signal, or raise stop_grace_period", c.Name, c.Grace())
		}
	}
	return err
}

// stopOne gives a container its stop_grace_period. One that is visibly finishing requests also gets the rest of DrainTimeout.
func (r *replacement) stopOne(ctx context.Context, c compose.Container) error {
	if c.State.Status == "running" {
		limited, cancel := context.WithTimeout(ctx, r.Timeout)
		defer cancel()
		if err := r.project.RunHooks(limited, c, r.preStop); err != nil {
			r.say("warning: a pre_stop hook has failed in %s: %v", c.Name, err)
		}
	}
	rest := time.Until(r.drainEnds)
	if rest <= c.Grace() || c.Grace() < 0 {
		return r.project.Stop(ctx, c, c.Grace())
	}
	server := connection.ServerOf(r.proc, c.State.Pid)
	stopping, stopped := context.WithCancel(ctx)
	var killer sync.WaitGroup
	defer killer.Wait()
	defer stopped()
	killer.Go(func() {
		pause := c.Grace()
		for finishing := false; backoff.Wait(stopping, pause) == nil; pause = inspectEvery {
			wasFinishing := finishing // then it needs a moment to exit
			finishing = server.IsFinishing()
			if !finishing && !wasFinishing {
				_ = r.project.Kill(ctx, c) // it may have exited just now
				return
			}
		}
	})
	return r.project.Stop(ctx, c, rest)
}
