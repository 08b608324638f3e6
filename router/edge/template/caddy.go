package template

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
)

const (
	maxRuleHosts = 1000 // keeps a regular expression within Go's limit
	maxPoolName  = 190  // bytes of a pool's name with the domain; the other labels of a DNS name take up to 60
	maxPoolDots  = 8    // in a host that the example can put into lower case
)

// Caddy is the routes as the example caddy-routes needs them. The time of a reload grows with the size of
// the file, so all sites share one block for each listener, and similar routes share a rule.
type Caddy struct {
	HTTP, HTTPS, Private CaddyBlock
	ChallengeRelay       string // as in Config

	pass  *pass
	pools *CaddyPools // nil until the template asks
}

// DelaysClose reports that Caddy knows stream_close_delay. Users' stored copies of the example ask.
func (*Caddy) DelaysClose() bool { return true }

// CaddyBlock is a site block of a Caddyfile.
type CaddyBlock struct {
	Private   bool // it is the private listener
	Hosts     []string
	Domains   []string     // the hosts with * as their first label, each once
	Rules     []*CaddyRule // the first that matches applies
	Protocols []string     // of its rules, each once
	Settings  []string     // of its rules, each once
}

// CaddyRule treats a path of several hosts alike.
type CaddyRule struct {
	caddyAction
	hosts []string // regular expressions
}

type caddyAction struct {
	Pool     string // its name in CaddyPools and at the edge's DNS server, in which ${1} is the host
	Protocol string // or "closed" for 503, or "unknown" for 404
	Settings int    // an index into those of the block
	Secure   bool   // the hosts are served with TLS
	Mixed    bool   // see Site.MixedSettings

	path            string // a regular expression
	spelled, length int    // of the path's case-sensitive start, and of all of it
	wildcard        bool
}

// Regexp returns a regular expression for a host followed by a clean path. It captures the host.
func (r *CaddyRule) Regexp() string {
	return "^((?i)" + strings.Join(r.hosts, "|") + ")[.]?" + r.path + "(?:/|$)"
}

// rank puts exact hosts first, and then keeps the order of Site.Parts.
func (r *CaddyRule) rank() int {
	const step = route.MaxPath + 1
	rank := -r.spelled*step - r.length
	if r.wildcard {
		rank += step * step
	}
	return rank
}

// isSecure reports whether Caddy or Traefik serves a site with TLS. No ACME server can reach localhost.
func isSecure(s Site, proxy backend.Proxy) bool {
	byACME := proxy.ACME != "" && !s.Wildcard() && !strings.HasSuffix("."+s.Host, ".localhost")
	return proxy.HTTPS != "" && (s.Certificate != nil || byACME)
}

func (p *pass) caddy() (*Caddy, error) {
	if p.routing.caddy != nil {
		return p.routing.caddy, nil
	}
	cfg := p.inputs.cfg
	if cfg.DNS == "" {
		return nil, errors.New(`the edge has no DNS server, from which Caddy gets machines: set dns.listen = "127.0.0.1:7753"`)
	}
	sites, err := p.sites()
	if err != nil {
		return nil, err
	}
	p.routing.caddy = &Caddy{
		HTTP:    p.caddyBlock(sites),
		HTTPS:   p.caddyBlock(slices.DeleteFunc(slices.Clone(sites), func(s Site) bool { return !isSecure(s, cfg.Proxy) })),
		Private: CaddyBlock{Private: true, Protocols: []string{endpoint.HTTP1, endpoint.H2C, endpoint.HTTPS}},

		ChallengeRelay: cfg.ChallengeRelay,
		pass:           p,
	}
	p.routing.caddy.HTTPS.Hosts = p.caddyOrders(p.routing.caddy.HTTPS.Hosts)
	return p.routing.caddy, nil
}

func (p *pass) caddyBlock(sites []Site) (b CaddyBlock) {
	rules := map[caddyAction]*CaddyRule{}
	add := func(s Site, action caddyAction) {
		action.Secure = isSecure(s, p.inputs.cfg.Proxy)
		action.wildcard = s.Wildcard()
		if rules[action] == nil || len(rules[action].hosts) == maxRuleHosts {
			rules[action] = &CaddyRule{caddyAction: action}
			b.Rules = append(b.Rules, rules[action])
		}
		rules[action].hosts = append(rules[action].hosts, s.HostRegexp())
	}
	domains := map[string]bool{}
	for _, s := range sites {
		b.Hosts = append(b.Hosts, s.Host)
		domains["*"+s.Host[strings.IndexByte(s.Host+".", '.'):]] = true
		for _, r := range s.Parts {
			matched, _ := p.routing.table.Match(r.Host, r.spelled()) // a wildcard or a settings file may have added r
			action := caddyAction{Pool: p.caddyPoolOf(matched.Pattern), Protocol: "closed", Settings: include(&b.Settings, r.Settings), Mixed: s.MixedSettings}
			action.path = r.PathRegexp()
			action.spelled = len(r.spelled())
			action.length = len(r.Path)
			if !r.Broken {
				action.Protocol = r.Protocol
				include(&b.Protocols, r.Protocol)
			}
			add(s, action)
		}
		if !s.HasRoot() {
			add(s, caddyAction{Pool: "none", Protocol: "unknown"})
		}
	}
	b.Domains = slices.Sorted(maps.Keys(domains))
	slices.SortStableFunc(b.Rules, func(x, y *CaddyRule) int { return x.rank() - y.rank() })
	return b
}

// include adds a text to a list that lacks it, and returns its index.
func include(list *[]string, text string) int {
	if !slices.Contains(*list, text) {
		*list = append(*list, text)
	}
	return slices.Index(*list, text)
}

// caddyPoolOf returns the name of a route's pool. If possible, that has the request's host, so that other
// hosts can share the rule.
func (p *pass) caddyPoolOf(r route.Pattern) string {
	tooLong := len(backend.RouteName(r.Host, r.Path)+p.inputs.cfg.domain()) > maxPoolName || strings.Count(r.Host, ".") > maxPoolDots
	if r.IsWildcard() || tooLong {
		return backend.RouteLabel(r)
	}
	return backend.RouteName("${1}", r.Path)
}
