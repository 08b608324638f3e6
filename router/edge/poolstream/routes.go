package poolstream

import (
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
}

// updateRoutes adds the changes of the routes to the next update, and adds and removes their pools.
func (m *mirror) updateRoutes() {
	r := m.routes
	list, _ := m.catalog.Lookup(catalog.AllApps)
	if !list.Whole {
		return
	}
	complete := r.complete || list.WasCovered || m.catalog.Settled()
	table := backend.Routes(m.catalog)
	changed := table != r.table
	if changed {
		r.table = table
		m.updatePools(table)
	}
	if changed || complete != r.complete {
		r.send(m.next, complete)
	}
}

// updatePools gives the client the pools that the routes of a table need, and removes the others.
func (m *mirror) updatePools(table *route.Table) {
	needed := map[string]bool{}
	for _, site := range table.Sites() {
		for _, rt := range site.Routes {
			if rt.Vacant() {
				continue
			}
			p := backend.PoolOf(rt)
			name := nameOf(p)
			needed[name] = true
			if m.pools[p.App][name] == nil {
				m.addPool(&pool{name: name, app: p.App, selector: p.Selector(), ofRoute: true})
			}
		}
	}
	for app, pools := range m.pools {
		for name, p := range pools {
			if p.ofRoute && !needed[name] {
				m.removePool(app, name)
			}
		}
	}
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
			to := targetOf(rt)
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

func targetOf(rt route.Route) target {
	if rt.Vacant() {
		return target{app: rt.App}
	}
	return target{app: rt.App, pool: backend.PoolOf(rt)}
}

func (t target) proto(from route.Pattern) *poolv1.Route {
	out := &poolv1.Route{Host: from.Host, Path: from.Path, App: t.app}
	if t.pool.App != "" {
		out.Pool = nameOf(t.pool)
	}
	return out
}
