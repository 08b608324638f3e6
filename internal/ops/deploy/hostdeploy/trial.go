package hostdeploy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/ops/deploy/compose"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/edgewait"
)

const (
	firstShare = 5.0 // percent of the region's traffic, for all new machines together
	noLimit    = 100.0

	// settle is the time in which a bad start shows, and in which a change reaches DNS caches and Traefik.
	settle = 2 * time.Second
	// survive is how long a container without a port must run. Nothing else may show that it works.
	survive = 5 * time.Second
)

// shiftTraffic starts the new containers, and returns once the old ones can stop. It fails as soon as a new one
// exits, or is clearly worse.
func (r *replacement) shiftTraffic(ctx context.Context, next release) error {
	var j judge
	skipsTrial := r.NoTrial || r.Ready || r.Rollback
	if r.new[0].HasPort() && !skipsTrial {
		j = r.node.judge(r.new.Names())
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	watching, stopWatching := context.WithCancel(ctx)
	var watchers sync.WaitGroup
	watch := func(run func(context.Context) error) {
		watchers.Go(func() {
			if err := run(watching); err != nil && watching.Err() == nil {
				fail(err)
			}
		})
	}
	if j != nil {
		watch(j.Run)
	}
	err := r.start(ctx, next, j != nil)
	if err == nil {
		watch(r.watchNew)
		err = r.takeOver(ctx, j)
	}
	stopWatching()
	watchers.Wait()
	if cause := context.Cause(ctx); cause != nil {
		err = cause
	}
	if j != nil {
		return r.conclude(j.Verdict(), err)
	}
	return err
}

// conclude reports the verdict.
func (r *replacement) conclude(v edgewait.Verdict, err error) error {
	r.result.Verdicts[r.note.Service] = v
	switch {
	case v.Outcome == edgewait.Worse || errors.Is(err, edgewait.ErrWorse):
		return faulty{errors.New(v.String())}
	case err == nil:
		r.say("%v", v)
	}
	return err
}

// faulty is an error of the new containers themselves. Their open requests are not worth waiting for.
type faulty struct{ error }

func (r *replacement) start(ctx context.Context, next release, onTrial bool) error {
	if !onTrial {
		r.say("starting %v", r.new)
		return next.start(ctx)
	}
	uncounted, err := r.node.uncounted(ctx, r.old.Names())
	if err != nil {
		return err
	}
	for _, why := range uncounted {
		r.say("warning: the verdict will lack requests: %s", describe(why))
	}
	if err := r.share(ctx, firstShare); err != nil {
		return err
	}
	r.say("starting %v with at most %g%% of the region's traffic", r.new, firstShare)
	return next.start(ctx)
}

// share gives the new machines a share together.
func (r *replacement) share(ctx context.Context, percent float64) error {
	if percent < noLimit {
		percent /= float64(len(r.new))
	}
	return r.node.setShare(ctx, r.new, percent)
}

// takeOver moves the traffic to the new containers. j is nil without a trial.
func (r *replacement) takeOver(ctx context.Context, j judge) error {
	if err := r.awaitNew(ctx); err != nil {
		return err
	}
	if j != nil {
		if err := r.raiseShare(ctx, j); err != nil {
			return err
		}
	} else if err := backoff.Wait(ctx, settle); err != nil {
		return err
	}
	if err := r.checkNew(ctx); err != nil || len(r.old) == 0 {
		return err
	}
	r.draining = true
	if err := r.withdraw(ctx, r.old, r.Timeout, r.Pause); err != nil {
		return err
	}
	r.awaitConnections(ctx, r.old)
	if r.new[0].HasPort() {
		if _, err := r.wait(ctx, edgewait.Served, r.new.Names(), r.Timeout); err != nil {
			return err
		}
	}
	return r.checkNew(ctx)
}

// awaitNew waits until the new containers are served. Those without a port must be healthy, and keep running.
func (r *replacement) awaitNew(ctx context.Context) error {
	if !r.new[0].HasPort() {
		r.say("it publishes no port, so it only has to keep running")
		if _, err := r.awaitHealthcheck(ctx, r.note.Service); err != nil {
			return err
		}
		return backoff.Wait(ctx, survive-settle)
	}
	if _, err := r.wait(ctx, edgewait.Ready, r.new.Names(), r.Timeout); err != nil {
		return faulty{err}
	}
	edges, err := r.wait(ctx, edgewait.Served, r.new.Names(), r.Timeout)
	if len(edges) > 0 {
		r.say("served by %s", strings.Join(edges, ", "))
	}
	return err
}

// raiseShare judges the first share, half of the full share, and then all of it.
func (r *replacement) raiseShare(ctx context.Context, j judge) error {
	full, err := r.node.fullShare(ctx, r.new.Names())
	if err != nil {
		return err
	}
	if full == noLimit {
		r.say("the region has no other healthy machine of the app to compare with")
		return errors.Join(r.share(ctx, noLimit), backoff.Wait(ctx, settle))
	}
	for _, percent := range []float64{max(full/2, firstShare), noLimit} {
		if err := j.AwaitStep(ctx, false); err != nil {
			return err
		}
		counts := j.Verdict().New
		r.say("%d of %d requests have failed; raising the share to %.3g%%", counts.Errors, counts.Requests, min(percent, full))
		if err := r.share(ctx, percent); err != nil {
			return err
		}
	}
	return j.AwaitStep(ctx, true)
}

func (r *replacement) watchNew(ctx context.Context) error {
	for {
		if err := r.checkNew(ctx); err != nil {
			return err
		}
		if backoff.Wait(ctx, inspectEvery) != nil {
			return nil
		}
	}
}

// checkNew fails if a new container has exited, even if Docker has started it again.
func (r *replacement) checkNew(ctx context.Context) error {
	all, err := r.project.Containers(ctx, r.note.Service)
	if err != nil {
		return err
	}
	for _, c := range r.new {
		i := slices.IndexFunc(all, func(now compose.Container) bool { return now.ID == c.ID })
		if i < 0 {
			return faulty{fmt.Errorf("%s has been removed", c.Name)}
		}
		now := all[i]
		mayBeJob := len(r.old) == 0 && !c.HasPort()
		switch {
		case mayBeJob && now.State.Status == "exited" && now.State.ExitCode == 0:
		case now.State.Status != "running" || now.RestartCount > 0:
			return faulty{fmt.Errorf("%s has exited", c.Name)}
		case !c.HasPort() && now.State.Health.Status == "unhealthy":
			return faulty{fmt.Errorf("%s fails its HEALTHCHECK", c.Name)}
		}
	}
	return nil
}
