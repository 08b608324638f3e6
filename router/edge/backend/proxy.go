package backend

import (
	"net/netip"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/route"
)

const defaultIdle = 15 * time.Minute

// Proxy says how an edge's proxy serves routes. It has the keys of the table [proxy] in the edge's
// configuration.
type Proxy struct {
	Kind             string // caddy, traefik, nginx, haproxy or envoy
	HTTP             string // [IP]:port; empty for none, as for the next three
	HTTPS            string
	Health           string
	Private          string
	Domains          []string  // as in catalog.Config
	MaxForeignRoutes int       // see ForeignLimit
	ACME             string    // directory URL; empty for no ACME
	ACMELifetime     string    // see Lifetime
	ACMEPeers        *[]string // names of the edges that may answer a challenge; nil means all that have joined
	Certificates     string    // directory; empty for none
	Settings         string    // directory; empty for none
	ReuseConnections bool      // although requests may then hang at a dead host
	IdleTimeout      string    // see Idle
	TrustedBalancers []string  // see Balancers
	Count            string    // see CountAt
}

// CountAt returns where the proxy and the edge meet to count requests, or "" if they do not count.
func (p Proxy) CountAt() string {
	if p.Count == "off" {
		return ""
	}
	return p.Count
}

// IsPublic reports whether the proxy serves routes, and not only calls between apps.
func (p Proxy) IsPublic() bool { return p.HTTP != "" || p.HTTPS != "" }

// Idle returns how long a request or stream may pass no data.
func (p Proxy) Idle() time.Duration {
	if idle, err := time.ParseDuration(p.IdleTimeout); err == nil {
		return idle
	}
	return defaultIdle
}

// Lifetime returns how long the certificates from ACME last, or zero if the user has not said that.
func (p Proxy) Lifetime() time.Duration {
	lifetime, _ := time.ParseDuration(p.ACMELifetime) // an error gives zero
	return lifetime
}

// Serves reports whether a host name is in the proxy's domains.
func (p Proxy) Serves(host string) bool { return route.Edge{Domains: p.parsedDomains()}.Serves(host) }

// Balancers returns the senders that may state the address, host and scheme of a client. Each range
// appears once.
func (p Proxy) Balancers() (ranges []netip.Prefix) {
	for _, text := range p.TrustedBalancers {
		prefix, _ := netip.ParsePrefix(text)
		if ip, err := netip.ParseAddr(text); err == nil {
			prefix = netip.PrefixFrom(ip, ip.BitLen())
		}
		if prefix.IsValid() && !slices.Contains(ranges, prefix.Masked()) {
			ranges = append(ranges, prefix.Masked())
		}
	}
	return ranges
}

func (p Proxy) parsedDomains() (domains []string) {
	for _, text := range p.Domains {
		if domain, err := route.ParseDomain(text); err == nil {
			domains = append(domains, domain)
		}
	}
	return domains
}
