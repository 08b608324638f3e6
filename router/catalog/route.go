package catalog

import (
	"fmt"
	"log/slog"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
)

// Route leads a host name and a path prefix to one service of an app.
type Route struct {
	Host      string // in lower case; may begin with "*."
	Path      string // such as "/api"; empty for all paths
	App       string
	Service   string
	Protocol  string // that the machines speak: http, h2c or https
	Vacant    bool   // no machine claims it: answer 503, even if the app has machines
	SkipsHome bool   // the home does not claim it: use only View.Candidates of other regions
}

func exportRoute(r route.Route) Route {
	return Route{Host: r.Host, Path: r.Path, App: r.App, Service: r.Service, Protocol: r.Protocol, Vacant: r.Vacant(), SkipsHome: r.SkipsHome}
}

// LeadsTo reports whether a machine of the route's app may get its requests. Choose among View.Candidates,
// because View.Endpoints may have only the machines of another host name.
func (r Route) LeadsTo(e *Endpoint) bool {
	pattern := route.Pattern{Host: r.Host, Path: r.Path}
	_, selected := route.SelectorOf(route.Route{Pattern: pattern, Service: r.Service, Protocol: r.Protocol, SkipsHome: r.SkipsHome}).Of(e)
	return selected && !r.Vacant
}

// Routes is a table of routes. It is never modified.
type Routes route.Table

// Match returns the route of a request, from its Host header and its URL's EscapedPath.
func (t *Routes) Match(host, escapedPath string) (Route, bool) {
	r, found := (*route.Table)(t).Match(host, escapedPath)
	return exportRoute(r), found
}

// All returns a copy of the routes, sorted by host and path.
func (t *Routes) All() (routes []Route) {
	for _, r := range (*route.Table)(t).All() {
		routes = append(routes, exportRoute(r))
	}
	return routes
}

// Routes returns the routes of a catalog with Config.Routes. It takes no lock. The result stays the same
// pointer until a route changes; ChangedApps then lists AllApps. Routes may be missing until the View
// of AllApps is Whole.
func (c *Client) Routes() *Routes { return (*Routes)(c.table.routes.Load()) }

func (c Config) domains() (domains []string, err error) {
	for _, text := range c.Domains {
		domain, err := route.ParseDomain(text)
		if err != nil {
			return nil, fmt.Errorf("field Domains: %w", err)
		}
		domains = append(domains, domain)
	}
	return domains, nil
}

func (c Config) validateMaxForeignRoutes() error {
	if c.MaxForeignRoutes < 0 || c.MaxForeignRoutes > route.MaxOfRegion {
		return fmt.Errorf("MaxForeignRoutes is %d: want 1 to %d, or zero for the default", c.MaxForeignRoutes, route.MaxOfRegion)
	}
	return nil
}

// openRoutes prepares the core for routes, and reads their history.
func (c *Client) openRoutes() {
	c.table.routes.Store(c.core.Routes.Table(time.Now()))
	c.core.KeepRoutes = c.cfg.Routes
	c.core.MaxForeign = c.cfg.MaxForeignRoutes
	c.core.Domains, _ = c.cfg.domains() // they are validated
	if c.cfg.Routes {
		load := func(data []byte) error { return c.core.Routes.Load(data, c.cfg.Fleet) }
		c.files.read(core.RoutesFile, load, slog.LevelError, "cannot use the history of routes: deciding them anew")
		c.noteDrain()
	}
}
