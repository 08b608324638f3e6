package config

import (
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"path/filepath"
	"reflect"
	"strings"
	"time"
	"unicode"

	"github.com/firebreak-dev/firebreak/internal/fleet/route"
)

// Proxy configures how an edge's proxy serves routes.
type Proxy struct {
	Kind             string    `toml:"kind" doc:"caddy, traefik, nginx, haproxy or envoy; with it, the edge keeps routes"`
	HTTP             string    `toml:"http" doc:"public [IP]:port without TLS; empty disables it"`
	HTTPS            string    `toml:"https" doc:"public [IP]:port with TLS; empty disables it"`
	Health           string    `toml:"health,omitempty" doc:"[IP]:port of the health URL for DNS failover and balancers; empty disables it; for Traefik, run 'firebreak join' after a change"`
	Private          string    `toml:"private" doc:"IP:port for calls between apps; empty disables it"`
	Domains          []string  `toml:"domains" doc:"serve only routes in these domains; empty means all"`
	MaxForeignRoutes int       `toml:"max_foreign_routes,omitempty" doc:"routes that the edge takes from each region other than its home; 0 means 2000"`
	ACME             string    `toml:"acme" doc:"directory URL of the ACME server for Caddy or Traefik; empty disables ACME"`
	ACMELifetime     string    `toml:"acme_lifetime,omitempty" doc:"for Traefik, how long the CA's certificates last, in whole hours such as 24h; empty means 90 days; run 'firebreak join' after a change"`
	ACMEPeers        *[]string `toml:"acme_peers,omitempty" doc:"names of the edges to which Caddy passes a challenge that it does not know; unset means all that joined with a token, [] none"`
	Certificates     string    `toml:"certificates" doc:"directory of your own certificates"`
	Settings         string    `toml:"settings" doc:"directory of your own settings for routes, in the proxy's language"`
	ReuseConnections bool      `toml:"reuse_connections" doc:"keep connections to machines open for further requests, which may then hang at a dead host"`
	IdleTimeout      string    `toml:"idle_timeout,omitempty" doc:"how long a request or stream may pass no data, from 1s to 24h; empty means 15m"`
	TrustedBalancers []string  `toml:"trusted_balancers,omitempty" doc:"IP addresses or CIDR ranges of balancers whose X-Forwarded-For, -Host and -Proto the proxy believes; for Traefik, run 'firebreak join' after a change"`
	Count            string    `toml:"count,omitempty" doc:"where the proxy and the edge meet to count requests: a loopback IP:port, or for HAProxy the path of a unix socket; Envoy needs none; 'firebreak join' sets it unless it is off"`
}

// CountOff as Proxy.Count keeps 'firebreak join' from turning counting on.
const CountOff = "off"

// ProxyKinds returns the values of proxy.kind.
func ProxyKinds() []string { return []string{"caddy", "traefik", "nginx", "haproxy", "envoy"} }

// SpeaksACME reports whether the proxy can get certificates by itself.
func (p Proxy) SpeaksACME() bool { return p.Kind == "caddy" || p.Kind == "traefik" }

// Check returns the first problem of the values, with the name of its key.
func (p Proxy) Check() error {
	var f findings
	p.check(&f)
	if len(f) == 0 {
		return nil
	}
	return fmt.Errorf("%s: %s", f[0].Key, f[0].Text)
}

func (p Proxy) check(f *findings) {
	if p.Kind == "" {
		if Render(reflect.ValueOf(p)) != Render(reflect.ValueOf(Proxy{})) {
			f.add("proxy.kind", errors.New("is missing: the other keys of [proxy] have no effect without it"))
		}
		return
	}
	f.oneOf("proxy.kind", p.Kind, ProxyKinds()...)
	f.add("proxy.http", checkPublicListener(p.HTTP))
	f.add("proxy.https", checkPublicListener(p.HTTPS))
	if p.HTTP != "" && p.HTTP == p.HTTPS {
		f.add("proxy.https", errors.New("is the same as proxy.http: give each listener its own port"))
	}
	f.add("proxy.health", p.checkHealth())
	f.add("proxy.private", p.checkPrivate())
	f.add("proxy.acme", p.checkACME())
	f.add("proxy.acme_lifetime", p.checkLifetime())
	f.add("proxy.certificates", checkProxyDirectory(p.Certificates))
	f.add("proxy.settings", checkProxyDirectory(p.Settings))
	if n := p.MaxForeignRoutes; n < 0 || n > route.MaxOfRegion {
		f.add("proxy.max_foreign_routes", fmt.Errorf("%d: want 1 to %d, or 0 for the default", n, route.MaxOfRegion))
	}
	f.add("proxy.idle_timeout", checkIdleTimeout(p.IdleTimeout))
	f.add("proxy.count", p.checkCount())
	for _, balancer := range p.TrustedBalancers {
		f.add("proxy.trusted_balancers", checkBalancer(balancer))
	}
	for _, domain := range p.Domains {
		_, err := route.ParseDomain(domain)
		f.add("proxy.domains", err)
	}
}

func checkPublicListener(address string) error {
	if address == "" {
		return nil
	}
	full := address
	if strings.HasPrefix(address, ":") {
		full = "0.0.0.0" + address
	}
	if at, err := netip.ParseAddrPort(full); err != nil || at.Port() == 0 || at.Addr().Zone() != "" {
		return fmt.Errorf("%q: want a port with an optional IP address, such as :80 or 192.0.2.1:80", address)
	}
	return nil
}

func (p Proxy) checkHealth() error {
	port := p.Health[strings.LastIndexByte(p.Health, ':')+1:]
	for _, other := range []string{p.HTTP, p.HTTPS, p.Private} {
		if strings.HasSuffix(other, ":"+port) {
			return fmt.Errorf("%q has the port of another listener: give it its own, such as :7780", p.Health)
		}
	}
	return checkPublicListener(p.Health)
}

func (p Proxy) checkPrivate() error {
	at, err := netip.ParseAddrPort(p.Private)
	switch {
	case p.Private == "":
	case err != nil || at.Port() == 0 || at.Addr().Zone() != "":
		return fmt.Errorf("%q: want an IP address and a port, such as 169.254.77.1:80", p.Private)
	case at.Addr().Unmap().IsUnspecified():
		return fmt.Errorf("%q would make every app public: use an address that only your apps can reach", p.Private)
	case p.Private == p.HTTP || p.Private == p.HTTPS:
		return fmt.Errorf("%q is also a public listener: use an address that only your apps can reach", p.Private)
	}
	return nil
}

func (p Proxy) checkACME() error {
	u, err := url.Parse(p.ACME)
	switch {
	case p.ACME == "":
	case !p.SpeaksACME():
		return fmt.Errorf("%s does not speak ACME: use caddy or traefik, or put your own certificates in proxy.certificates", p.Kind)
	case err != nil || u.Scheme != "https" || u.Host == "" || !isProxyWord(p.ACME):
		return fmt.Errorf("%q: want the URL of an ACME directory, such as https://ca.example.com/directory", p.ACME)
	}
	return nil
}

func (p Proxy) checkLifetime() error {
	d, err := time.ParseDuration(p.ACMELifetime)
	switch {
	case p.ACMELifetime == "":
	case p.Kind != "traefik":
		return errors.New("only Traefik must be told the lifetime of its certificates: remove this key")
	case err != nil || d < time.Hour || d%time.Hour != 0:
		return fmt.Errorf("%q: want whole hours, such as 24h", p.ACMELifetime)
	}
	return nil
}

func (p Proxy) checkCount() error {
	const maxSocketPath = 97 // HAProxy binds a longer name first
	at, err := netip.ParseAddrPort(p.Count)
	switch {
	case p.Count == "":
	case p.Kind == "envoy":
		return errors.New("envoy reports its requests by xDS: remove this key")
	case p.Count == CountOff:
	case p.Kind == "haproxy":
		if checkProxyDirectory(p.Count) != nil || len(p.Count) > maxSocketPath {
			return fmt.Errorf("%q: want off, or a short absolute path such as /run/haproxy-firebreak.sock", p.Count)
		}
	case err != nil || at.Port() == 0 || !at.Addr().IsLoopback() || at.Addr().Zone() != "":
		return fmt.Errorf("%q: want off, or a loopback address such as 127.0.0.1:7704", p.Count)
	}
	return nil
}

func checkIdleTimeout(text string) error {
	d, err := time.ParseDuration(text)
	if text != "" && (err != nil || d < time.Second || d > 24*time.Hour || d%time.Second != 0) {
		return fmt.Errorf("%q: want whole seconds from 1s to 24h, such as 90s or 1h", text)
	}
	return nil
}

// checkBalancer refuses what the proxies would read in different ways, such as an IPv4 address in IPv6 form.
func checkBalancer(text string) error {
	address, _, isRange := strings.Cut(text, "/")
	ip, err := netip.ParseAddr(address)
	if isRange {
		_, err = netip.ParsePrefix(text)
	}
	if err != nil || ip.Zone() != "" || ip.Is4In6() {
		return fmt.Errorf("%q: want an IP address or a CIDR range, such as 192.0.2.7 or 10.0.0.0/24", text)
	}
	return nil
}

func checkProxyDirectory(path string) error {
	if path != "" && (!filepath.IsAbs(path) || !isProxyWord(path)) {
		return fmt.Errorf("%q: want an absolute path without spaces or any of %s", path, proxySyntax)
	}
	return nil
}

// proxySyntax holds the characters that have a meaning in some proxy's
// configuration.
const proxySyntax = "\"'`\\;{}$#*"

// isProxyWord reports whether a template can print text without quoting it.
func isProxyWord(text string) bool {
	return !strings.ContainsAny(text, proxySyntax) &&
		!strings.ContainsFunc(text, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) })
}
