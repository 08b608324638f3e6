package config

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/address"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/file/configfile"
)

// findings collects the problems of a file's values.
type findings []configfile.Problem

func (f *findings) add(key string, err error) {
	if err != nil {
		*f = append(*f, configfile.Problem{Key: key, Text: err.Error()})
	}
}

// need reports a key that must be set and is empty.
func (f *findings) need(key, value string) {
	if value == "" {
		f.add(key, errors.New("is missing"))
	}
}

func (f *findings) oneOf(key, value string, words ...string) {
	if !slices.Contains(words, value) {
		f.add(key, fmt.Errorf("%q: want %s", value, strings.Join(words, " or ")))
	}
}

// shellPaths reports paths that begin with ~ or $. Only shells expand these;
// the process would create a directory named ~ or $HOME.
func shellPaths(file File) (out findings) {
	for _, x := range configfile.Fields(file) {
		if text, ok := x.Value.Interface().(string); ok {
			out.shellPath(x.Key, text)
		}
	}
	return out
}

func (f *findings) shellPath(key, text string) {
	if strings.HasPrefix(text, "~") || strings.HasPrefix(text, "$") {
		f.add(key, fmt.Errorf("%q: ~ and variables are not expanded: use an absolute path", text))
	}
}

// sharedPorts reports TCP listeners that cannot both be opened.
func sharedPorts(file File) (out findings) {
	type listener struct{ key, host string }
	byPort := map[uint16][]listener{}
	for _, x := range configfile.Fields(file) {
		if x.Key != "admin" && x.Key != "probes" && !strings.HasSuffix(x.Key, ".listen") || x.Key == "gossip.listen" { // gossip uses UDP
			continue
		}
		host, port, err := splitAddress(x.Value.String())
		if err != nil || port == 0 {
			continue
		}
		if host == "localhost" {
			host = "127.0.0.1"
		} else if unspecified(host) {
			host = ""
		}
		if i := slices.IndexFunc(byPort[port], func(l listener) bool { return l.host == host || l.host == "" || host == "" }); i >= 0 {
			out.add(x.Key, fmt.Errorf("%s also uses port %d: give each listener its own port", byPort[port][i].key, port))
		}
		byPort[port] = append(byPort[port], listener{x.Key, host})
	}
	return out
}

// dialable checks a host:port to which others connect.
func (f *findings) dialable(key, value string) { f.add(key, CheckDialable(value)) }

// CheckDialable returns an error if nobody can connect to s, which should be
// host:port.
func CheckDialable(s string) error {
	host, port, err := splitAddress(s)
	switch {
	case err != nil:
		return err
	case host == "" || unspecified(host):
		return fmt.Errorf("%q: other hosts cannot connect to an unspecified address", s)
	case port == 0:
		return fmt.Errorf("%q: other hosts cannot connect to port 0", s)
	}
	return nil
}

// listen checks the host:port that a listener binds and the one that it
// advertises.
func (f *findings) listen(table, listen, advertise string) {
	f.need(table+".listen", listen)
	if advertise != "" {
		f.dialable(table+".advertise", advertise)
	}
	if listen == "" {
		return
	}
	host, _, err := splitAddress(listen)
	f.add(table+".listen", err)
	if err == nil && (host == "" || unspecified(host)) && advertise == "" {
		f.add(table+".advertise", fmt.Errorf("is missing: other hosts cannot connect to %q", listen))
	}
}

func (f *findings) addresses(key string, list []string) {
	seen := map[string]bool{}
	for _, a := range list {
		f.dialable(key, a)
		if seen[a] {
			f.add(key, fmt.Errorf("%q is listed twice", a))
		}
		seen[a] = true
	}
}

func splitAddress(s string) (host string, port uint16, err error) {
	host, p, err := net.SplitHostPort(s)
	if err != nil {
		how := ""
		if strings.Contains(s, "://") {
			how = ", without a scheme"
		} else if strings.Count(s, ":") > 1 {
			how = ", and brackets around an IPv6 address: [::1]:7601"
		}
		return "", 0, fmt.Errorf("%q: want host:port%s", s, how)
	}
	n, err := strconv.ParseUint(p, 10, 16)
	if err != nil {
		return "", 0, fmt.Errorf("%q: port %q is not in 0..65535", s, p)
	}
	return host, uint16(n), nil
}

func unspecified(host string) bool {
	ip := net.ParseIP(host)
	return ip != nil && ip.IsUnspecified()
}

func (c *Common) findings() findings {
	var f findings
	f.add("fleet", fleet.CheckFleet(c.Fleet))
	f.add("node", fleet.Worker(c.Node).Check())
	if c.Locality != "" {
		f.add("locality", fleet.CheckLocality(c.Locality))
	}
	f.need("data", c.Data)
	f.need("tls.cert", c.TLS.Cert)
	f.need("tls.key", c.TLS.Key)
	f.need("tls.ca", c.TLS.CA)
	c.Log.check(&f)
	f.loopback("admin", c.Admin)
	f.probes(c.Probes)
	return f
}

func (f *findings) probes(address string) {
	if address != "" {
		_, _, err := splitAddress(address)
		f.add("probes", err)
	}
}

func (l Log) check(f *findings) {
	var level slog.Level
	if err := level.UnmarshalText([]byte(l.Level)); err != nil {
		f.oneOf("log.level", l.Level, "debug", "info", "warn", "error")
	}
	f.oneOf("log.format", l.Format, "text", "json")
}

// loopback checks the address of a listener that does not authenticate its
// callers.
func (f *findings) loopback(key, address string) {
	if address == "" {
		return
	}
	inside, err := isLoopback(address)
	if err == nil && !inside {
		err = fmt.Errorf("%q is not a loopback address", address)
		if key == "admin" {
			err = fmt.Errorf("%w: for probes and metrics from other hosts, set the key 'probes'", err)
		}
	}
	f.add(key, err)
}

func isLoopback(address string) (bool, error) {
	host, _, err := splitAddress(address)
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback(), err
}

func (g Gossip) check(f *findings) {
	f.listen("gossip", g.Listen, g.Advertise)
	f.addresses("gossip.seeds", g.Seeds)
	_, err := g.ProbeInterval()
	f.add("gossip.probe_interval", err)
}

func (r *Region) check() []configfile.Problem {
	f := r.findings()
	f.add("region", fleet.Region(r.Region).Check())
	_, err := ParseGeneration(r.Generation)
	f.add("generation", err)
	f.oneOf("durability", r.Durability, "fsync", "os")
	if r.RewriteMbit < 1 {
		f.add("rewrite_mbit", fmt.Errorf("%d: want at least 1; to lift the limit, set a large value such as 100000", r.RewriteMbit))
	}
	if r.Gateway != nil && *r.Gateway && len(r.Globals) == 0 {
		f.add("globals", errors.New("is missing: a gateway needs the addresses of the global nodes"))
	}
	f.addresses("globals", r.Globals)
	r.Gossip.check(&f)
	f.listen("grpc", r.GRPC.Listen, r.GRPC.Advertise)
	r.HTTP.check(&f, "write")
	r.Postgres.check(&f, "postgres")
	Postgres(r.PostgresReadOnly).check(&f, "postgres_read_only")
	r.Checkpoint.check(&f)
	f.socket("socket", r.Socket)
	return f
}

func (c Checkpoint) check(f *findings) {
	if c.Dir != "" {
		_, err := address.Parse(c.Dir)
		f.add("checkpoint.dir", err)
	}
	const mostMB = 1_000_000_000
	if c.MaxMB < 0 || c.MaxMB > mostMB {
		f.add("checkpoint.max_mb", fmt.Errorf("%d: want a size in MB from 1 to %d, or 0 for the default", c.MaxMB, mostMB))
	}
}

// check requires a token if other hosts can reach the listener. what names what
// callers could do without one.
func (h HTTP) check(f *findings, what string) {
	if !h.TLS || h.Listen == "" {
		f.loopback("http.listen", h.Listen)
		return
	}
	inside, err := isLoopback(h.Listen)
	f.add("http.listen", err)
	if err == nil && !inside && h.TokenFile == "" {
		f.add("http.token_file", fmt.Errorf("is missing: anyone who can reach %s could %s", h.Listen, what))
	}
}

// maxSocket is the longest path of a unix socket on Linux, in bytes.
const maxSocket = 107

func (f *findings) socket(key, path string) {
	if len(path) > maxSocket {
		f.add(key, fmt.Errorf("path of %d bytes is over the limit of %d", len(path), maxSocket))
	}
}

func (g *Global) check() []configfile.Problem {
	f := g.findings()
	f.oneOf("durability", g.Durability, "fsync", "os")
	f.oneOf("brake", g.Brake, "enforce", "observe")
	g.Checkpoint.check(&f)
	g.Gossip.check(&f)
	f.listen("grpc", g.GRPC.Listen, g.GRPC.Advertise)
	return f
}

func (r *Router) check() []configfile.Problem {
	f := r.findings()
	if len(r.Globals) == 0 {
		f.add("globals", errors.New("is missing: a router needs the addresses of the global nodes"))
	}
	f.addresses("globals", r.Globals)
	f.addresses("routers", r.Routers)
	f.listen("grpc", r.GRPC.Listen, r.GRPC.Advertise)
	HTTP{Listen: r.HTTP.Listen, TLS: r.HTTP.TLS, TokenFile: r.HTTP.TokenFile}.check(&f, "read")
	r.Postgres.check(&f, "postgres")
	return f
}
