package template

import (
	"cmp"
	"net"
	"net/netip"
	"os"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
)

// Proxy is the table [proxy] of the edge's configuration, as templates see it.
type Proxy struct {
	Kind, ACME           string
	HTTP, HTTPS, Private *Listener // nil for none
	Health               *Listener // of the health URL; nil for none
	ReuseConnections     bool
	IdleSeconds          int            // how long a request or stream may pass no data
	Balancers            []netip.Prefix // may state the address, host and scheme of a client
	DNS                  string         // IP:port at which the proxy reaches the edge's DNS server; empty for none
	Domain               string         // of that server, without a final dot
}

// RemovedHeaders returns the headers that no client may send to an app.
func (Proxy) RemovedHeaders() []string { return backend.RemovedHeaders }

// IPv6 reports whether this host's kernel has IPv6. Without it, a proxy cannot listen on [::].
func (Proxy) IPv6() bool {
	_, err := os.Stat("/proc/net/if_inet6")
	return err == nil
}

// Listener is an address of the proxy.
type Listener struct {
	IP   string // empty for all addresses
	Port string
}

// String returns [IP]:port.
func (l Listener) String() string { return net.JoinHostPort(l.IP, l.Port) }

func listenerOf(address string) *Listener {
	ip, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil
	}
	return &Listener{IP: ip, Port: port}
}

func (c Config) domain() string {
	return cmp.Or(strings.ToLower(strings.Trim(c.DNSDomain, ".")), route.PrivateDomain)
}

func (p *pass) proxy() Proxy {
	cfg := p.inputs.cfg
	out := Proxy{
		Kind: cfg.Proxy.Kind, ACME: cfg.Proxy.ACME, ReuseConnections: cfg.Proxy.ReuseConnections, DNS: cfg.DNS, Domain: cfg.domain(),
		HTTP: listenerOf(cfg.Proxy.HTTP), HTTPS: listenerOf(cfg.Proxy.HTTPS), Private: listenerOf(cfg.Proxy.Private),
		IdleSeconds: int(cfg.Proxy.Idle().Seconds()), Balancers: cfg.Proxy.Balancers(), Health: listenerOf(cfg.Proxy.Health),
	}
	if dns, err := netip.ParseAddrPort(cfg.DNS); err == nil && dns.Addr().IsUnspecified() {
		out.DNS = netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), dns.Port()).String()
	}
	return out
}
