package config

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/configfile"
)

// Edge is the configuration of an edge.
type Edge struct {
	Common
	Routers    []string   `toml:"routers" doc:"host:port of the routers' gRPC"`
	Apps       []string   `toml:"apps" doc:"apps that templates and Envoy list, or \"*\" for all of the fleet; any other app is watched from the first question for it"`
	Partial    bool       `toml:"partial" doc:"write the first files and clusters although a region is silent; they may lack its machines"`
	ShortLived bool       `toml:"short_lived" doc:"for containers and autoscaled hosts: the fleet forgets this edge when it stops, or ten minutes after it was last seen; otherwise it is missed until firebreak edge forget"`
	Socket     string     `toml:"socket" doc:"unix socket of this host's region node, for SQL in templates; empty for none"`
	DNS        DNS        `toml:"dns"`
	XDS        XDS        `toml:"xds"`
	Metrics    Metrics    `toml:"metrics"`
	Templates  []Template `toml:"template" doc:"a file that is kept up to date; one [[template]] for each"`
}

// DNS configures the name server of an edge.
type DNS struct {
	Listen string `toml:"listen" doc:"IP:port of the name server, for UDP and TCP; empty for none"`
	Domain string `toml:"domain" doc:"the app web has the name web.DOMAIN"`
	TTL    int    `toml:"ttl" doc:"seconds for which clients may keep an answer"`
	Rate   int    `toml:"rate" doc:"questions a second that one address may ask"`
}

// XDS configures the xDS server of an edge.
type XDS struct {
	Listen         string `toml:"listen" doc:"host:port of loopback for Envoy and proxyless gRPC; empty for none"`
	MaxConnections int    `toml:"max_connections" doc:"connections that one Envoy may open to the machines of a cluster; 0 means the default"`
	MaxRequests    int    `toml:"max_requests" doc:"requests that one Envoy or gRPC client may have open to a cluster; 0 means the default"`
}

// Metrics configures the listener at which a Prometheus on another host reads an edge.
type Metrics struct {
	Listen    string `toml:"listen" doc:"host:port for /metrics, /livez and /readyz, by HTTPS and only for certificates of the fleet; empty for none"`
	Advertise string `toml:"advertise" doc:"host:port that Prometheus dials; the edge's certificate must name this host. Empty means what is bound, and for 0.0.0.0 the address from which the edge calls its router"`
}

// Template configures one file of an edge.
type Template struct {
	From    string `toml:"from" aka:"source,src" doc:"the template; it is read again when it changes"`
	To      string `toml:"to" aka:"destination,dest" doc:"the file to write"`
	Check   string `toml:"check" aka:"check_cmd" doc:"shell command that fails for a bad file; {} stands for the new file, and without {} that is already in its place; empty for none"`
	Reload  string `toml:"reload" aka:"command,exec,reload_cmd" doc:"shell command that makes the proxy read the file; empty for none"`
	Timeout string `toml:"timeout" aka:"command_timeout" doc:"time after which a command is killed; empty means 30s"`

	MinInterval string `toml:"min_interval" aka:"wait" doc:"least time between two reloads; empty for none"`
}

// ParseTimeout parses timeout. It returns zero if the key is empty.
func (t Template) ParseTimeout() (time.Duration, error) {
	if t.Timeout == "" {
		return 0, nil
	}
	d, err := time.ParseDuration(t.Timeout)
	if err != nil || d <= 0 {
		return 0, fmt.Errorf("%q: want a time above 0, such as 30s", t.Timeout)
	}
	return d, nil
}

// ParseMinInterval parses min_interval. It returns zero if the key is empty.
func (t Template) ParseMinInterval() (time.Duration, error) {
	d, err := time.ParseDuration(cmp.Or(t.MinInterval, "0"))
	if err != nil || d < 0 {
		return 0, fmt.Errorf("%q: want a time of 0 or more, such as 5s", t.MinInterval)
	}
	return d, nil
}

func (e *Edge) check() []configfile.Problem {
	f := e.findings()
	if e.Control != "" {
		f.add("control", errors.New("an edge has no kill switches: leave the key out"))
	}
	if len(e.Routers) == 0 {
		f.add("routers", errors.New("is missing: an edge follows a router"))
	}
	f.addresses("routers", e.Routers)
	for _, app := range e.Apps {
		if app != fleet.AllApps {
			f.add("apps", fleet.App(app).Check())
		}
	}
	e.DNS.check(&f)
	e.XDS.check(&f)
	e.Metrics.check(&f)
	for i, t := range e.Templates {
		t.check(&f, fmt.Sprintf("template[%d]", i+1))
	}
	if e.DNS.Listen == "" && e.XDS.Listen == "" && len(e.Templates) == 0 {
		f.add("template", errors.New("is missing: an edge needs a [[template]], dns.listen or xds.listen"))
	}
	return f
}

func (d DNS) check(f *findings) {
	if at, err := netip.ParseAddrPort(d.Listen); d.Listen != "" && err != nil {
		f.add("dns.listen", fmt.Errorf("%q: want an IP address and a port, such as 127.0.0.1:7753", d.Listen))
	} else if at.Addr().IsUnspecified() {
		f.add("dns.listen", fmt.Errorf("%q: name one address of this host, so that answers come from the address that was asked", d.Listen))
	}
	f.add("dns.domain", fleet.CheckDomain(d.Domain))
	if d.TTL < 0 || d.TTL > 3600 {
		f.add("dns.ttl", fmt.Errorf("%d: want 0 to 3600 seconds", d.TTL))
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
