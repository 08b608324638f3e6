package template

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
	"github.com/firebreak-dev/firebreak/router/edge/progress"
	"github.com/firebreak-dev/firebreak/router/internal/scope"
)

// AliveWithin is the catalog.Config.AliveWithin that suits Alive: it leaves 3 s for the check
// and the reload.
const AliveWithin = patience.Batch + 3*time.Second

// ReachesProxy reports whether some template has a check or a reload. Without one, Alive learns
// nothing of the proxy.
func ReachesProxy(templates []Spec) bool {
	return slices.ContainsFunc(templates, func(t Spec) bool { return t.Check != "" || t.Reload != "" })
}

// Alive suits catalog.Config.Alive. It returns once every template has dealt with the changes
// that the catalog shows now. It fails while the last rendering, check or reload of a template
// has failed. An update that has succeeded without some rows is no failure: see Refused.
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

// Refused returns the regions of an app of which the last update has left out a machine or a route, in order to pass.
func (r *Renderer) Refused(app string) (topics []scope.Topic) {
	regions := map[string]bool{}
	for _, j := range r.jobs {
		seen := j.accepted.Load()
		if seen == nil || len(seen.rejected) == 0 {
			continue
		}
		maps.Copy(regions, seen.keptBack(app))
		if seen.routes == nil {
			continue
		}
		for _, rt := range seen.routes.All() {
			if rt.App == app && !rt.Vacant() && seen.rejectsRoute(rt) {
				regions[rt.Region] = true
			}
		}
	}
	for _, region := range slices.Sorted(maps.Keys(regions)) {
		topics = append(topics, scope.Topic{Region: region, App: app})
	}
	return topics
}

// markDone tells Alive that the changes up to the job's cursor are dealt with.
func (j *job) markDone() {
	j.done.Set(j.cursor, j.failure())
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
