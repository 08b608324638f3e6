package template

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
)

// burst batches the new routes of other regions. It never holds back a route of the home, a change of a
// route that the proxy has, or a change of that route's machines. The zero burst holds back nothing.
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
	if len(newForeignRoutes(j.home.loaded.routes, seen.routes, j.cfg.Catalog.Home())) > 0 {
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
	waiting := newForeignRoutes(j.home.loaded.routes, table, home)
	vacancies := vacanciesOf(table)
	maps.DeleteFunc(waiting, func(p route.Pattern, app string) bool { return vacancies[vacancy{app, p.Host}] })
	j.burst.waiting = len(waiting) > 0

	routes := slices.DeleteFunc(slices.Clone(table.All()), func(r route.Route) bool { return waiting[r.Pattern] != "" })
	seen.routes = route.NewTable(home, routes, nil)
	seen.waitingApps = map[string]bool{}
	for _, app := range waiting {
		_, loaded := j.home.loaded.private[app]
		seen.waitingApps[app] = !loaded && len(j.home.machines[app]) == 0
	}
}

// newForeignRoutes returns the app of each foreign route whose pattern the earlier table lacks. A nil table
// has no routes.
func newForeignRoutes(before, after *route.Table, home string) map[route.Pattern]string {
	apps := map[route.Pattern]string{}
	if after == nil {
		return apps
	}
	for _, r := range after.All() {
		if r.Region != home {
			apps[r.Pattern] = r.App
		}
	}
	if before != nil {
		for _, r := range before.All() {
			delete(apps, r.Pattern)
		}
	}
	return apps
}

// vacancy is a host name or wildcard under which a new route may cover a vacant route of the same app. The
// app has then widened its label, and its old URLs would get 503 while the new route waited.
type vacancy struct{ app, host string }

func vacanciesOf(table *route.Table) map[vacancy]bool {
	vacancies := map[vacancy]bool{}
	for _, r := range table.All() {
		if r.Vacant() {
			_, domain, _ := strings.Cut(r.Host, ".")
			vacancies[vacancy{r.App, r.Host}] = true
			vacancies[vacancy{r.App, "*." + domain}] = true
		}
	}
	return vacancies
}
