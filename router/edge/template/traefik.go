package template

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/firebreak-dev/firebreak/router/edge/backend"
	"github.com/firebreak-dev/firebreak/router/edge/internal/proxycount"
)

// Traefik is the routes as the example traefik-routes needs them. Its parts have only plain fields,
// because a template takes much longer to call a method.
type Traefik struct {
	Routers        []TraefikRouter
	Redirects      []TraefikRouter   // match the hosts with TLS; they have only Rule and Wildcard
	Pools, Private []TraefikPool     // as from the functions pools and privateApps
	Middlewares    map[string]string // from settings files, by name, as JSON
	RemovedHeaders []string
	OrderMarker    string // a host name that Traefik must answer with status 418; empty for none

	// Machines has the URLs of all pools' machines, by service. It is empty unless the template has called counting before.
	Machines map[string]string
}

// TraefikPool is a pool with its machines.
type TraefikPool struct {
	Name, App, Protocol string
	Endpoints           []Endpoint
	Machines            []TraefikMachine // the best ones; empty unless the template counts
	Down                bool             // always false; a template that a user has edited may read it
}

// TraefikMachine is a machine as a service of its own, because Traefik counts requests by service.
type TraefikMachine struct {
	Service, URL string
	Weight       int // in its pool
}

// TraefikRouter is a route that some public listener serves.
type TraefikRouter struct {
	Name, Pool, App string // as in Route
	Wildcard        bool
	Down            bool     // as in TraefikPool
	Orders          bool     // it needs the certificate resolver now
	Secure          bool     // it is served with TLS
	Middlewares     []string // their names, in order

	// Rule excludes the URLs of longer routes. Traefik drops a router with a broken login, and no
	// other one must then serve its URLs.
	Rule string
}

// Traefik matches a path in which %2F is not decoded, so dot segments beside one remain.
const (
	traefikSlash       = "(/|%2[fF])+"
	traefikSegmentEnd  = "(/|%2[fF]|$)"
	traefikDotSegments = "PathRegexp(`" + traefikSlash + "[.][.]?" + traefikSegmentEnd + "`)"
)

// traefikUnclean matches a path that apps read in different ways, as far as Traefik has not cleaned it.
// Rules are in a quoted YAML string, which needs the backslash twice.
const traefikUnclean = "PathRegexp(`" + `(?i)//|[;\\x5c]|/[.][.]?(/|%3b|$)|%2f|%5c` + "`)"

func (p *pass) traefik() (Traefik, error) {
	sites, err := p.sites()
	if err != nil {
		return Traefik{}, err
	}
	pools, _ := p.pools() // these fail only if sites does
	private, _ := p.privateApps()
	proxy := p.inputs.cfg.Proxy
	out := Traefik{Pools: traefikPools(pools), Private: traefikPools(private), Middlewares: map[string]string{}}
	out.RemovedHeaders = traefikRemovals(proxy)
	if p.count != nil {
		out.countMachines(p)
	}
	if proxy.HTTP != "" {
		out.Redirects = traefikRedirects(slices.DeleteFunc(slices.Clone(sites), func(s Site) bool { return !isSecure(s, proxy) }))
	}
	out.OrderMarker = p.routing.plan.Marker
	exceptions := traefikExceptions(sites)
	names := map[string][]string{} // by settings
	for _, s := range sites {
		secure := isSecure(s, proxy)
		if !secure && proxy.HTTP == "" {
			continue
		}
		host := traefikHost(s)
		if s.Wildcard() && exceptions[s.Domain()] != nil {
			host += " && !" + traefikHosts(exceptions[s.Domain()]...)
		}
		if s.MixedSettings {
			host += " && !" + traefikUnclean
		}
		paths := traefikPaths(s.Parts)
		for _, r := range s.Parts {
			if _, added := names[r.Settings]; !added {
				names[r.Settings] = out.addMiddlewares(r.sum.Texts())
			}
			rule := strings.Join(append([]string{host}, paths[r.PathRegexp()]...), " && ")
			out.Routers = append(out.Routers, TraefikRouter{
				Name: r.Name(), Pool: r.Pool(), App: r.App, Wildcard: s.Wildcard(),
				Orders: p.routing.plan.Orders[s.Host] && !r.Closed, Secure: secure, Middlewares: names[r.Settings], Rule: rule,
			})
		}
	}
	return out, nil
}

// countMachines gives each machine a service. The pools of an app share those.
func (t *Traefik) countMachines(p *pass) {
	t.Machines = map[string]string{}
	for i := range t.Pools {
		pool := &t.Pools[i]
		if len(pool.Endpoints) == 0 {
			p.counted("firebreak-"+pool.Name, pool.App)
		}
		for _, e := range pool.Endpoints {
			if e.Backup {
				continue
			}
			m := TraefikMachine{URL: pool.Protocol + "://" + e.Address, Weight: e.Weight}
			m.Service = "firebreak-machine-" + backend.SafeName(pool.App+" "+m.URL)
			pool.Machines = append(pool.Machines, m)
			t.Machines[m.Service] = m.URL
			address, _ := netip.ParseAddrPort(e.Address) // it was printed from one
			p.count.targets[m.Service] = proxycount.Target{App: pool.App, Machine: address}
		}
	}
}

// traefikRemovals keeps the headers that Traefik sets itself. It would not replace those of a balancer.
func traefikRemovals(proxy backend.Proxy) []string {
	return slices.DeleteFunc(slices.Clone(backend.RemovedHeaders), func(name string) bool {
		return len(proxy.Balancers()) == 0 && (name == "X-Real-IP" || name == "X-Forwarded-Port" || name == "X-Forwarded-Server")
	})
}

// hostsPerRedirect limits the depth of a rule, which Traefik parses recursively.
const hostsPerRedirect = 100

// traefikRedirects lets sites share routers, because Traefik builds every router anew at each change.
func traefikRedirects(sites []Site) (routers []TraefikRouter) {
	rules := map[bool][]string{}
	for _, s := range sites {
		rules[s.Wildcard()] = append(rules[s.Wildcard()], traefikHost(s))
	}
	for _, wildcard := range []bool{false, true} {
		for hosts := range slices.Chunk(rules[wildcard], hostsPerRedirect) {
			routers = append(routers, TraefikRouter{Rule: strings.Join(hosts, " || "), Wildcard: wildcard})
		}
	}
	return routers
}

func traefikPools(pools []Pool) []TraefikPool {
	out := make([]TraefikPool, len(pools))
	for i, p := range pools {
		endpoints := p.Endpoints()
		out[i] = TraefikPool{Name: p.Name(), App: p.App, Protocol: p.Protocol, Endpoints: endpoints}
	}
	return out
}

func traefikHost(s Site) string {
	if s.Wildcard() {
		return traefikHosts(s.HostRegexp())
	}
	return "Host(`" + s.Host + "`)"
}

func traefikHosts(regexps ...string) string {
	return "HostRegexp(`^(" + strings.Join(regexps, "|") + ")[.]?$`)"
}

// traefikExceptions returns, by domain, the hosts that its wildcard must exclude, because their own
// routers may leave a request unmatched.
func traefikExceptions(sites []Site) map[string][]string {
	exceptions := map[string][]string{}
	for _, s := range sites {
		if longest := s.Routes[0]; !s.Wildcard() && (longest.Path != "" || longest.Settings != "") {
			_, domain, _ := strings.Cut(s.Host, ".")
			exceptions[domain] = append(exceptions[domain], s.HostRegexp())
		}
	}
	return exceptions
}

// traefikPaths returns the conditions on the path for each part of a site, by its PathRegexp.
func traefikPaths(parts []Route) map[string][]string {
	if parts[0].Path == "" {
		return nil
	}
	matcher := func(r Route) string {
		return "PathRegexp(`^" + strings.ReplaceAll(r.PathRegexp(), "/", traefikSlash) + traefikSegmentEnd + "`)"
	}
	conditions := map[string][]string{}
	for _, r := range parts {
		conditions[r.PathRegexp()] = []string{"!" + traefikDotSegments}
	}
	for i, r := range parts {
		if r.Path == "" {
			continue
		}
		own := r.PathRegexp()
		conditions[own] = append(conditions[own], matcher(r))
		if r.rest != "" {
			for _, earlier := range parts[:i] {
				if overlap(earlier.Path, r.Path) {
					conditions[own] = append(conditions[own], "!"+matcher(earlier))
				}
			}
		}
		for parent := r.Path; parent != ""; {
			parent = parent[:min(strings.LastIndexByte(parent, '/'), len(r.spelled()))]
			if key := toRegexp.Replace(parent); conditions[key] != nil {
				conditions[key] = append(conditions[key], "!"+matcher(r))
				break
			}
		}
	}
	return conditions
}

// overlap reports whether one path begins with the other, in any letter case.
func overlap(a, b string) bool {
	n := min(len(a), len(b))
	return strings.EqualFold(a[:n], b[:n])
}

// addMiddlewares adds those of some settings files, and returns their names. Each appears once, because a
// login that removes its header would refuse the request the second time.
func (t *Traefik) addMiddlewares(texts []string) (names []string) {
	for _, text := range texts {
		middlewares, ok := parseMiddlewares(text)
		if !ok { // the check refuses this key, and the alarm shows it
			middlewares = []string{`{"want one YAML mapping with a key for each middleware, such as basicAuth":true}`}
		}
		for _, middleware := range middlewares {
			name := fmt.Sprintf("setting-%.10x", sha256.Sum256([]byte(middleware)))
			t.Middlewares[name] = middleware
			include(&names, name)
		}
	}
	return names
}

// parseMiddlewares returns each key of a YAML mapping with its value, as one line of JSON.
func parseMiddlewares(settings string) (middlewares []string, ok bool) {
	var document yaml.Node
	var values map[string]map[string]any
	decoder := yaml.NewDecoder(strings.NewReader(settings))
	if err := decoder.Decode(&document); err != nil {
		return nil, errors.Is(err, io.EOF)
	}
	if document.Decode(&values) != nil || !errors.Is(decoder.Decode(new(yaml.Node)), io.EOF) {
		return nil, false
	}
	pairs := document.Content[0].Content
	for i := 0; i < len(pairs); i += 2 {
		key := pairs[i].Value
		text, err := json.Marshal(map[string]any{key: values[key]})
		if err != nil || values[key] == nil {
			return nil, false
		}
		// Traefik runs the file as a template. In JSON, two opening braces occur only in a string.
		middlewares = append(middlewares, strings.ReplaceAll(string(text), "{{", `\u007b\u007b`))
	}
	return middlewares, true
}
