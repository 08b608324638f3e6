package catalog

import (
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/route/decision"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/routewire"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// stepRoutes processes a message that comes from operators, and reports whether it was one.
func (r *requester) stepRoutes(msg *routerv1.WatchResponse) bool {
	switch e := msg.GetEvent().(type) {
	case *routerv1.WatchResponse_RouteDecisions:
		core := r.catalog.core
		core.Routes.SetDecisions(decision.Merge(core.Routes.Decisions(), decision.Decode(e.RouteDecisions), time.Now()))
		r.catalog.noteDrain()
	case *routerv1.WatchResponse_RouteQuery:
		r.routeQuery = e.RouteQuery
	default:
		return false
	}
	return true
}

func (c *Client) noteDrain() {
	c.table.drained.Store(decision.IsDrained(c.core.Routes.Decisions(), c.cfg.Client))
}

// Drained reports whether an operator has drained the edge that Config.Client names. Its health URL should
// then fail, while its routes serve on. It needs Config.Routes.
func (c *Client) Drained() bool { return c.table.drained.Load() }

// answerRoutes answers the router's query, if there is one.
func (r *requester) answerRoutes() {
	if r.routeQuery == nil {
		return
	}
	c := r.catalog
	table := routewire.Encode(c.table.routes.Load(), r.routeQuery)
	table.Home = c.cfg.Home
	table.Domains = c.core.Domains
	table.Starting = !c.core.Routes.Started()
	if c.cfg.Settings != nil && r.routeQuery.GetPath() != "" {
		text, closed := c.cfg.Settings(r.routeQuery.GetHost(), r.routeQuery.GetPath())
		table.Settings = strings.ToValidUTF8(text, "?")
		table.Closed = closed
	}
	r.routeQuery = nil
	r.queue = append(r.queue, &routerv1.WatchRequest{Part: &routerv1.WatchRequest_RouteTable{RouteTable: table}})
}

// maxExposed is the number of apps without a route that a report names.
const maxExposed = 20

// exposedApps are the apps that a proxy with Report.ServesAllApps serves without a route.
type exposedApps struct {
	first []string
	count uint32
	asOf  *routerv1.EdgeReport // finding them reads every machine, so it is done once for each SetReport
}

func (r *requester) addExposed(report *routerv1.EdgeReport) {
	c := r.catalog
	if !c.servesAllApps.Load() {
		return
	}
	if set := c.report.Load(); set != r.exposed.asOf {
		r.exposed.asOf = set
		r.exposed.first, r.exposed.count = c.core.Routes.Unrouted(maxExposed)
	}
	report.ExposedApps = r.exposed.first
	report.ExposedCount = r.exposed.count
}
