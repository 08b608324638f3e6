package edge

import (
	"cmp"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/routeview"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
)

// How long a claim is refused before that is an alarm.
const (
	refusedFor       = 15 * time.Second // old and new machines overlap in a deploy
	refusedVacantFor = 3 * time.Second  // requests fail meanwhile
)

// refusalAges knows since when each claim is refused. Safe for concurrent use.
type refusalAges struct {
	mu    sync.Mutex
	table *route.Table
	since map[[4]string]time.Time // by claimKey
}

func claimKey(r route.Refusal) [4]string { return [4]string{r.Host, r.Path, r.App, r.Region} }

// lasting returns the refusals of a table that are old enough for an alarm.
func (a *refusalAges) lasting(table *route.Table, now time.Time) (out []route.Refusal) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if table != a.table {
		since := map[[4]string]time.Time{}
		for _, r := range table.Refusals() {
			since[claimKey(r)] = cmp.Or(a.since[claimKey(r)], now)
		}
		a.table = table
		a.since = since
	}
	for _, r := range table.Refusals() {
		if age := now.Sub(a.since[claimKey(r)]); age >= refusedFor || age >= refusedVacantFor && r.Holder.Vacant() {
			out = append(out, r)
		}
	}
	return out
}

func (e *Edge) routeAlarms() alarm.Findings {
	return routeview.Findings(e.cfg.Home, e.refusals.lasting(backend.Routes(e.catalog), time.Now()))
}

func (e *Edge) routeWarnings() alarm.Findings {
	runs := func(app string) bool {
		view, _ := e.catalog.Lookup(app)
		return backend.HasMachines(view)
	}
	return routeview.VacancyWarning(e.cfg.Home, backend.Routes(e.catalog), runs, time.Now())
}

// servesAllApps reports whether the edge gives a proxy every app, with or without a route.
func (e *Edge) servesAllApps() bool {
	feedsProxy := len(e.cfg.Templates) > 0 || e.xds != nil && e.xds.HasClients() || e.dns != nil && e.dns.HasSentSRV()
	return e.cfg.Apps.All() && feedsProxy
}

func (e *Edge) vacantRoutes() (n int) {
	for _, r := range backend.Routes(e.catalog).All() {
		if r.Vacant() {
			n++
		}
	}
	return n
}
