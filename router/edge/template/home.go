package template

import (
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
)

// home separates the changes of the proxy's home region from foreign ones, so that they need not
// wait for those. It stays empty if the catalog has no home.
type home struct {
	machines map[string][]catalog.Endpoint // each app's candidates in the home region, at the last look
	routes   []route.Route                 // those of the home region, at the last look
	pending  map[string]bool               // the apps with a change at home that the proxy lacks; AllApps for routes
	loaded   *snapshot                     // what the proxy's files show; nil before the first files

	nextReload time.Time // no reload for a change at home begins earlier

	shown *atomic.Pointer[snapshot] // loaded, for other goroutines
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
	return !endpoint.Equal(machines, before)
}

// noteRoutes reports whether the routes of the home region have changed since the last call.
func (h *home) noteRoutes(c *catalog.Client) bool {
	before := h.routes
	h.routes = slices.DeleteFunc(slices.Clone(backend.Routes(c).All()), func(r route.Route) bool { return r.Region != c.Home() })
	return !slices.Equal(before, h.routes)
}

// setLoaded records that the proxy has the files of a snapshot.
func (h *home) setLoaded(seen *snapshot) {
	h.loaded = seen
	clear(h.pending)
	h.shown.Store(seen)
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

// reloadAt returns the earliest time of the next reload. A reload for foreign changes does not use
// up the minimum interval of changes at home.
func (j *job) reloadAt() time.Time {
	if j.searchReloads {
		return time.Time{}
	}
	if len(j.home.pending) > 0 {
		return j.home.nextReload
	}
	return j.nextReload
}
