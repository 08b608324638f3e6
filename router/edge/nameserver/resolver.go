package nameserver

import (
	"cmp"
	"context"
	"log/slog"
	"net/netip"
	"strings"
	"time"

	"github.com/miekg/dns"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
)

const privateTTL = 60 // seconds, of the proxy's address for an app that has machines

// Resolver makes a Server the resolver of a host's containers. The package comment explains it.
type Resolver struct {
	Delivered  func(context.Context) // returns once the proxy has what the catalog shows; required
	Dir        string                // keeps the called apps, and what the home has run, over a restart; empty for none
	ResolvConf string                // names the servers for other domains; empty means /etc/resolv.conf

	upstreamPort uint16 // of those servers; zero means 53
}

// resolver leads the names of apps to the proxy or to their machines, and forwards other names. Safe for concurrent use.
type resolver struct {
	zone      *zone // has the short TTL of answers that may change
	lasting   *zone // the same with privateTTL
	proxy     netip.Addr
	delivered func(context.Context)
	called    *calledApps
	forwarder *forwarder
}

func newResolver(cfg Resolver, z *zone, self netip.AddrPort, log *slog.Logger) *resolver {
	return &resolver{
		zone: z, lasting: &zone{domain: z.domain, ttl: privateTTL, catalog: z.catalog},
		proxy: self.Addr().Unmap(), delivered: cfg.Delivered, called: openCalledApps(z.catalog, cfg.Dir, log),
		forwarder: &forwarder{path: cmp.Or(cfg.ResolvConf, "/etc/resolv.conf"), port: cmp.Or(cfg.upstreamPort, 53), self: self, log: log},
	}
}

// serves reports whether a client is answered, so that this is no open resolver. The internet cannot
// reach a link-local address, so on that one containers may have any address.
func (r *resolver) serves(client netip.Addr) bool {
	client = client.Unmap()
	return r.proxy.IsLinkLocalUnicast() || client == r.proxy || !client.IsGlobalUnicast() || endpoint.IsPrivate(client)
}

// parse is zone.parse without the names for pools.
func (r *resolver) parse(question string) (name, place) {
	switch n, at := r.zone.parse(question); {
	case at == inApp:
		return n, inApp
	case at == outside && strings.Contains(strings.ToLower(question), "."+r.zone.domain):
		return name{}, impossible // the client has added a search domain, where a wildcard might answer
	case at == outside || at == apex:
		return name{}, at
	}
	return name{}, impossible
}

func (r *resolver) waits(x *exchange) bool {
	if x.done || !r.serves(x.client) {
		return false
	}
	n, at := r.parse(x.reply.Question[0].Name)
	return at == outside || at == inApp && !r.called.add(n.app, time.Now()) && r.zone.routerMayAnswer()
}

func (r *resolver) answer(ctx context.Context, x *exchange) {
	x.reply.RecursionAvailable = r.serves(x.client)
	if x.done {
		return
	}
	switch n, at := r.parse(x.reply.Question[0].Name); {
	case !r.serves(x.client):
		x.fail(dns.RcodeRefused)
	case at == outside:
		r.forwarder.answer(ctx, x)
	case at == apex:
		r.lasting.answer(ctx, x)
	case at == inApp:
		r.awaitProxy(ctx, n.app)
		r.answerApp(x, n)
	default:
		x.reply.Authoritative = true
		r.lasting.deny(x, dns.RcodeNameError)
	}
}

func (r *resolver) answerApp(x *exchange, n name) {
	x.reply.Authoritative = true
	switch view, direct := r.directView(x, n, r.zone.snapshots.view(n.app, time.Now())); {
	case x.deferredTo != nil:
	case direct:
		r.zone.answerFrom(x, view, n)
	case n != name{app: n.app}:
		r.zone.deny(x, dns.RcodeNameError)
	case len(view.Candidates) == 0: // it may be a database that is starting
		r.zone.answerWith(x, r.proxy)
	default:
		r.lasting.answerWith(x, r.proxy)
	}
}

// awaitProxy waits until the proxy has a new app, or the time is up. Later queries do not wait again.
func (r *resolver) awaitProxy(ctx context.Context, app string) {
	if ctx.Err() != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, patience.NewPrivateApp)
	defer cancel()
	if view, _ := r.zone.catalog.Get(ctx, app); len(view.Endpoints) > 0 {
		r.delivered(ctx)
	}
	r.called.setDelivered(app)
}
