package template

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
	"github.com/firebreak-dev/firebreak/router/edge/progress"
)

// AliveWithin is the catalog.Config.AliveWithin that suits Alive: it leaves 3 s for the check
// and the reload.
const AliveWithin = maxDelay + 3*time.Second

// ReachesProxy reports whether some template has a check or a reload. Without one, Alive learns
// nothing of the proxy.
func ReachesProxy(templates []Spec) bool {
	return slices.ContainsFunc(templates, func(t Spec) bool { return t.Check != "" || t.Reload != "" })
}

// Alive suits catalog.Config.Alive. It returns once every template has dealt with the changes
// that the catalog shows now. It fails while the last rendering, check or reload of a template
// has failed. An update that has succeeded without some rows is no failure: see Refuses.
//
// It waits for the first rendering, or a restart would let an untried change through. It never waits
// for an answer that a template lacks: the router may send that only after Alive has returned.
// It does not wait for a reload that Spec.MinInterval postpones, or that would delay other proxies.
func (r *Renderer) Alive(ctx context.Context) error {
	if r.catalog == nil {
		return nil
	}
	due := progress.Due(ctx, r.catalog)
	for _, j := range r.jobs {
		if reached, err := j.done.Wait(ctx, due); !reached {
			return fmt.Errorf("%s: %w", filepath.Base(j.files[0].To), err)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// Tested reports whether a check or a reload of the last update has passed with an app's machines and routes.
func (r *Renderer) Tested(app string) bool {
	return slices.ContainsFunc(r.jobs, func(j *job) bool {
		seen := j.tested.Load()
		if seen == nil {
			return false
		}
		_, used := seen.views[app]
		_, routeWaits := seen.waitingApps[app]
		return used && !routeWaits
	})
}

// Refuses reports whether the last update has passed only without an app, or without a machine or a route of it.
func (r *Renderer) Refuses(app string) bool {
	return slices.ContainsFunc(r.jobs, func(j *job) bool {
		seen := j.accepted.Load()
		if seen == nil || len(seen.rejected) == 0 {
			return false
		}
		isRefused := func(rt route.Route) bool { return rt.App == app && !rt.Vacant() && seen.rejectsRoute(rt) }
		refusesRoute := seen.routes != nil && slices.ContainsFunc(seen.routes.All(), isRefused)
		return refusesRoute || seen.keepsBack(app)
	})
}

// markDone tells Alive that the changes up to the job's cursor are dealt with.
func (j *job) markDone() {
	j.done.Set(j.cursor, j.failure())
	j.written.Set(j.cursor, nil)
}

// failure returns why the last update has failed, or nil. Waiting for an answer is no failure.
func (j *job) failure() error {
	for _, t := range j.targets {
		if t.err != nil && !waits(t.err) {
			return fmt.Errorf("%s: %w", filepath.Base(t.To), t.err) // the router gets only the start of the text
		}
	}
	return nil
}

// waitsForFirstAnswers reports whether each file still lacks what its last rendering lacked, and
// has never been rendered. Then there is nothing to try on the proxy.
func (j *job) waitsForFirstAnswers() bool {
	return !slices.ContainsFunc(j.targets, func(t *target) bool { return !t.waitsForFirstAnswers() })
}

func (t *target) waitsForFirstAnswers() bool {
	if t.inputs.complete {
		return false
	}
	if wait, ok := errors.AsType[*backend.WaitError](t.err); ok {
		return backend.Ready(t.cfg.Catalog, t.inputs.needsAllRegions(), wait.App) != nil
	}
	return waits(t.err)
}
