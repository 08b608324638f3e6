package config

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/home"
	"github.com/firebreak-dev/firebreak/internal/host/file/configfile"
)

// Edge is the configuration of an edge.
type Edge struct {
	Common
	Home            string     `toml:"home,omitempty" aka:"region" doc:"this edge's region; without one, a bad deploy in any region fails requests here"`
	Failover        *[]string  `toml:"failover" doc:"regions, in order, for the traffic that the home cannot serve; unset means all, [] none"`
	PrivateNetworks []string   `toml:"private_networks,omitempty" doc:"public CIDR ranges that a private network leads to; other regions get plain HTTP only there, and at private addresses"`
	Routers         []string   `toml:"routers" doc:"gRPC host:port of the routers"`
	Apps            []string   `toml:"apps" doc:"apps to list in templates and for Envoy, or \"*\" for all; the edge starts watching any other app at its first lookup"`
	Partial         bool       `toml:"partial" doc:"at startup, write output files and serve Envoy clusters even if a region is unreachable"`
	ProbeMachines   *bool      `toml:"probe_machines" doc:"try the ports of machines that nobody confirms, and avoid those that this host cannot reach; unset means true with a home or a proxy.kind"`
	ShortLived      bool       `toml:"short_lived" doc:"for containers and autoscaled hosts: the fleet forgets this edge when it stops, or is unreachable for ten minutes"`
	CertificateOnly bool       `toml:"certificate_only,omitempty" doc:"serve nothing, and only renew the certificate for a Go proxy, which then is this edge in the fleet"`
	Socket          string     `toml:"socket" doc:"unix socket of the local region node, for SQL in templates"`
	Proxy           Proxy      `toml:"proxy,omitempty"`
	DNS             DNS        `toml:"dns"`
	XDS             XDS        `toml:"xds"`
	Pools           Pools      `toml:"pools,omitempty"`
	Metrics         Metrics    `toml:"metrics"`
	Templates       []Template `toml:"template" doc:"one [[template]] per output file"`
}

// FailoverList returns the value of failover. It is nil only if the key is not set.
func (e *Edge) FailoverList() []string {
	if e.Failover == nil {
		return nil
	}
	return append([]string{}, *e.Failover...)
}

// Networks returns the value of private_networks.
func (e *Edge) Networks() []netip.Prefix {
	networks, _ := endpoint.ParseNetworks(e.PrivateNetworks) // check reports the error
	return networks
}

// NeverProbes reports whether probe_machines is false.
func (e *Edge) NeverProbes() bool { return e.ProbeMachines != nil && !*e.ProbeMachines }

// AlwaysProbes reports whether the edge probes even without a home. An edge with a [proxy] is known to share
// its proxy's network.
func (e *Edge) AlwaysProbes() bool {
	if e.ProbeMachines == nil {
		return e.Proxy.Kind != ""
	}
	return *e.ProbeMachines
}

// DNS configures the name server of an edge.
type DNS struct {
	Listen string `toml:"listen" doc:"IP:port of the DNS server (UDP and TCP); empty disables it"`
	Domain string `toml:"domain" doc:"DNS suffix: an app named web resolves as web.DOMAIN"`
	TTL    int    `toml:"ttl" doc:"TTL of answers, in seconds"`
	Rate   int    `toml:"rate" doc:"maximum queries per second per client address"`

	PrivatePort int `toml:"private_port" doc:"port of the resolver for containers, on the IP of proxy.private; 0 disables it"`
}

// XDS configures the xDS server of an edge.
type XDS struct {
	Listen         string `toml:"listen" doc:"loopback host:port for Envoy, proxyless gRPC and the call WatchPools; empty disables it"`
	MaxConnections int    `toml:"max_connections" doc:"maximum connections per Envoy and cluster; 0 means the default"`
	MaxRequests    int    `toml:"max_requests" doc:"maximum concurrent requests per client and cluster; 0 means the default"`
}

// Pools configures the call WatchPools of an edge.
type Pools struct {
	Socket string `toml:"socket" doc:"unix socket for the call WatchPools, which the edge also serves at xds.listen; empty disables it"`
	Routes bool   `toml:"routes" doc:"keep routes for the clients of WatchPools; an edge with proxy.kind always does"`
}

// Metrics configures the listener at which a Prometheus on another host reads an edge.
type Metrics struct {
	Listen    string `toml:"listen" doc:"host:port for /metrics, /livez and /readyz over mutual TLS; empty disables it"`
	Advertise string `toml:"advertise" doc:"host:port for Prometheus; the edge's certificate must name this host. Defaults to 'listen', with 0.0.0.0 replaced by the local address used to reach the router"`
}

// Template configures one file of an edge.
type Template struct {
	From    string `toml:"from" aka:"source,src" doc:"template file; reloaded when it changes"`
	To      string `toml:"to" aka:"destination,dest" doc:"output file"`
	Check   string `toml:"check" aka:"check_cmd" doc:"shell command that validates the new output file; {} stands for its path; without {}, the file is installed before the check"`
	Reload  string `toml:"reload" aka:"command,exec,reload_cmd" doc:"shell command that reloads the proxy"`
	Timeout string `toml:"timeout" aka:"command_timeout" doc:"time limit for each 'check' or 'reload' command; defaults to 30s"`

	MinInterval string `toml:"min_interval" aka:"wait" doc:"minimum time between reloads"`
}

// ParseTimeout parses timeout. It returns zero if the key is empty.
func (t Template) ParseTimeout() (time.Duration, error) {
	if t.Timeout == "" {
		return 0, nil
	}
	d, err := time.ParseDuration(t.Timeout)
	if err != nil || d <= 0 {
		return 0, fmt.Errorf("%q: want a positive duration, such as 30s", t.Timeout)
	}
	return d, nil
}

// ParseMinInterval parses min_interval. It returns zero if the key is empty.
func (t Template) ParseMinInterval() (time.Duration, error) {
	d, err := time.ParseDuration(cmp.Or(t.MinInterval, "0"))
	if err != nil || d < 0 {
		return 0, fmt.Errorf("%q: want a duration of 0 or more, such as 5s", t.MinInterval)
	}
	return d, nil
}

func (e *Edge) check() []configfile.Problem {
	f := e.findings()
	if e.Control != "" {
		f.add("control", errors.New("an edge has no kill switches: remove this key"))
	}
	f.add("home", home.Check(e.Home))
	f.add("failover", home.CheckFailover(e.Home, e.FailoverList()))
	_, err := endpoint.ParseNetworks(e.PrivateNetworks)
	f.add("private_networks", err)
	if len(e.Routers) == 0 {
		f.add("routers", errors.New("is missing: an edge needs the addresses of the routers"))
	}
	f.addresses("routers", e.Routers)
	for _, app := range e.Apps {
		if app != fleet.AllApps {
			f.add("apps", fleet.App(app).Check())
		}
	}
	e.Proxy.check(&f)
	e.DNS.check(&f)
	e.XDS.check(&f)
	f.socket("pools.socket", e.Pools.Socket)
	if e.Pools.Routes && e.XDS.Listen == "" && e.Pools.Socket == "" {
		f.add("pools.routes", errors.New("has no effect: also set pools.socket or xds.listen"))
	}
	e.Metrics.check(&f)
	for i, t := range e.Templates {
		t.check(&f, fmt.Sprintf("template[%d]", i+1))
	}
	switch idle := e.DNS.Listen == "" && e.XDS.Listen == "" && e.Pools.Socket == "" && len(e.Templates) == 0; {
	case idle && !e.CertificateOnly:
		f.add("template", errors.New("is missing: an edge needs a [[template]], dns.listen, xds.listen or pools.socket"))
	case !idle && e.CertificateOnly:
		f.add("certificate_only", errors.New("is set, so this edge serves nothing: remove this key, or the edge's templates and listeners"))
	}
	return f
}

func (d DNS) check(f *findings) {
	if at, err := netip.ParseAddrPort(d.Listen); d.Listen != "" && err != nil {
		f.add("dns.listen", fmt.Errorf("%q: want an IP address and a port, such as 127.0.0.1:7753", d.Listen))
	} else if at.Addr().IsUnspecified() {
		f.add("dns.listen", fmt.Errorf("%q: use a specific address of this host, so that replies come from the address that was queried", d.Listen))
	}
	f.add("dns.domain", fleet.CheckDomain(d.Domain))
	if d.TTL < 0 || d.TTL > 3600 {
		f.add("dns.ttl", fmt.Errorf("%d: want 0 to 3600 seconds", d.TTL))
	}
	if d.PrivatePort < 0 || d.PrivatePort > 65535 {
		f.add("dns.private_port", fmt.Errorf("%d: want a port such as 53, or 0 for no resolver", d.PrivatePort))
	}
	if d.Rate < 1 {
		f.add("dns.rate", fmt.Errorf("%d: want at least 1", d.Rate))
	}
}

func (x XDS) check(f *findings) {
	f.loopback("xds.listen", x.Listen)
	limit := func(key string, n int) {
		if n < 0 || n > math.MaxInt32 {
			f.add(key, fmt.Errorf("%d: want 1 to %d, or 0 for the default", n, math.MaxInt32))
		}
	}
	limit("xds.max_connections", x.MaxConnections)
	limit("xds.max_requests", x.MaxRequests)
}

func (m Metrics) check(f *findings) {
	if m.Advertise != "" {
		f.need("metrics.listen", m.Listen)
		f.dialable("metrics.advertise", m.Advertise)
	}
	if m.Listen != "" {
		_, _, err := splitAddress(m.Listen)
		f.add("metrics.listen", err)
	}
}

func (t Template) check(f *findings, table string) {
	for _, path := range [][2]string{{"from", t.From}, {"to", t.To}} {
		if path[1] == "" {
			f.add(table, errors.New(path[0]+" is missing"))
		}
		f.shellPath(table+"."+path[0], path[1])
	}
	_, err := t.ParseTimeout()
	f.add(table+".timeout", err)
	_, err = t.ParseMinInterval()
	f.add(table+".min_interval", err)
}
