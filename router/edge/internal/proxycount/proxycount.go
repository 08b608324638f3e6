// Package proxycount learns from nginx, Caddy, HAProxy and Traefik how many requests each machine has got,
// and how many of them were errors.
//
// No proxy ever waits for it. nginx and Caddy send a UDP datagram for each request, which the kernel drops if
// the edge hangs. HAProxy and Traefik only keep counters, which the edge reads each second. Requests that end
// while the edge is down are not counted.
//
// A proxy reports the names in its configuration, such as that of a backend. [Config.Lookup] says what they stand
// for, and all other names are ignored.
package proxycount

import (
	"context"
	"fmt"
	"net/netip"
)

// Target is what a name in the proxy's configuration stands for.
type Target struct {
	App     string
	Machine netip.AddrPort // zero unless the name is that of one machine
}

// Config configures a Source. All fields are required.
type Config struct {
	Kind    string // nginx, caddy, haproxy or traefik
	Address string // the path of a unix socket for HAProxy, and otherwise IP:port
	Key     string // a line of nginx or Caddy counts only with this secret, because any local user can send one

	Wired    func() bool     // reports whether the proxy's files have it count; until then, it is asked nothing
	Reloaded <-chan struct{} // gets a value after each reload, so that no process of HAProxy is missed
	Lookup   func(name string) (Target, bool)
	Count    func(app string, at netip.AddrPort, requests, errors uint64) // as catalog.Client.Count
}

// countAlike counts requests that have all failed, or all succeeded.
func (c Config) countAlike(app string, at netip.AddrPort, requests uint64, failed bool) {
	var errors uint64
	if failed {
		errors = requests
	}
	c.Count(app, at, requests, errors)
}

// Source is the counts of one proxy. Safe for concurrent use.
type Source interface {
	// Run passes counts on until ctx ends, and then closes the source and returns nil.
	Run(ctx context.Context) error
	// Close is for a source that will not run.
	Close() error
	// Err returns why the source gets no counts now, with the remedy. A proxy without requests is no error.
	Err() error
}

// Open returns the source for a proxy.
func Open(cfg Config) (Source, error) {
	switch cfg.Kind {
	case "nginx":
		return openLog(cfg, parseNginx)
	case "caddy":
		return openLog(cfg, parseCaddy)
	case "haproxy":
		p := newPoller(&haproxy{cfg: cfg}, cfg.Wired, "cannot read HAProxy's counters: %w: start HAProxy, and let its configuration load the routes")
		p.early = cfg.Reloaded
		return p, nil
	case "traefik":
		return newPoller(newTraefik(cfg), cfg.Wired, "cannot read Traefik's counters: %w: run 'firebreak join --proxy traefik' again, and restart Traefik"), nil
	}
	return nil, fmt.Errorf("%s does not count by proxy.count: remove that key", cfg.Kind)
}

// gaveUp is the status that proxies log for a request whose client has left before the answer.
const gaveUp = 499

func isError(status int) bool { return status >= gaveUp }

// growth returns by how much a counter has grown. One that has shrunk has begun again at zero.
func growth(before, now uint64) uint64 {
	if now < before {
		return now
	}
	return now - before
}
