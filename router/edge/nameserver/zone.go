package nameserver

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
)

// zone answers questions from a catalog. Safe for concurrent use.
type zone struct {
	domain  string // in lower case, with a dot at its end
	encoded []byte // the domain as a message has it
	ttl     uint32
	catalog *catalog.Client
	opened  time.Time
	seed    uint64 // see steadyDraw

	snapshots *snapshots
	sentSRV   atomic.Bool
	routes    atomic.Pointer[routeIndex] // of the last table that was asked for
}

func newZone(domain string, ttl uint32, c *catalog.Client) (*zone, error) {
	if err := fleet.CheckDomain(domain); err != nil {
		return nil, err
	}
	domain = dns.CanonicalName(domain)
	var encoded []byte
	for label := range strings.SplitSeq(domain, ".") { // the last one is empty, as in a message
		encoded = appendLabel(encoded, label)
	}
	return &zone{domain: domain, encoded: encoded, ttl: ttl, catalog: c, opened: time.Now(), snapshots: newSnapshots(c.Lookup)}, nil
}

// routerMayAnswer reports whether it is worth waiting for the first answer about an app: a
// router or a node of the home is connected, or the edge has just started to connect.
func (z *zone) routerMayAnswer() bool {
	err := z.catalog.Err()
	return err == nil || z.catalog.Direct() || errors.Is(err, catalog.ErrConnecting) && time.Since(z.opened) < patience.NewApp
}

// name is a parsed name in the zone. An empty part does not restrict the machines.
type name struct {
	app, region string
	machine     string // its backend.Label
	best        bool   // it has the label _best
	tagged      bool   // it has the label _tag
	tag         string // the label before that one
	protocol    string // _tcp or _udp
	service     string // with its underscore
}

// place says how a name relates to the zone.
type place uint8

const (
	outside    place = iota
	apex             // the domain itself
	impossible       // below the domain, and no app could ever have it
	inApp
	forPools // see answerPool
)

func (z *zone) parse(question string) (n name, _ place) {
	question = strings.ToLower(question) // it has only ASCII: other bytes are escaped
	below, inside := strings.CutSuffix(question, z.domain)
	switch {
	case !inside:
		return name{}, outside
	case below == "":
		return name{}, apex
	case !strings.HasSuffix(below, "."):
		return name{}, outside
	case strings.Contains(below, `\`): // no name of the zone needs an escape; an escaped dot ends no label
		if dns.IsSubDomain(z.domain, question) {
			return name{}, impossible
		}
		return name{}, outside
	case isForPools(below):
		return name{}, forPools
	}
	next := func(fits func(string) bool) string { // takes the last label if it fits
		rest := strings.TrimSuffix(below, ".")
		begin := strings.LastIndexByte(rest, '.') + 1
		if label := rest[begin:]; label != "" && fits(label) {
			below = rest[:begin]
			return label
		}
		return ""
	}
	n.app = next(func(l string) bool { return fleet.App(l).Check() == nil })
	n.region = next(func(l string) bool { return l[0] != '_' && fleet.Region(l).Check() == nil })
	if n.tagged = next(func(l string) bool { return l == "_tag" }) != ""; n.tagged {
		n.tag = next(func(string) bool { return true })
	}
	n.best = next(func(l string) bool { return l == "_best" }) != ""
	if n.protocol = next(func(l string) bool { return l == "_tcp" || l == "_udp" }); n.protocol != "" {
		n.service = next(func(l string) bool { return len(l) > 1 && l[0] == '_' })
	} else if n.region != "" && !n.tagged && !n.best {
		n.machine = next(func(l string) bool { return l[0] != '_' })
	}
	if n.app == "" || below != "" {
		return name{}, impossible
	}
	return n, inApp
}

// selector returns the machines and the service of the name's SRV records.
func (n name) selector() endpoint.Selector {
	s := endpoint.Named(strings.TrimPrefix(n.service, "_"), endpoint.HTTP)
	s.UDP, s.Region, s.Tag = n.protocol == "_udp", n.region, n.tag
	return s
}

// answer fills in the reply, unless it is done. It waits for the first answer about an app
// until ctx ends.
func (z *zone) answer(ctx context.Context, x *exchange) {
	if x.done {
		return
	}
	q := x.reply.Question[0]
	x.reply.Authoritative = true
	switch n, at := z.parse(q.Name); {
	case at == outside:
		x.fail(dns.RcodeRefused)
	case at == inApp:
		z.answerFrom(x, z.viewOf(ctx, n.app), n)
	case at == forPools:
		z.answerPool(ctx, x)
	case at == impossible:
		z.deny(x, dns.RcodeNameError)
	case q.Qtype == dns.TypeSOA || q.Qtype == dns.TypeANY:
		x.reply.Answer = []dns.RR{z.soa(q.Name)}
	case q.Qtype == dns.TypeNS:
		x.reply.Answer = []dns.RR{&dns.NS{Hdr: z.header(q.Name, dns.TypeNS), Ns: serverName}}
	default:
		z.deny(x, dns.RcodeSuccess)
	}
}

// viewOf watches an app, and waits for its first answer until ctx ends. Before that answer, the view is not covered.
func (z *zone) viewOf(ctx context.Context, app string) appView {
	if _, err := z.catalog.Get(ctx, app); errors.Is(err, catalog.ErrTooManyApps) {
		return appView{}
	}
	return z.snapshots.view(app, time.Now())
}

// answerFrom answers for a name with the machines of a view.
func (z *zone) answerFrom(x *exchange, view appView, n name) {
	room := scratches.Get().(*scratch)
	defer room.release()
	machines := z.selectName(x, room, view, n)
	z.addRecords(x, room, n, machines)
	switch {
	case x.records.exist() || x.deferredTo != nil:
	case len(machines.targets) > 0 && view.WasCovered: // the name has no record of this type
		z.deny(x, dns.RcodeSuccess)
	case len(machines.targets) == 0 && (view.Covered || z.emptiesPool(x, view.View)):
		// Also while the app's machines start or stop. After an empty answer HAProxy would keep
		// their old addresses, which may belong to another app by now.
		z.deny(x, dns.RcodeNameError)
	default:
		x.fail(dns.RcodeServerFailure)
		if x.opt != nil {
			x.opt.Option = []dns.EDNS0{&dns.EDNS0_EDE{InfoCode: dns.ExtendedErrorCodeNoReachableAuthority, ExtraText: "data from some regions is missing or outdated"}}
		}
	}
}

// emptiesPool reports whether a name without machines is denied although a region is silent.
// A proxy fills a pool from SRV records, and keeps it after SERVFAIL. The view keeps the machines
// of a silent region. If it is empty, all machines in that pool have ended. Templates and xDS
// remove them too.
func (z *zone) emptiesPool(x *exchange, view catalog.View) bool {
	return x.reply.Question[0].Qtype == dns.TypeSRV && backend.Known(view) && (z.catalog.Err() == nil || z.catalog.Direct())
}
