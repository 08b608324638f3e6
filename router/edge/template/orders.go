package template

import (
	"context"
	"path/filepath"
	"slices"
	"sync"

	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
	"github.com/firebreak-dev/firebreak/router/edge/internal/acmeorder"
)

// runSchedules gives each file a schedule of certificate orders, if the proxy has ACME.
func (j *job) runSchedules(ctx context.Context, running *sync.WaitGroup) {
	proxy := j.cfg.Proxy
	if proxy.HTTPS == "" || proxy.ACME == "" {
		return
	}
	for _, t := range j.targets {
		cfg := acmeorder.Config{Proxy: proxy, Network: acmeorder.Listener(proxy.HTTPS), Output: t.To, Changed: j.wake, Logger: j.cfg.Logger}
		if j.cfg.Data != "" {
			cfg.File = filepath.Join(j.cfg.Data, "orders-"+backend.SafeName(t.To)+".json")
		}
		schedule := acmeorder.Open(cfg)
		t.inputs.orders.Store(schedule)
		running.Go(func() { schedule.Run(ctx) })
	}
}

// planOrders returns the hosts for which the proxy may ask the CA now. Without a schedule, those are all that
// need ACME.
func (p *pass) planOrders(sites []Site) acmeorder.Plan {
	home := p.inputs.cfg.Catalog.Home()
	atHome := map[string]bool{}
	for _, site := range p.routing.table.Sites() {
		atHome[site.Host] = home == "" || slices.ContainsFunc(site.Routes, func(r route.Route) bool { return r.Region == home })
	}
	var hosts []acmeorder.Host
	all := acmeorder.Plan{Orders: map[string]bool{}}
	for _, s := range sites {
		if s.Certificate == nil && isSecure(s, p.inputs.cfg.Proxy) {
			open := slices.ContainsFunc(s.Routes, func(r Route) bool { return !r.Closed })
			hosts = append(hosts, acmeorder.Host{Name: s.Host, AtHome: atHome[s.Host], Open: open})
			all.Orders[s.Host] = true
		}
	}
	if schedule := p.inputs.orders.Load(); schedule != nil && p.missing == nil {
		return schedule.Plan(hosts)
	}
	return all
}

// caddyOrders removes the hosts that wait for their order, because Caddy orders for each site address that
// lacks a certificate. It adds the marker, whose final dot keeps Caddy from ordering for it.
func (p *pass) caddyOrders(hosts []string) []string {
	plan := p.routing.plan
	hosts = slices.DeleteFunc(hosts, func(host string) bool {
		orders, byACME := plan.Orders[host]
		return byACME && !orders
	})
	if plan.Marker != "" && len(hosts) > 0 {
		hosts = append(hosts, plan.Marker+".")
	}
	return hosts
}

// NotIssued returns the host names for which the proxy has long lacked a certificate from ACME, or its renewal.
func (r *Renderer) NotIssued() []string {
	for _, t := range r.targets {
		if schedule := t.inputs.orders.Load(); schedule != nil && len(schedule.NotIssued()) > 0 {
			return schedule.NotIssued() // all files have the same routes
		}
	}
	return nil
}
