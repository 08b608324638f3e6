// Package certwatch finds the warnings about the certificates of an edge's routes.
//
// It reads the user's own certificates from their directory. Package acmeorder knows those from ACME.
package certwatch

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/internal/host/timing/beat"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
	"github.com/firebreak-dev/firebreak/router/edge/internal/certdir"
)

const (
	lookEvery = time.Second
	grace     = 5 * time.Minute // how long a host may lack a certificate
	maxFiles  = 5               // that get a warning of one cause; a router keeps 16 warnings of an edge
)

// Causes are those of a Watcher's warnings.
var Causes = []alarm.Cause{alarm.HTTPSMissing, alarm.HTTPSNotIssued, alarm.HTTPSExpires, alarm.ChainMissing}

// Config configures a Watcher.
type Config struct {
	Proxy        backend.Proxy
	Home         string              // the routes of this region come first; empty for none
	Routes       func() *route.Table // required
	Certificates func() *certdir.Set // returns nil until they are read; required
	NotIssued    func() []string     // returns the hosts for which ACME fails; required
}

// Result is what a Watcher has found. It is never modified.
type Result struct {
	Warnings alarm.Findings
	Counts   map[alarm.Cause]int // of host names or files, also of those that no warning names
}

// Watcher watches the certificates of one proxy. Safe for concurrent use.
type Watcher struct {
	// Set by New, then constant.
	cfg Config

	result atomic.Pointer[Result]

	// Owned by Run.
	table *route.Table
	set   *certdir.Set
	hosts []host // those of table that have neither ACME nor a certificate in set; the home's first
}

// host is a host name or wildcard without a certificate.
type host struct {
	name  string
	since time.Time
}

// New returns a Watcher.
func New(cfg Config) *Watcher {
	w := &Watcher{cfg: cfg}
	w.result.Store(&Result{})
	return w
}

// Result returns the result of the last look.
func (w *Watcher) Result() *Result { return w.result.Load() }

// Run watches until ctx ends, and then returns nil. It returns at once if the proxy has no HTTPS listener.
func (w *Watcher) Run(ctx context.Context) error {
	for w.cfg.Proxy.HTTPS != "" {
		if set := w.cfg.Certificates(); set != nil {
			w.updateHosts(w.cfg.Routes(), set, time.Now())
			w.result.Store(w.judge(time.Now()))
		}
		select {
		case <-beat.Next(lookEvery):
		case <-ctx.Done():
			return nil
		}
	}
	return nil
}

// updateHosts keeps the state of the hosts that stay. A proxy with neither ACME nor a certificate is meant
// to serve plain HTTP, as behind a balancer.
func (w *Watcher) updateHosts(table *route.Table, set *certdir.Set, now time.Time) {
	if table == w.table && set == w.set {
		return
	}
	w.table = table
	w.set = set
	since := map[string]time.Time{}
	for _, h := range w.hosts {
		since[h.name] = h.since
	}
	w.hosts = nil
	if w.cfg.Proxy.ACME == "" && len(set.All()) == 0 {
		return
	}
	hosts := map[bool][]host{}
	for _, site := range table.Sites() {
		byACME := w.cfg.Proxy.ACME != "" && !strings.HasPrefix(site.Host, "*.")
		vacant := !slices.ContainsFunc(site.Routes, func(r route.Route) bool { return !r.Vacant() })
		if byACME || vacant || set.For(site.Host) != nil || strings.HasSuffix("."+site.Host, ".localhost") {
			continue
		}
		atHome := slices.ContainsFunc(site.Routes, func(r route.Route) bool { return r.Region == w.cfg.Home })
		hosts[atHome] = append(hosts[atHome], host{site.Host, cmp.Or(since[site.Host], now)})
	}
	w.hosts = append(hosts[true], hosts[false]...)
}

func (w *Watcher) judge(now time.Time) *Result {
	var missing []string
	for _, h := range w.hosts {
		if now.Sub(h.since) >= grace {
			missing = append(missing, h.name)
		}
	}
	notIssued := w.cfg.NotIssued()
	expiring := w.set.Expiring(now)
	incomplete := w.set.Incomplete()
	r := &Result{Counts: map[alarm.Cause]int{
		alarm.HTTPSMissing: len(missing), alarm.HTTPSNotIssued: len(notIssued), alarm.HTTPSExpires: len(expiring), alarm.ChainMissing: len(incomplete),
	}}
	if len(missing) > 0 {
		r.Warnings.Raise(alarm.HTTPSMissing, alarm.Args{"hosts": alarm.JoinNames(missing)})
	}
	if len(notIssued) > 0 {
		r.Warnings.Raise(alarm.HTTPSNotIssued, alarm.Args{"hosts": alarm.JoinNames(notIssued)})
	}
	for _, c := range expiring[:min(len(expiring), maxFiles)] {
		r.Warnings.Raise(alarm.HTTPSExpires, alarm.Args{
			"file": c.Path, "hosts": alarm.JoinNames(w.set.NamesOf(c)), "time": c.NotAfter.UTC().Format(time.RFC3339),
		})
	}
	for _, path := range incomplete[:min(len(incomplete), maxFiles)] {
		r.Warnings.Raise(alarm.ChainMissing, alarm.Args{"file": path})
	}
	return r
}
