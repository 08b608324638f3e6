package nameserver

import (
	"context"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/miekg/dns"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
)

// The last labels of the names for pools. The package comment explains them.
const (
	routeLabel   = "_route"
	appLabel     = "_app"
	addressLabel = "_ip"
)

// noMachine is the first label of the only target of an empty pool.
const noMachine = "none"

// isForPools reports whether the labels before the domain, with their final dot, are a name for pools.
func isForPools(below string) bool {
	return strings.HasSuffix(below, "."+routeLabel+".") || strings.HasSuffix(below, "."+appLabel+".") || strings.HasSuffix(below, "."+addressLabel+".")
}

// answerPool answers a name for pools. It never waits for a router: Caddy looks up one name at a time, so a slow
// answer would delay all its routes.
func (z *zone) answerPool(ctx context.Context, x *exchange) {
	labels := strings.Split(strings.TrimSuffix(strings.ToLower(x.reply.Question[0].Name), "."+z.domain), ".")
	room := scratches.Get().(*scratch)
	defer room.release()
	var machines selection
	var known bool
	switch {
	case len(labels) == 2 && labels[1] == addressLabel:
		z.answerAddress(x, labels[0])
		return
	case len(labels) >= 3 && labels[len(labels)-1] == routeLabel:
		machines, known = z.poolOfRoute(x, room, strings.Join(labels[1:len(labels)-1], "."))
	case len(labels) == 4 && labels[3] == appLabel:
		machines, known = z.poolOfApp(ctx, x, room, labels[1], labels[2])
	default:
		z.deny(x, dns.RcodeNameError)
		return
	}
	switch which := labels[0]; {
	case x.deferredTo != nil:
	case which != "one" && which != "all" && !strings.HasPrefix(which, "not-"):
		z.deny(x, dns.RcodeNameError)
	case x.reply.Question[0].Qtype != dns.TypeSRV:
		z.deny(x, dns.RcodeSuccess)
	case len(machines.targets) > 0:
		z.addPool(x, room, machines, which)
	case !known && z.routerMayAnswer():
		x.fail(dns.RcodeServerFailure) // the proxy asks again
	default:
		x.reply.Answer = []dns.RR{&dns.SRV{
			Hdr: z.header(x.reply.Question[0].Name, dns.TypeSRV), Port: 1, Target: noMachine + "." + addressLabel + "." + z.domain,
		}}
	}
}

// poolOfRoute returns the machines of a route, and whether the catalog has had its first answer.
func (z *zone) poolOfRoute(x *exchange, room *scratch, name string) (_ selection, known bool) {
	all, _ := z.catalog.Lookup(catalog.AllApps)
	r := z.routeIndex().byName[name]
	if r == nil || r.Vacant() {
		return selection{}, all.Whole
	}
	return z.selectPool(x, room, z.snapshots.view(r.App, time.Now()), backend.PoolOf(*r)), all.Whole
}

// poolOfApp is poolOfRoute for an app of the private listener. The catalog watches the app from then on.
func (z *zone) poolOfApp(ctx context.Context, x *exchange, room *scratch, app, protocol string) (_ selection, known bool) {
	if fleet.App(app).Check() != nil {
		return selection{}, true
	}
	noWait, cancel := context.WithCancel(ctx)
	cancel()
	view := z.viewOf(noWait, app)
	if protocol != endpoint.HTTP1 && protocol != endpoint.H2C && protocol != endpoint.HTTPS {
		return selection{}, view.Whole
	}
	return z.selectPool(x, room, view, backend.Pool{App: app, Protocol: protocol}), view.Whole
}

// addPool adds the SRV records of a pool that has machines. which is the first label of the name.
func (z *zone) addPool(x *exchange, room *scratch, machines selection, which string) {
	sampler := machines.srvSampler(x, room, z.appendAddressName)
	if sampler == nil {
		return
	}
	z.beginRecords(x)
	if which == "one" {
		room.sample = sampler.ranks[0].sample(room.sample[:0], 1, freshDraw())
	} else {
		room.sample, x.records.cut = sampler.sample(room.sample[:0], x.records.room(), freshDraw())
	}
	targets := room.sample
	if failed, isRetry := socketOf(which); isRetry && len(targets) > 1 {
		targets = slices.DeleteFunc(targets, func(t endpoint.Target) bool { return t.Addr == failed })
	}
	x.records.addSRV(room, targets, z.appendAddressName)
}

// socketOf returns the address and port in a label such as not-10-0-0-1-80.
func socketOf(label string) (_ netip.AddrPort, ok bool) {
	text, isRetry := strings.CutPrefix(label, "not-")
	i := strings.LastIndexByte(text, '-')
	if !isRetry || i < 0 {
		return netip.AddrPort{}, false
	}
	addr, ok := addressOf(text[:i])
	port, err := strconv.ParseUint(text[i+1:], 10, 16)
	return netip.AddrPortFrom(addr, uint16(port)), ok && err == nil
}

// SocketOfTarget returns the address and port in the host:port of a pool's SRV record, such as 10-0-0-1._ip.DOMAIN:80.
func SocketOfTarget(target string) (_ netip.AddrPort, ok bool) {
	label, rest, _ := strings.Cut(target, "."+addressLabel+".")
	_, port, _ := strings.Cut(rest, ":")
	return socketOf("not-" + label + "-" + port)
}

// appendAddressName is the targetName of pools.
func (z *zone) appendAddressName(out []byte, t *endpoint.Target) []byte {
	return append(appendLabel(appendLabel(out, labelOfAddress(t.Addr.Addr())), addressLabel), z.encoded...)
}

func labelOfAddress(addr netip.Addr) string {
	return strings.ReplaceAll(strings.ReplaceAll(addr.Unmap().StringExpanded(), ".", "-"), ":", "-")
}

// addressOf is the inverse of labelOfAddress.
func addressOf(label string) (_ netip.Addr, ok bool) {
	addr, err := netip.ParseAddr(strings.ReplaceAll(label, "-", "."))
	if err != nil {
		addr, err = netip.ParseAddr(strings.ReplaceAll(label, "-", ":"))
	}
	return addr, err == nil
}

// answerAddress answers with the address in a result of labelOfAddress.
func (z *zone) answerAddress(x *exchange, label string) {
	addr, ok := addressOf(label)
	if !ok {
		z.deny(x, dns.RcodeNameError)
		return
	}
	z.answerWith(x, addr)
}

// answerWith answers for a name that has one address and no other record.
func (z *zone) answerWith(x *exchange, addr netip.Addr) {
	switch q := x.reply.Question[0]; {
	case addr.Is4() && (q.Qtype == dns.TypeA || q.Qtype == dns.TypeANY):
		x.reply.Answer = []dns.RR{&dns.A{Hdr: z.header(q.Name, dns.TypeA), A: addr.AsSlice()}}
	case addr.Is6() && (q.Qtype == dns.TypeAAAA || q.Qtype == dns.TypeANY):
		x.reply.Answer = []dns.RR{&dns.AAAA{Hdr: z.header(q.Name, dns.TypeAAAA), AAAA: addr.AsSlice()}}
	default:
		z.deny(x, dns.RcodeSuccess) // after NXDOMAIN for one type, musl ignores the other
	}
}

// routeIndex finds the routes of one table by their backend.RouteLabel or RouteName. It is never modified.
type routeIndex struct {
	table  *route.Table
	byName map[string]*route.Route
}

func (z *zone) routeIndex() *routeIndex {
	table := backend.Routes(z.catalog)
	if index := z.routes.Load(); index != nil && index.table == table {
		return index
	}
	index := &routeIndex{table: table, byName: make(map[string]*route.Route, 2*len(table.All()))}
	for _, site := range table.Sites() {
		for i, r := range site.Routes {
			if r.Host == site.Host { // it is not inherited
				index.byName[backend.RouteLabel(r.Pattern)] = &site.Routes[i]
				index.byName[backend.RouteName(r.Host, r.Path)] = &site.Routes[i]
			}
		}
	}
	z.routes.Store(index)
	return index
}
