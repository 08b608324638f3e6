// Package router answers questions that span regions: where an app runs, what a SELECT
// returns in many regions, and which machines of an app change. It keeps no data of its
// own. It has a copy of the global directory, which tells it the regions that provably
// cannot contribute, and it asks the gateways of the others.
//
// It guarantees:
//
//   - Every answer says for each region how it was covered. A region that could
//     not be asked is named, never left out.
//   - A slow or broken region delays only answers about itself. Each region has
//     its own connections, limits, circuit breaker, latency record, watch stream,
//     lock and share of a canary's batches.
//   - A row that crashes or hangs proxies costs two of them and delays only its own app,
//     within the limits that package canary lists.
//   - It keeps answering without any global node, also after a restart: it uses
//     its last copy of the directory and says how old that is.
//
// The rules are in pure subpackages: directory (the copy), plan (which regions to
// ask, and whether the answer is complete), watch (one watch over many regions),
// canary (which proxy gets a change first) and hub (the path of an update through
// these). This package does their I/O.
//
// This package is not a supported API: any release may change it.
package router

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"os"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite/reduce"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/internal/fleet/presence"
	"github.com/firebreak-dev/firebreak/internal/host/file/statefile"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	"github.com/firebreak-dev/firebreak/internal/serve/action"
	"github.com/firebreak-dev/firebreak/internal/serve/admin"
	"github.com/firebreak-dev/firebreak/internal/serve/control"
	"github.com/firebreak-dev/firebreak/internal/serve/facts"
	"github.com/firebreak-dev/firebreak/internal/serve/httpapi"
	"github.com/firebreak-dev/firebreak/internal/serve/httpd"
	"github.com/firebreak-dev/firebreak/internal/serve/relay"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres"
	"github.com/firebreak-dev/firebreak/internal/serve/watchdog"
	adminv1 "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/internal/merged"
	"github.com/firebreak-dev/firebreak/router/monitor/health"
	"github.com/firebreak-dev/firebreak/router/monitor/history"
	"github.com/firebreak-dev/firebreak/router/monitor/web"
	"github.com/firebreak-dev/firebreak/router/watch/hub"
)

// loopBound is the time after which the watchdog reports a loop that makes no progress.
const loopBound = time.Minute

// Router is one router process. Safe for concurrent use.
type Router struct {
	// Set by New, then constant.
	cfg        Config
	service    *service
	follower   *follower
	saver      *statefile.Saver // of the directory
	machines   *statefile.Saver // of the last known machines
	canaries   *statefile.Saver // of the canaries that a restart waits for
	decisions  *statefile.Saver // of the decisions about routes
	control    *control.Control
	dog        *watchdog.Watchdog
	server     *rpc.Server
	relay      *relay.Server
	lis        net.Listener
	admin      *admin.Server // nil if Config.Admin is empty
	monitor    *monitor
	reschedule chan struct{}    // of size 1: the canaries need their timer sooner
	http       *httpd.Server    // nil if Config.HTTP is empty
	postgres   *postgres.Server // nil if Config.Postgres has no address
}

// New opens the listeners and reads the last-good files. Run starts the work and closes the
// listeners at its end; if New fails, it closes them itself.
func New(ctx context.Context, cfg Config) (r *Router, err error) {
	if err := cfg.validate(); err != nil {
		return nil, fmt.Errorf("router config: %w", err)
	}
	cfg = cfg.withDefaults()
	if err := os.MkdirAll(cfg.Data, 0o700); err != nil {
		return nil, fmt.Errorf("router data: %w", err)
	}
	r = &Router{cfg: cfg, dog: watchdog.New(watchdog.Config{Logger: cfg.Logger})}
	if r.control, err = control.Open(cfg.Control, cfg.Logger, control.RouterSwitches...); err != nil {
		return nil, err
	}
	r.assemble(newMetrics(registerer(cfg.Registry)))
	actions := action.Open(action.Config{Dir: cfg.Data, Node: string(cfg.Node), Logger: cfg.Logger})
	r.service.facts, err = facts.New(facts.Config{
		Identity: cfg.Identity, Data: cfg.Data, Address: cmp.Or(cfg.GRPCAdvertise, cfg.GRPC), Actions: actions.Latest,
		Logger: cfg.Logger, Metrics: registerer(cfg.Registry),
	})
	if err != nil {
		return nil, err
	}
	if cfg.Registry != nil {
		if err := cfg.Registry.Register(gauges{r.service, r.monitor.last}); err != nil {
			return nil, fmt.Errorf("metrics: %w", err)
		}
		if err := cfg.Registry.Register(edgeGauges{r.monitor.last}); err != nil {
			return nil, fmt.Errorf("metrics: %w", err)
		}
	}
	if r.lis, err = cfg.Network.Listen(cfg.GRPC); err != nil {
		return nil, fmt.Errorf("listen for gRPC: %w", err)
	}
	defer func(r *Router) { // the result is nil after an error
		if err != nil {
			r.closeListeners()
		}
	}(r)
	r.monitor.address = cmp.Or(cfg.GRPCAdvertise, r.lis.Addr().String())
	r.follower.address = cmp.Or(cfg.GRPCAdvertise, r.lis.Addr().String())
	if cfg.Admin != "" {
		r.admin, err = admin.New(r.AdminConfig())
		if err != nil {
			return nil, err
		}
	}
	api, page := web.New(web.Config{Router: webRouter{r.service, r.monitor}, Locality: cfg.Locality, Data: cfg.Data, Logger: cfg.Logger})
	if err := r.openHTTP(api, page); err != nil {
		return nil, err
	}
	if err := r.openPostgres(); err != nil {
		return nil, err
	}
	known := http.NewServeMux() // for callers with a client certificate
	known.Handle("/api/v1/", refuseGlobalNodes(api))
	known.Handle("/", admin.Public(r.AdminConfig()))
	r.relay = relay.NewServer(relay.Config{Identity: cfg.Identity, Network: cfg.Network, Globals: cfg.globals, Find: r.monitor.findProcess})
	r.server = rpc.NewServer(rpc.ServerConfig{
		Identity: cfg.Identity, Callers: &r.service.facts.Callers, Succeeded: actions.Record, Logger: cfg.Logger, Metrics: registerer(cfg.Registry),
		HTTP: r.relay.Handler(known), JoinEndpoint: r.relay,
	})
	routerv1.RegisterRouterServiceServer(r.server, r.service)
	if cfg.Finder != nil {
		issuerv1.RegisterFinderServiceServer(r.server, cfg.Finder)
	}
	adminv1.RegisterAdminServiceServer(r.server, admin.NewService(admin.Info{
		Version: cfg.Version, Role: "router", Fleet: cfg.Fleet, Node: string(cfg.Node), Started: time.Now(),
		Registry: cfg.Registry, Files: cfg.Report,
	}, r.control))
	return r, nil
}

// closeListeners closes what a failed New has opened.
func (r *Router) closeListeners() {
	_ = r.lis.Close()
	if r.admin != nil {
		_ = r.admin.Close()
	}
	if r.http != nil {
		_ = r.http.Close()
	}
}

// assemble creates the parts of the router. It starts none of them.
func (r *Router) assemble(m *metrics) {
	start := time.Now()
	now := func() instant.Instant {
		t := time.Now()
		return instant.Of(t, t.Sub(start))
	}
	cfg := r.cfg
	c := newDirectoryCopy(cfg.Fleet, now)
	c.load(readLastGood(cfg.Data, cfg.Fleet, now(), cfg.Logger))
	r.service = &service{cfg: cfg, control: r.control, directory: c, start: start, metrics: m, statements: reduce.New(cfg.Data)}
	r.service.fetcher = &merged.Fetcher{Engine: r.service.statements}
	r.reschedule = make(chan struct{}, 1)
	r.service.hub = hub.New(hub.Config{
		Directory: hubDirectory{c}, Now: now, NoCanary: cfg.NoCanary, Report: r.service.logCanaryEvent,
		Feed:       func(region fleet.Region) *hub.Feed { return r.service.regions.watch(region).feed },
		Reschedule: func() { wakeup.Send(r.reschedule) },
		DeniedApps: func() []string { return r.control.State().Switches.DenyApp },
		NewLock:    func() hub.Locker { return new(sync.Mutex) },
	})
	r.service.hub.Advance(r.control.NoCanary())
	r.service.regions = newRegions(&regions{
		self: cfg.Node, denied: r.control.DenyNode, now: now, hub: r.service.hub, log: cfg.Logger, metrics: m,
		lastKnown: readLastMachines(cfg.Data, cfg.Fleet, now(), cfg.Logger),
		record:    func(name fleet.Region) presence.Region { rec, _ := c.record(name); return rec },
		dial: func(addr string, region fleet.Region) (*grpc.ClientConn, error) {
			return rpc.DialVia(cfg.Network, addr, cfg.Identity, identity.InRegion(cfg.Fleet, string(region), identity.Node, identity.Gateway))
		},
	})
	dialGlobal := func(addr string) (*grpc.ClientConn, error) {
		return rpc.DialVia(cfg.Network, addr, cfg.Identity, identity.HasRole(cfg.Fleet, identity.Global))
	}
	changes := history.New(history.Config{Dir: cfg.Data, Router: string(cfg.Node), Logger: cfg.Logger})
	c.onAppMoved = func(region fleet.Region, app fleet.App, there bool) { changes.App(string(region), string(app), there) }
	r.monitor = newMonitor(r.service, changes, r.askProcess)
	r.service.monitor = r.monitor
	r.follower = &follower{
		router: string(cfg.Node), started: time.Now(), targets: cfg.LearnedGlobals.Or(cfg.Globals),
		control: r.control, directory: c, onChange: r.service.hub.DirectoryChanged, log: cfg.Logger, metrics: m,
		loop: r.dog.Loop("follow global", loopBound), dial: dialGlobal, decisions: &r.service.decisions,
	}
	// The watchdog does not watch the savers: a hung disk delays no answer.
	r.saver, r.machines = newDirectorySaver(cfg, m, c), newMachineSaver(cfg, m, r.service.regions, c)
	r.canaries = openCanaryFile(cfg, m, r.service.hub)
	r.decisions = r.service.decisions.open(cfg, m)
}

// askProcess asks a process at its address, unless the control file denies it.
func (r *Router) askProcess(ctx context.Context, t health.Target, req health.Request) health.Answer {
	if t.Role == alarm.RoleRegion && r.control.DenyNode(record.Node(t.Name)) {
		return health.Answer{}
	}
	return health.Dialer{Network: r.cfg.Network, Identity: r.cfg.Identity, Timeout: askTimeout}.Ask(ctx, t, req)
}

// openHTTP opens the listener for the HTTP API and the page, unless Config.HTTP is empty.
func (r *Router) openHTTP(api, page http.Handler) (err error) {
	if r.cfg.HTTP == "" {
		return nil
	}
	mux := http.NewServeMux()
	mux.Handle("/api/v1/", httpapi.WithToken(r.cfg.HTTPToken, api))
	mux.Handle("/", page)
	var secure *tls.Config
	if r.cfg.HTTPS {
		secure = r.cfg.Identity.Public()
	}
	r.http, err = httpd.New(httpd.Config{
		Name: "HTTP", Listen: r.cfg.HTTP, TLS: secure, Handler: web.UnderAnyPath(mux), Secured: r.cfg.HTTPToken != "",
		Logger: r.cfg.Logger, Metrics: registerer(r.cfg.Registry),
	})
	return err
}

// refuseGlobalNodes keeps global nodes from the HTTP API. They may connect to a router, but may not
// read the regions' rows.
func refuseGlobalNodes(api http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if caller, _ := rpc.PeerID(r.Context()); caller.Role == identity.Global {
			http.Error(w, "a global node's certificate may not use the HTTP API of a router", http.StatusForbidden)
			return
		}
		api.ServeHTTP(w, r)
	})
}

// registerer returns reg as an interface that is nil if reg is nil.
func registerer(reg *prometheus.Registry) prometheus.Registerer {
	if reg == nil {
		return nil
	}
	return reg
}

// Addresses returns the addresses that the router listens on.
func (r *Router) Addresses() Addresses {
	a := Addresses{GRPC: r.lis.Addr().String(), Postgres: r.postgres.Addr()}
	if r.admin != nil {
		a.Admin = r.admin.Addr()
	}
	if r.http != nil {
		a.HTTP = r.http.Addr()
	}
	return a
}

// Run serves until ctx ends, and then writes the last-good files. It returns nil when ctx
// ends.
func (r *Router) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return r.cfg.Identity.Run(ctx) })
	g.Go(func() error { return r.control.Run(ctx) })
	g.Go(func() error { return r.dog.Run(ctx) })
	g.Go(func() error { return r.service.facts.Run(ctx) })
	g.Go(func() error { return r.follower.run(ctx) })
	g.Go(func() error { return r.saver.Run(ctx) })
	g.Go(func() error { return r.machines.Run(ctx) })
	g.Go(func() error { return r.canaries.Run(ctx) })
	g.Go(func() error { return r.decisions.Run(ctx) })
	g.Go(func() error { return r.service.regions.run(ctx) })
	g.Go(func() error { return r.runCanaries(ctx) })
	g.Go(func() error { return r.relay.Run(ctx) })
	g.Go(func() error { return rpc.Serve(ctx, r.server, r.lis) })
	if r.admin != nil {
		g.Go(func() error { return r.admin.Run(ctx) })
	}
	g.Go(func() error { return r.monitor.run(ctx) })
	g.Go(func() error { return r.monitor.roster.Run(ctx) })
	g.Go(func() error { return r.monitor.watchCoverage(ctx) })
	g.Go(func() error { return r.monitor.watchSpills(ctx) })
	g.Go(func() error { return r.monitor.watchCanaryWaits(ctx) })
	g.Go(func() error { return r.monitor.changes.Run(ctx) })
	if r.http != nil {
		g.Go(func() error { return r.http.Run(ctx) })
	}
	if r.postgres != nil {
		g.Go(func() error { return r.postgres.Run(ctx) })
	}
	if err := g.Wait(); err != nil {
		return err
	}
	r.service.facts.StoppedCleanly()
	return nil
}

// AdminConfig returns what the admin port serves.
func (r *Router) AdminConfig() admin.Config {
	return admin.Config{
		Listen: r.cfg.Admin, Ready: r.service.notReady, Alarms: r.service.facts.Alarms, Registry: r.cfg.Registry, Logger: r.cfg.Logger,
	}
}
