package router

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite/mergedsql"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/internal/host/file/statefile"
	"github.com/firebreak-dev/firebreak/internal/serve/actionlog"
	"github.com/firebreak-dev/firebreak/internal/serve/adminport"
	"github.com/firebreak-dev/firebreak/internal/serve/facts"
	"github.com/firebreak-dev/firebreak/internal/serve/httpapi"
	"github.com/firebreak-dev/firebreak/internal/serve/httpd"
	"github.com/firebreak-dev/firebreak/internal/serve/killswitch"
	"github.com/firebreak-dev/firebreak/internal/serve/relay"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres"
	"github.com/firebreak-dev/firebreak/internal/serve/watchdog"
	adminv1 "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/internal/applookup"
	"github.com/firebreak-dev/firebreak/router/internal/canarykeeper"
	"github.com/firebreak-dev/firebreak/router/internal/clientwatch"
	"github.com/firebreak-dev/firebreak/router/internal/directorycopy"
	"github.com/firebreak-dev/firebreak/router/internal/fleetstatus"
	"github.com/firebreak-dev/firebreak/router/internal/ownstatus"
	"github.com/firebreak-dev/firebreak/router/internal/regionclient"
	"github.com/firebreak-dev/firebreak/router/internal/regionwatch"
	"github.com/firebreak-dev/firebreak/router/internal/routetable"
	"github.com/firebreak-dev/firebreak/router/internal/sqlquery"
	"github.com/firebreak-dev/firebreak/router/monitor/history"
	"github.com/firebreak-dev/firebreak/router/watch/hub"
	"github.com/firebreak-dev/firebreak/router/watch/transit"
	"github.com/firebreak-dev/firebreak/router/web"
)

// Router is one router process. Safe for concurrent use.
//
// New sets every field, and none changes afterwards. No part has a pointer to the Router. Where a
// part needs one that is built later, it gets a func that reads the field at each call, and it
// calls that func only after New has built all parts.
type Router struct {
	cfg     Config
	address string // host:port that clients dial
	now     func() instant.Instant
	metrics *metrics
	control *killswitch.Control
	dog     *watchdog.Watchdog
	facts   *facts.Monitor

	// The directory and the regions.
	directory *directorycopy.Copy
	follower  *directorycopy.Follower
	regions   *regionclient.Pool

	// The path of an update.
	watches  *regionwatch.Set
	hub      *hub.Hub
	canaries *canarykeeper.Keeper
	clients  *clientwatch.Server
	transit  transit.Meter

	// Questions.
	statements *mergedsql.Engine // runs merged and reduce statements
	apps       *applookup.Finder
	queries    *sqlquery.Executor
	decisions  routetable.Decisions
	changes    *history.Log
	monitor    *fleetstatus.Monitor
	status     *ownstatus.Describer

	// The watchdog does not watch the savers: a hung disk delays no answer.
	directorySaver, machineSaver, holdSaver, decisionSaver *statefile.Saver

	// Listeners.
	server   *rpc.Server
	relay    *relay.Server
	lis      net.Listener
	admin    *adminport.Server // nil if Config.Admin is empty
	http     *httpd.Server     // nil if Config.HTTP is empty
	postgres *postgres.Server  // nil if Config.Postgres has no address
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
	if r.control, err = killswitch.Open(cfg.Control, cfg.Logger, killswitch.RouterSwitches...); err != nil {
		return nil, err
	}
	r.metrics = newMetrics(cfg.Registry)
	r.assemble()
	actions := actionlog.Open(actionlog.Config{Dir: cfg.Data, Node: string(cfg.Node), Logger: cfg.Logger})
	r.facts, err = facts.New(facts.Config{
		Identity: cfg.Identity, Data: cfg.Data, Address: cmp.Or(cfg.GRPCAdvertise, cfg.GRPC), Actions: actions.Latest,
		Logger: cfg.Logger, Metrics: cfg.Registry,
	})
	if err != nil {
		return nil, err
	}
	r.status = r.newStatus()
	if err := r.status.Register(cfg.Registry); err != nil {
		return nil, fmt.Errorf("metrics: %w", err)
	}
	if r.lis, err = cfg.Network.Listen(cfg.GRPC); err != nil {
		return nil, fmt.Errorf("listen for gRPC: %w", err)
	}
	defer func(r *Router) { // the result is nil after an error
		if err != nil {
			r.closeListeners()
		}
	}(r)
	r.address = cmp.Or(cfg.GRPCAdvertise, r.lis.Addr().String())
	if cfg.Admin != "" {
		r.admin, err = adminport.New(r.AdminConfig())
		if err != nil {
			return nil, err
		}
	}
	service := r.newService()
	api, page := web.New(web.Config{Router: service.Web(), Locality: cfg.Locality, Data: cfg.Data, Logger: cfg.Logger})
	if err := r.openHTTP(api, page); err != nil {
		return nil, err
	}
	if err := r.openPostgres(); err != nil {
		return nil, err
	}
	known := http.NewServeMux() // for callers with a client certificate
	known.Handle("/api/v1/", httpapi.WithCheck(checkCaller, api))
	known.Handle("/", adminport.Public(r.AdminConfig()))
	r.relay = relay.NewServer(relay.Config{Identity: cfg.Identity, Network: cfg.Network, Globals: cfg.globals, Find: r.monitor.FindProcess})
	r.server = rpc.NewServer(rpc.ServerConfig{
		Identity: cfg.Identity, Callers: &r.facts.Callers, Succeeded: actions.Record, Logger: cfg.Logger, Metrics: cfg.Registry,
		HTTP: r.relay.Handler(known), JoinEndpoint: r.relay,
	})
	routerv1.RegisterRouterServiceServer(r.server, service)
	if cfg.Finder != nil {
		issuerv1.RegisterFinderServiceServer(r.server, cfg.Finder)
	}
	adminv1.RegisterAdminServiceServer(r.server, adminport.NewService(adminport.Info{
		Version: cfg.Version, Role: "router", Fleet: cfg.Fleet, Node: string(cfg.Node), Started: time.Now(),
		Registry: cfg.Registry, Files: cfg.Report,
	}, r.control))
	return r, nil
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
	g.Go(func() error { return r.facts.Run(ctx) })
	g.Go(func() error { return r.follower.Run(ctx) })
	g.Go(func() error { return r.directorySaver.Run(ctx) })
	g.Go(func() error { return r.machineSaver.Run(ctx) })
	g.Go(func() error { return r.holdSaver.Run(ctx) })
	g.Go(func() error { return r.decisionSaver.Run(ctx) })
	g.Go(func() error { return r.watches.Run(ctx) })
	g.Go(func() error { return r.canaries.Run(ctx) })
	g.Go(func() error { return r.relay.Run(ctx) })
	g.Go(func() error { return rpc.Serve(ctx, r.server, r.lis) })
	if r.admin != nil {
		g.Go(func() error { return r.admin.Run(ctx) })
	}
	g.Go(func() error { return r.monitor.Run(ctx) })
	g.Go(func() error { return r.monitor.SaveRoster(ctx) })
	g.Go(func() error { return r.monitor.WatchCoverage(ctx) })
	g.Go(func() error { return r.monitor.WatchSpills(ctx) })
	g.Go(func() error { return r.changes.Run(ctx) })
	if r.http != nil {
		g.Go(func() error { return r.http.Run(ctx) })
	}
	if r.postgres != nil {
		g.Go(func() error { return r.postgres.Run(ctx) })
	}
	if err := g.Wait(); err != nil {
		return err
	}
	r.facts.StoppedCleanly()
	return nil
}

// AdminConfig returns what the admin port serves.
func (r *Router) AdminConfig() adminport.Config {
	return adminport.Config{
		Listen: r.cfg.Admin, Ready: r.directory.NotReady, Alarms: r.facts.Alarms, Registry: r.cfg.Registry, Logger: r.cfg.Logger,
	}
}
