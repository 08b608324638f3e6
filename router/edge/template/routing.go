package template

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
	"github.com/firebreak-dev/firebreak/router/edge/internal/acmeorder"
	"github.com/firebreak-dev/firebreak/router/edge/internal/certdir"
	"github.com/firebreak-dev/firebreak/router/edge/internal/settings"
)

// routing is what one pass has computed for the functions about routes. A field is nil until the template
// needs it.
type routing struct {
	table        *route.Table // of sites
	sites        []Site
	plan         acmeorder.Plan // for the sites
	caddy        *Caddy
	private      map[string]backend.Pool        // by app
	indexes      map[string]*endpoint.HostIndex // by app
	endpoints    map[backend.Pool][]Endpoint
	usable       *certdir.Set // without the rejected certificates
	certificates map[*certdir.Certificate]*Certificate
}

var errNoRoutes = errors.New("this process keeps no routes, because no template needed them at startup: restart it")

// awaitRoutes notes the list of all apps as used, because routes may be missing without it.
func (p *pass) awaitRoutes() error {
	if !p.inputs.cfg.Routes {
		return errNoRoutes
	}
	p.await(catalog.AllApps)
	return nil
}

func (p *pass) sites() ([]Site, error) {
	if p.routing.sites != nil {
		return p.routing.sites, nil
	}
	if err := p.awaitRoutes(); err != nil {
		return nil, err
	}
	table := cmp.Or(p.seen.routes, backend.Routes(p.inputs.cfg.Catalog))
	if p.missing == nil {
		p.seen.routes = table
	}
	p.routing.table = p.admitted(table)
	p.routing.sites = []Site{}
	held := p.inputs.cfg.Gate.Admit(p.seen.user.settings, table)
	for _, s := range p.seen.user.settings.Sites(p.routing.table) {
		site := Site{Host: s.Host, Certificate: p.certificate(p.usableCertificates().For(s.Host)), MixedSettings: s.Mixed()}
		for _, part := range s.Parts {
			r := p.route(s.Host, part, held[part.Of])
			site.Parts = append(site.Parts, r)
			if part.Rest == "" {
				site.Routes = append(site.Routes, r)
			}
		}
		p.routing.sites = append(p.routing.sites, site)
	}
	p.routing.plan = p.planOrders(p.routing.sites)
	return p.routing.sites, nil
}

// admitted returns a table without the routes that fail the check.
func (p *pass) admitted(table *route.Table) *route.Table {
	routes := slices.DeleteFunc(slices.Clone(table.All()), func(r route.Route) bool {
		return !p.seen.admit(routePartOf(r))
	})
	if len(routes) == len(table.All()) {
		return table
	}
	return route.NewTable(p.inputs.cfg.Catalog.Home(), routes, nil)
}

func (p *pass) route(host string, of settings.Part, held bool) Route {
	r := of.Route
	out := Route{Host: host, Path: r.Path + of.Rest, rest: of.Rest, App: r.App, Service: r.Service, Protocol: r.Protocol, own: backend.PoolOf(r), pass: p}
	out.Broken = !p.seen.admit(poolPartOf(host, r)) || held || of.Settings.Err != nil
	if of.Settings.Text != "" && !out.Broken {
		out.Broken = !p.seen.admit(settingsPartOf(of.Settings))
	}
	if !out.Broken {
		out.sum = of.Settings
		out.Settings = of.Settings.Text
	}
	out.Closed = out.Broken || r.Vacant()
	return out
}

func (p *pass) routes() (routes []Route, err error) {
	sites, err := p.sites()
	for _, s := range sites {
		routes = append(routes, s.Routes...)
	}
	return routes, err
}

func (p *pass) privateApps() (pools []Pool, err error) {
	if p.inputs.cfg.Proxy.Private == "" {
		return nil, nil
	}
	if err := p.awaitRoutes(); err != nil {
		return nil, err
	}
	private := p.seen.private
	if private == nil {
		private = map[string]backend.Pool{}
		for _, pool := range backend.PrivateApps(p.inputs.cfg.Catalog) {
			if !p.seen.waitingApps[pool.App] {
				private[pool.App] = pool
			}
		}
	}
	if p.missing == nil {
		p.seen.private = private
	}
	p.routing.private = private
	for _, app := range slices.Sorted(maps.Keys(private)) {
		if p.seen.admit(appPartOf(app)) {
			pools = append(pools, Pool{private[app], p})
		}
	}
	return pools, nil
}

// privateSites returns the private apps as sites, so that a template can treat both listeners alike.
func (p *pass) privateSites() (sites []Site, err error) {
	pools, err := p.privateApps()
	for _, pool := range pools {
		host := pool.App + "." + route.PrivateDomain
		r := Route{Host: host, App: pool.App, Service: pool.Service, Protocol: pool.Protocol, own: pool.Pool, pass: p}
		sites = append(sites, Site{Host: host, Routes: []Route{r}, Private: true})
	}
	return sites, err
}

// pools returns the distinct pools of the open routes and the private apps.
func (p *pass) pools() ([]Pool, error) {
	sites, err := p.sites()
	if err != nil {
		return nil, err
	}
	pools, err := p.privateApps()
	for _, s := range sites {
		for _, r := range s.Parts {
			if !r.Closed {
				pools = append(pools, r.pool())
			}
		}
	}
	slices.SortFunc(pools, func(a, b Pool) int {
		if a.App != b.App || a == b {
			return cmp.Compare(a.App, b.App)
		}
		return cmp.Compare(a.Name(), b.Name())
	})
	return slices.Compact(pools), err
}

func (p *pass) candidatesOf(app string) []catalog.Endpoint {
	p.apps[app] = true
	return p.seen.candidates(p.lookup(app).Candidates)
}

func (p *pass) poolTargets(pool backend.Pool) []endpoint.Target {
	if p.routing.indexes == nil {
		p.routing.indexes = map[string]*endpoint.HostIndex{}
	}
	if p.routing.indexes[pool.App] == nil {
		p.routing.indexes[pool.App] = endpoint.NewHostIndex(p.candidatesOf(pool.App))
	}
	return p.routing.indexes[pool.App].Select(pool.Selector(), p.inputs.cfg.Catalog.Locality())
}

func (p *pass) poolEndpoints(pool backend.Pool) []Endpoint {
	if p.routing.endpoints == nil {
		p.routing.endpoints = map[backend.Pool][]Endpoint{}
	}
	if p.routing.endpoints[pool] == nil {
		p.routing.endpoints[pool] = p.endpointsOf(p.poolTargets(pool))
	}
	return p.routing.endpoints[pool]
}

func (p *pass) usableCertificates() *certdir.Set {
	if p.routing.usable == nil {
		p.routing.certificates = map[*certdir.Certificate]*Certificate{}
		p.routing.usable = p.seen.user.certificates.Without(attachmentsOf(p.inputs.to), func(c *certdir.Certificate) bool {
			return p.seen.rejected[partOf(c)] != nil && !p.seen.admit(partOf(c))
		})
	}
	return p.routing.usable
}

func partOf(c *certdir.Certificate) part {
	return part{kind: certificatePart, name: c.Path, content: c.Fingerprint}
}

// certificate returns the same pointer for the same certificate, and nil for nil.
func (p *pass) certificate(c *certdir.Certificate) *Certificate {
	if c != nil && p.routing.certificates[c] == nil {
		p.seen.parts[partOf(c)] = true
		p.routing.certificates[c] = &Certificate{Names: p.routing.usable.NamesOf(c), Fingerprint: c.Fingerprint, of: c, pass: p}
	}
	return p.routing.certificates[c]
}

func (p *pass) certificates() (all []*Certificate) {
	for _, c := range p.usableCertificates().All() {
		all = append(all, p.certificate(c))
	}
	return all
}
