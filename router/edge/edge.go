// Package edge is the process that runs beside a proxy. It embeds a catalog, and tells the
// proxy the same map in the proxy's own language: files from templates, DNS, xDS or a stream of pools. It has no
// map of its own, so it inherits the catalog's guarantees: every endpoint stays while routers,
// global nodes and regions are down, and over its own restart.
//
// An update of a machine takes this path through an edge:
//
//	catalog.Client.Run    takes it from a router, and replaces the app's endpoints
//	endpoint.Select       gives each endpoint an address, a port and a rank
//	template, nameserver, xds, poolstream
//
// The edge reports its facts to the router that it follows, for `firebreak status`. As a
// canary, it passes its catalog's check once its proxy has taken a change.
//
// An edge can be a canary if it has an xDS client, a client of WatchPools that answers checks, or a template
// with a check or a reload. It tests only the apps that one of these has loaded.
//
// With "*", an edge follows at most 250,000 apps. While a region has more than 50,000, no further app of
// that region is added, and the router raises an alarm. Beyond either limit the list is incomplete, so a
// new edge needs the key partial. The limits for
// apps that clients name are at catalog.Client.Get and catalog.Client.Hold.
//
// The subpackages pass the catalog to a proxy:
//
//	template     writes a proxy's configuration files, checks them, and reloads the proxy
//	nameserver   answers DNS queries about apps
//	xds          serves Envoy and proxyless gRPC
//	poolstream   sends finished pools and routes to a proxy in any language
//	backend      what those four share: which apps are offered, and safe names for machines
//	progress     tracks how far a proxy has taken the catalog's changes
//	proxyconfig  the configurations that ship for each proxy
//
// The folder internal has their helpers:
//
//	acmeorder   decides when Caddy or Traefik orders a certificate
//	acmerelay   passes a CA's challenges from one edge's Caddy to the others
//	certdir     reads a directory of TLS certificates
//	certwatch   warns of routes whose certificate is missing, or expires soon
//	settings    reads the users' own settings for routes
//	listing     lists a directory, so that a caller can poll it for changes
//	mention     finds the apps and the access logs that a user's own nginx or HAProxy configuration names
//	proxycount  gets the requests and errors of each machine from nginx, Caddy, HAProxy or Traefik
//	envoyroute  translates routes into Envoy's route configurations
//
// This package is not a supported API: any release may change it.
package edge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/serve/adminport"
	"github.com/firebreak-dev/firebreak/internal/serve/facts"
	"github.com/firebreak-dev/firebreak/internal/serve/httpd"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
	"github.com/firebreak-dev/firebreak/router/edge/internal/acmerelay"
	"github.com/firebreak-dev/firebreak/router/edge/internal/certwatch"
	"github.com/firebreak-dev/firebreak/router/edge/internal/settings"
	"github.com/firebreak-dev/firebreak/router/edge/nameserver"
	"github.com/firebreak-dev/firebreak/router/edge/poolstream"
	"github.com/firebreak-dev/firebreak/router/edge/progress"
	"github.com/firebreak-dev/firebreak/router/edge/template"
	"github.com/firebreak-dev/firebreak/router/edge/xds"
)

// Config configures an Edge.
type Config struct {
	Identity  *identity.Source // with the role client; required
	Routers   []string         // host:port of the routers' gRPC; required without LearnedRouters
	Home      string           // as in catalog.Config
	Failover  []string         // as in catalog.Config
	HomeNodes []string         // as in catalog.Config
	Locality  string           // machines in regions of this locality come first
	Data      string           // directory of the last-good file; empty for none
	Apps      backend.Apps     // watched from the start; others are watched from the first question for them
	Partial   bool             // the first files and clusters do not wait until every region is covered

	Proxy           backend.Proxy  // zero if the proxy serves no routes
	PrivateNetworks []netip.Prefix // as in catalog.Config
	ProbeMachines   bool           // as in catalog.Config
	NoProbes        bool           // as in catalog.Config

	Templates []template.Spec
	Socket    string // of the region node on this host, for SQL in templates; empty for none

	DNS       netip.AddrPort // the zero value for none
	DNSDomain string
	DNSTTL    uint32 // in seconds
	DNSRate   int    // questions a second of one address

	ResolverPort uint16 // of the name server for containers, on the IP of Proxy.Private; zero for none

	XDS       string // host:port; empty for none
	XDSLimits xds.Limits
	Pools     Pools

	Admin string // host:port on loopback; empty for none

	Metrics          string // host:port for callers with a certificate of the fleet; empty for none
	MetricsAdvertise string // host:port that Prometheus dials; empty means what is bound

	ShortLived bool // the fleet expects this edge only until it stops, or for ten minutes after it was last seen

	Version  string
	Logger   *slog.Logger         // nil discards
	Registry *prometheus.Registry // nil means a new one

	// LearnedRouters may change while the edge runs. It replaces Routers, unless it is nil.
	LearnedRouters network.Addresses
}

// Addresses are host:port of an edge's listeners; empty for those that it does not have.
type Addresses struct{ DNS, XDS, Admin, Metrics string }

// Edge is one edge process. Safe for concurrent use.
type Edge struct {
	// Set by New, then constant.
	cfg       Config
	routes    bool // the catalog keeps routes
	catalog   *catalog.Client
	facts     *facts.Monitor
	templates *template.Renderer
	https     *certwatch.Watcher
	gate      *settings.Gate // nil without routes
	pools     *poolstream.Server
	checkers  *progress.Checkers
	dns       *nameserver.Server // nil for none, as are the next four
	resolver  *nameserver.Server
	xds       *xds.Server
	admin     *adminport.Server
	metrics   *httpd.Server
	peers     *acmerelay.Peers // nil unless Caddy passes challenges on
	counts    requestCounts
	node      io.Closer // the connection to the region node; nil for none

	opened   time.Time
	lag      proxyLag
	absence  proxyAbsence
	refusals refusalAges
}

// New opens the listeners and reads the last-good file. Run starts the work and closes the
// listeners at its end; if New fails, it closes them itself.
func New(cfg Config) (*Edge, error) {
	if cfg.Identity == nil {
		return nil, errors.New("edge config: identity is missing")
	}
	cfg.Logger, cfg.Registry = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler)), cmp.Or(cfg.Registry, prometheus.NewRegistry())
	e := &Edge{cfg: cfg, opened: time.Now(), routes: cfg.servesRoutes() || template.NeedRoutes(cfg.Templates)}
	e.https = e.newCertificateWatcher()
	if err := errors.Join(e.openCatalog(), e.openFacts()); err != nil {
		return nil, err
	}
	e.registerGauges()
	e.openGate()
	var opened []io.Closer
	for _, open := range []func() (io.Closer, error){e.openDNS, e.openResolver, e.openAdmin, e.openCounts, e.openTemplates, e.openPools, e.openXDS, e.openMetrics} {
		c, err := open()
		if err != nil {
			for _, c := range slices.Backward(opened) {
				_ = c.Close()
			}
			return nil, err
		}
		if c != nil {
			opened = append(opened, c)
		}
	}
	return e, nil
}

func (e *Edge) openCatalog() (err error) {
	cfg, id := e.cfg, e.cfg.Identity.ID()
	var alive func(context.Context) error
	if template.ReachesProxy(cfg.Templates) || cfg.servesStreams() {
		alive = e.check
	}
	e.catalog, err = catalog.New(catalog.Config{
		Routers: cfg.Routers, TLS: cfg.Identity.Client(identity.HasRole(id.Fleet, identity.Router)), Fleet: id.Fleet, Client: id.Name,
		Locality: cfg.Locality, Dir: cfg.Data, AllApps: cfg.Apps.All(), Metadata: len(cfg.Templates) > 0, Logger: cfg.Logger, Metrics: cfg.Registry,
		Loaded: e.loaded, Settings: e.explainSettings, Alive: alive, AliveWithin: template.AliveWithin, Unlisted: true, // until its first report
		OnHang:     func() {}, // the proxy is another process, and an alarm says that it hangs
		RouterList: cfg.LearnedRouters, Guard: cfg.Identity.Guard, LockedOut: cfg.Identity.LockedOut,
		Routes: e.routes, Domains: cfg.Proxy.Domains, MaxForeignRoutes: cfg.Proxy.ForeignLimit(),
		Home: cfg.Home, Failover: cfg.Failover, PrivateNetworks: cfg.PrivateNetworks, HomeNodes: cfg.HomeNodes,
		ProbeMachines: cfg.ProbeMachines, NoProbes: cfg.NoProbes, NotCounting: e.notCounting,
		HomeTLS: cfg.Identity.Client(identity.HasRole(id.Fleet, identity.Node, identity.Gateway)),
	})
	if err != nil {
		return err
	}
	for _, app := range cfg.Apps { // with Watch, the catalog would try no other app, although a client may ask for any
		if app == catalog.AllApps {
			continue
		}
		if _, err := e.catalog.Hold(app); err != nil {
			cfg.Logger.Error("cannot watch an app, so its machines stay unknown", "app", app, "err", err)
		}
	}
	if cfg.Apps.All() || cfg.servesRoutes() { // such a catalog decides itself which apps of its file stay
		return nil
	}
	for _, app := range e.catalog.Apps() { // keep the apps of the last-good file up to date, until they expire unused
		if release, err := e.catalog.Hold(app); err == nil {
			release()
		}
	}
	return nil
}

// awaitedApps returns the apps that need an answer before the edge is ready. Routes need the list of apps.
func (e *Edge) awaitedApps() []string {
	if !e.cfg.servesRoutes() {
		return e.cfg.Apps
	}
	return append([]string{catalog.AllApps}, e.cfg.Apps...)
}

func (e *Edge) openFacts() (err error) {
	if e.cfg.Data != "" {
		if err := os.MkdirAll(e.cfg.Data, 0o700); err != nil {
			return fmt.Errorf("data directory: %w", err)
		}
	}
	e.facts, err = facts.New(facts.Config{
		Identity: e.cfg.Identity, Data: e.cfg.Data, Address: cmp.Or(e.cfg.MetricsAdvertise, e.cfg.Metrics), Logger: e.cfg.Logger, Metrics: e.cfg.Registry,
	})
	return err
}

func (e *Edge) openTemplates() (_ io.Closer, err error) {
	cfg := template.Config{Templates: e.cfg.Templates, Apps: e.cfg.Apps, Partial: e.cfg.Partial, Catalog: e.catalog, Logger: e.cfg.Logger, Metrics: e.cfg.Registry}
	cfg.Booting = e.recordBoot()
	cfg.Routes = e.routes
	cfg.Gate = e.gate
	cfg.Proxy = e.cfg.Proxy
	cfg.Unit = e.proxyUnit()
	cfg.DNS = e.Addresses().DNS
	cfg.DNSDomain = e.cfg.DNSDomain
	cfg.Data = e.cfg.Data
	cfg.CountKey = e.counts.key
	cfg.Reloaded = e.counts.reloaded
	if e.peers != nil {
		cfg.ChallengeRelay = e.Addresses().Admin
	}
	if e.cfg.Socket != "" {
		conn, err := rpc.DialSocket(e.cfg.Socket) // it connects at the first call
		if err != nil {
			return nil, err
		}
		cfg.Node, e.node = regionv1.NewRegionServiceClient(conn), conn
	}
	if e.templates, err = template.New(cfg); err != nil && e.node != nil {
		_ = e.node.Close()
	}
	return e.node, err
}

func (e *Edge) openDNS() (_ io.Closer, err error) {
	if !e.cfg.DNS.IsValid() {
		return nil, nil
	}
	e.dns, err = nameserver.Open(nameserver.Config{
		Name: e.cfg.Identity.ID().Name, Listen: e.cfg.DNS, Domain: e.cfg.DNSDomain, TTL: e.cfg.DNSTTL, Rate: e.cfg.DNSRate,
		Catalog: e.catalog, Logger: e.cfg.Logger, Metrics: e.cfg.Registry,
	})
	return e.dns, err
}

func (e *Edge) openXDS() (_ io.Closer, err error) {
	if !e.cfg.servesStreams() {
		return nil, nil
	}
	var listeners string
	if e.cfg.Proxy.Kind == "envoy" {
		listeners = template.ListenersFile(e.cfg.Templates)
	}
	e.xds, err = xds.Open(xds.Config{
		Checkers: e.checkers, Pools: e.pools, Listen: e.cfg.XDS, Limits: e.cfg.XDSLimits, Apps: e.cfg.Apps, Partial: e.cfg.Partial,
		Proxy: e.cfg.Proxy, Gate: e.gate, Catalog: e.catalog, Logger: e.cfg.Logger, Metrics: e.cfg.Registry,
		CertificateCopies: template.CertificateCopies(e.cfg.Templates), ListenersFile: listeners, PoolSocket: e.cfg.Pools.Socket,
	})
	return e.xds, err
}

// Addresses returns the addresses that the edge listens on.
func (e *Edge) Addresses() (a Addresses) {
	if e.dns != nil {
		a.DNS = e.dns.Addr()
	}
	if e.xds != nil {
		a.XDS = e.xds.Addr()
	}
	if e.admin != nil {
		a.Admin = e.admin.Addr()
	}
	if e.metrics != nil {
		a.Metrics = e.metrics.Addr()
	}
	return a
}

// Run serves until ctx ends, and then writes the last-good file. It returns nil when ctx
// ends.
func (e *Edge) Run(ctx context.Context) error {
	if e.node != nil {
		defer e.node.Close()
	}
	g, ctx := errgroup.WithContext(ctx)
	start := func(run func(context.Context) error) { g.Go(func() error { return run(ctx) }) }
	start(e.cfg.Identity.Run)
	start(e.catalog.Run)
	start(e.facts.Run)
	start(e.report)
	if e.admin != nil {
		start(e.admin.Run)
	}
	if e.peers != nil {
		start(e.peers.Run)
	}
	if e.metrics != nil {
		start(e.metrics.Run)
	}
	if e.resolver != nil {
		start(e.resolver.Run) // its answers do not depend on machines
	}
	if e.counts.source != nil {
		start(e.counts.source.Run)
	}
	awaitNews := e.startGate(start)
	e.catchUp(ctx)
	start(e.https.Run)
	if e.dns != nil {
		start(e.dns.Run)
	}
	awaitNews()
	start(e.templates.Run)
	if e.xds != nil {
		start(e.xds.Run)
	}
	g.Go(func() error { return e.lag.run(ctx, e.alive) })
	g.Go(func() error { return e.absence.run(ctx, e.absenceFinder()) })
	if err := g.Wait(); err != nil {
		return fmt.Errorf("edge: %w", err)
	}
	e.facts.StoppedCleanly()
	return nil
}

// catchUp returns once the apps of the last-good file are current, or after patience.FirstAnswer. The
// file may be old, and its addresses may belong to other machines by now. The proxy's questions wait in
// the sockets meanwhile.
func (e *Edge) catchUp(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, patience.FirstAnswer)
	defer cancel()
	for _, app := range e.catalog.Apps() {
		for ctx.Err() == nil {
			changed := e.catalog.Changed()
			if view, known := e.catalog.Lookup(app); view.Age == 0 || !known {
				break
			}
			select {
			case <-changed:
			case <-ctx.Done():
			}
		}
	}
}

// HomeNodes returns the known gRPC addresses of the home's nodes.
func (e *Edge) HomeNodes() []string { return e.catalog.HomeNodes() }

// Started returns the time of start that the edge reports.
func (e *Edge) Started() time.Time { return e.facts.Started() }
