package poolstream

import (
	"cmp"
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	poolv1 "github.com/firebreak-dev/firebreak/proto/firebreak/pool/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
)

// routes are the routes that one client has.
type routes struct {
	table    *route.Table // nil before the first update
	complete bool
	sent     map[route.Pattern]target
	apps     map[string]routedApp // those with a route that is not vacant
}

// routedApp has the pools of one app's routes. Routes with the same machines share a pool, so the
// pools can change while the table stays the same.
type routedApp struct {
	own    []backend.Pool                // results of backend.PoolOf, in the order of the sites
	shared map[backend.Pool]backend.Pool // the pool that the client gets for each
}

// updateRoutes adds the changes of the routes to the next update, and adds and removes their pools.
func (m *mirror) updateRoutes(views views) {
	r := m.routes
	list := views.of(catalog.AllApps)
	if !list.Whole {
		return
	}
	complete := r.complete || list.WasCovered || m.catalog.Settled()
	table := backend.Routes(m.catalog)
	changed := table != r.table
	if changed {
		m.setTable(table)
	}
	for app := range m.dirty {
		changed = m.updatePools(app, views.of(app)) || changed
	}
	if changed || complete != r.complete {
		r.send(m.next, complete)
	}
}

// setTable marks the apps whose routes differ in a new table.
func (m *mirror) setTable(table *route.Table) {
	r := m.routes
	apps := map[string]routedApp{}
	for _, site := range table.Sites() {
		for _, rt := range site.Routes {
			if !rt.Vacant() {
				apps[rt.App] = routedApp{own: append(apps[rt.App].own, backend.PoolOf(rt)), shared: r.apps[rt.App].shared}
			}
		}
	}
	for app, old := range r.apps {
		if _, stays := apps[app]; !stays {
			apps[app] = routedApp{shared: old.shared} // updatePools removes it
		}
	}
	for app, a := range apps {
		if !slices.Equal(a.own, r.apps[app].own) {
			m.dirty[app] = struct{}{}
		}
	}
	r.table = table
	r.apps = apps
}

// updatePools gives the client the pools that an app's routes need now. It reports whether a route has another.
func (m *mirror) updatePools(app string, view catalog.View) (changed bool) {
	a := m.routes.apps[app]
	shared := share(a.own, view)
	if maps.Equal(shared, a.shared) {
		return false
	}
	needed := map[string]bool{}
	for _, p := range shared {
		name := nameOf(p)
		needed[name] = true
		if m.pools[app][name] == nil {
			m.addPool(&pool{name: name, app: app, selector: p.Selector(), ofRoute: true})
		}
	}
	for name, p := range m.pools[app] {
		if p.ofRoute && !needed[name] {
			m.removePool(app, name)
		}
	}
	m.routes.apps[app] = routedApp{own: a.own, shared: shared}
	if len(shared) == 0 {
		delete(m.routes.apps, app)
	}
	return true
}

// share returns for each pool the one that stands for all with the same machines, awake and asleep.
func share(pools []backend.Pool, view catalog.View) map[backend.Pool]backend.Pool {
	type machines struct {
		awake  backend.Pool
		asleep string
	}
	var awake backend.SharedPools
	asleep := endpoint.NewHostIndex(view.Asleep)
	first := map[machines]backend.Pool{}
	shared := map[backend.Pool]backend.Pool{}
	for _, p := range pools {
		key := machines{awake.Of(p, view.Candidates), asleep.ServingKey(p.Host)}
		if key.awake.Host == "" && key.asleep == "" {
			first[key] = key.awake // it has all machines, and keeps its name while host names come and go
		}
		first[key] = cmp.Or(first[key], p)
		shared[p] = first[key]
	}
	return shared
}

// nameOf returns the name of a route's pool. No name that a client may add begins like it.
func nameOf(p backend.Pool) string { return "@" + p.Text() }

// send adds the routes that have changed to u. The client may have routes from an earlier stream. It keeps
// them until the table is complete, because they may be those of a region that the edge has not heard yet.
func (r *routes) send(u *update, complete bool) {
	change := routesChange{complete: complete, replace: complete && !r.complete}
	before := r.sent
	if change.replace {
		before = nil
	}
	r.sent = make(map[route.Pattern]target, len(before))
	for _, site := range r.table.Sites() {
		for _, rt := range site.Routes {
			pattern := route.Pattern{Host: site.Host, Path: rt.Path} // the route may be inherited from a wildcard
			to := r.targetOf(rt)
			r.sent[pattern] = to
			if to != before[pattern] {
				change.routes = append(change.routes, to.proto(pattern))
			}
		}
	}
	for pattern := range before {
		if _, stays := r.sent[pattern]; !stays {
			change.removed = append(change.removed, target{}.proto(pattern))
		}
	}
	if change.replace || len(change.routes)+len(change.removed) > 0 {
		u.changeRoutes(change)
	}
	r.complete = complete
}

// target is where a route leads.
type target struct {
	app  string
	pool backend.Pool // zero for a vacant route
}

func (r *routes) targetOf(rt route.Route) target {
	if rt.Vacant() {
		return target{app: rt.App}
	}
	return target{app: rt.App, pool: r.apps[rt.App].shared[backend.PoolOf(rt)]}
}

func (t target) proto(from route.Pattern) *poolv1.Route {
	out := &poolv1.Route{Host: from.Host, Path: from.Path, App: t.app}
	if t.pool.App != "" {
		out.Pool = nameOf(t.pool)
	}
	return out
}
