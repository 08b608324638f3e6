package template

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// home separates the changes of the proxy's home region from foreign ones, so that they need not
// wait for those. It stays empty if the catalog has no home.
type home struct {
	machines map[string][]catalog.Endpoint // each app's candidates in the home region, at the last look
	routes   []route.Route                 // those of the home region, at the last look
	pending  map[string]bool               // the apps with a change at home that the proxy lacks; AllApps for routes
	loaded   *snapshot                     // what the proxy's files show; nil before the first files

	nextReload time.Time // no reload for a change at home begins earlier
	bypassed   bool      // the last update failed, and then succeeded without the foreign changes

	shown *atomic.Pointer[snapshot] // a copy of loaded for other goroutines
}

func newHome() home {
	return home{machines: map[string][]catalog.Endpoint{}, pending: map[string]bool{}, shown: new(atomic.Pointer[snapshot])}
}

// noteChange reports whether an app's machines in the home region have changed since the last call.
func (h *home) noteChange(c *catalog.Client, app string) bool {
	view, _ := c.Lookup(app)
	before := h.machines[app]
	machines := endpoint.HomeOf(view.Candidates)
	if len(machines) == 0 {
		delete(h.machines, app)
		return len(before) > 0
	}
	h.machines[app] = machines // also if they are equal, so that the old view can be freed
	return !sameMachines(machines, before)
}

// setLoaded records that the proxy has the files of a snapshot.
func (h *home) setLoaded(seen *snapshot) {
	h.loaded = seen
	clear(h.pending)
	h.shown.Store(&snapshot{
		listed: seen.listed, views: seen.views, routes: seen.routes, private: seen.private, // these no longer change
		deferred: maps.Clone(seen.deferred), before: maps.Clone(seen.before), rejected: maps.Clone(seen.rejected),
	})
}

// takeChanges reports which changes since the last call concern a template. Without a home, no
// change is foreign.
func (j *job) takeChanges() (own, foreign bool) {
	c := j.cfg.Catalog
	if c == nil {
		return false, false
	}
	apps, all, next := c.ChangedApps(j.cursor)
	j.cursor = next
	if c.Home() == "" {
		return all || slices.ContainsFunc(apps, j.concerns), false
	}
	if all {
		apps = slices.AppendSeq(c.Apps(), maps.Keys(j.home.machines))
	}
	if (all || slices.Contains(apps, catalog.AllApps)) && j.home.noteRoutes(c) && j.usesRoutes() {
		j.home.pending[catalog.AllApps] = true
		own = true
	}
	for _, app := range apps {
		atHome := j.home.noteChange(c, app)
		switch {
		case !j.concerns(app):
		case atHome:
			j.home.pending[app] = true
			own = true
		default:
			foreign = true
		}
	}
	return own, foreign || all
}

// concerns reports whether a change of an app may change a file. A failed rendering may have
// stopped before an app that the files show.
func (j *job) concerns(app string) bool {
	if j.home.loaded != nil && j.home.loaded.views[app].Whole {
		return true
	}
	return slices.ContainsFunc(j.targets, func(t *target) bool { return t.inputs.concerns(app) })
}

// homeSnapshot returns the snapshot of the proxy's files, in which only the apps with a change at
// home are current.
func (j *job) homeSnapshot() *snapshot {
	seen := *j.home.loaded
	seen.views = maps.Clone(seen.views)
	seen.listed = slices.DeleteFunc(slices.Clone(seen.listed), func(app string) bool { return j.home.pending[app] })
	for app := range j.home.pending {
		delete(seen.views, app)
		if view, _ := j.cfg.Catalog.Lookup(app); seen.listed != nil && j.cfg.Apps.Has(app, view) {
			seen.listed = append(seen.listed, app)
		}
	}
	slices.Sort(seen.listed)
	j.updateHomeRoutes(&seen)
	return &seen
}

// updateHome follows a failed update. It installs only the changes at home, because a foreign
// change may have caused the failure. It reports whether it has succeeded.
func (j *job) updateHome(ctx context.Context, failed []*change, now time.Time) bool {
	if j.home.loaded == nil {
		return false
	}
	for _, t := range j.targets {
		last := t.inputs.last
		defer func() { t.inputs.last = last }() // a change of the apps that it used may end the failure
	}
	seen := j.homeSnapshot()
	changes, errs := j.render(ctx, seen)
	if errors.Join(errs...) != nil || len(needed(failed)) > 0 && slices.EqualFunc(changes, failed, sameText) {
		return false
	}
	if len(needed(changes)) == 0 && j.files.check(ctx) != nil { // the proxy fails by itself
		return false
	}
	_ = j.install(ctx, changes, errs, now) // errs has it
	if errors.Join(errs...) != nil {
		return false
	}
	if !j.postponed {
		j.home.setLoaded(seen)
		j.acceptParts(seen)
	}
	return true
}

func sameText(a, b *change) bool {
	return a == b || a != nil && b != nil && bytes.Equal(a.text, b.text)
}

// reloadAt returns the earliest time of the next reload. A reload for foreign changes does not use
// up the minimum interval of changes at home.
func (j *job) reloadAt() time.Time {
	if len(j.home.pending) > 0 {
		return j.home.nextReload
	}
	return j.nextReload
}
