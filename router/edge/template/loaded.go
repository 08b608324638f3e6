package template

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
)

// Loaded suits catalog.Config.Loaded. It returns nil if all files show an app's machines and routes in the
// home as the catalog does now, and have been reloaded. Unlike Alive it never waits, and a postponed reload
// does not count.
func (r *Renderer) Loaded(app string) error {
	for _, j := range r.jobs {
		if err := j.lacks(app); err != nil {
			for _, t := range j.targets {
				if alarm := t.finding.Load(); alarm != nil {
					return errors.New(alarm.Text)
				}
			}
			return fmt.Errorf("%s: %w", filepath.Base(j.files[0].To), err)
		}
	}
	return nil
}

// lacks returns what the proxy's files lack of an app, or nil. Safe for concurrent use.
func (j *job) lacks(app string) error {
	seen := j.home.shown.Load()
	if seen == nil {
		return errors.New("the proxy has not loaded this file yet")
	}
	c := j.cfg.Catalog
	now, _ := c.Lookup(app)
	then, used := seen.views[app]
	pool, _ := backend.PrivateApp(app, now)
	differs := used && !endpoint.Equal(endpoint.HomeOf(then.Candidates), endpoint.HomeOf(now.Candidates)) ||
		seen.listed != nil && j.cfg.Apps.Has(app, now) && !slices.Contains(seen.listed, app) ||
		seen.private != nil && seen.private[app] != pool
	keptBack := seen.keptBack(app)
	if differs || keptBack[""] || keptBack[c.Home()] {
		return errors.New("the proxy has not loaded the app's latest machines")
	}
	if seen.routes == nil {
		return nil
	}
	loaded := seen.routes.All()
	for _, r := range backend.Routes(c).All() {
		if r.App != app || r.Region != c.Home() || r.Vacant() {
			continue
		}
		isLoaded := slices.ContainsFunc(loaded, func(l route.Route) bool {
			return l.Pattern == r.Pattern && !l.Vacant() && backend.PoolOf(l) == backend.PoolOf(r)
		})
		if !isLoaded || seen.rejectsRoute(r) {
			return fmt.Errorf("the proxy has not loaded the route %s%s", r.Host, r.Path)
		}
	}
	return nil
}
