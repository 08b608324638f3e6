package template

import (
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
)

// burst batches the new host names of other regions: see newForeignHosts. It holds back no other change. The
// zero burst holds back nothing.
type burst struct {
	notBefore time.Time // no wait begins earlier, because an edge that starts hears of the regions one by one
	until     time.Time // new foreign routes wait until then
	waiting   bool      // the last update has left some out
}

// takeDue reports once that the waiting routes may be loaded.
func (b *burst) takeDue(now time.Time) bool {
	if !b.waiting || now.Before(b.until) {
		return false
	}
	b.waiting = false
	return true
}

// noteForeignRoutes begins a wait if a snapshot has given the proxy new foreign routes. Call it before
// setLoaded.
func (j *job) noteForeignRoutes(seen *snapshot, now time.Time) {
	b := &j.burst
	if j.home.loaded == nil || now.Before(b.notBefore) || now.Before(b.until) {
		return
	}
	if len(newForeignHosts(j.home.loaded.routes, seen.routes, j.cfg.Catalog.Home())) > 0 {
		b.until = now.Add(patience.ForeignRoutes)
	}
}

// holdBackBurst leaves the routes that must wait out of a new snapshot, and so the apps that come with them.
func (j *job) holdBackBurst(seen *snapshot, now time.Time) {
	j.burst.waiting = false
	if !now.Before(j.burst.until) {
		return
	}
	home := j.cfg.Catalog.Home()
	table := backend.Routes(j.cfg.Catalog)
	waiting := newForeignHosts(j.home.loaded.routes, table, home)
	j.burst.waiting = len(waiting) > 0
	seen.waitingApps = map[string]bool{}
	var routes []route.Route
	for _, r := range table.All() {
		if !waiting[r.Host] {
			routes = append(routes, r)
			continue
		}
		_, loaded := j.home.loaded.private[r.App]
		seen.waitingApps[r.App] = !loaded && len(j.home.machines[r.App]) == 0
	}
	seen.routes = route.NewTable(home, routes, nil)
}

// newForeignHosts returns the host names whose routes may wait, because no other route would get their requests
// meanwhile. Such a name is new, is not used by the home, and is neither a wildcard nor below one. A nil table
// has no routes.
func newForeignHosts(before, after *route.Table, home string) map[string]bool {
	if after == nil {
		return nil
	}
	served := map[string]bool{}
	if before != nil {
		for _, site := range before.Sites() {
			served[site.Host] = true
		}
	}
	for _, r := range after.All() {
		if r.Region == home || r.IsWildcard() {
			served[r.Host] = true
		}
	}
	hosts := map[string]bool{}
	for _, site := range after.Sites() {
		if !served[site.Host] && !served[route.WildcardOf(site.Host)] {
			hosts[site.Host] = true
		}
	}
	return hosts
}
