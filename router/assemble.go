package router

import (
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite/mergedsql"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/internal/applookup"
	"github.com/firebreak-dev/firebreak/router/internal/canarykeeper"
	"github.com/firebreak-dev/firebreak/router/internal/clientwatch"
	"github.com/firebreak-dev/firebreak/router/internal/directorycopy"
	"github.com/firebreak-dev/firebreak/router/internal/fleetstatus"
	"github.com/firebreak-dev/firebreak/router/internal/grpcservice"
	"github.com/firebreak-dev/firebreak/router/internal/ownstatus"
	"github.com/firebreak-dev/firebreak/router/internal/regionclient"
	"github.com/firebreak-dev/firebreak/router/internal/regionwatch"
	"github.com/firebreak-dev/firebreak/router/internal/routetable"
	"github.com/firebreak-dev/firebreak/router/internal/sqlquery"
	"github.com/firebreak-dev/firebreak/router/monitor/health"
	"github.com/firebreak-dev/firebreak/router/monitor/history"
	"github.com/firebreak-dev/firebreak/router/watch/hub"
)

// loopBound is the time after which the watchdog reports a loop that makes no progress.
const loopBound = time.Minute

// assemble creates the parts that New needs first, and reads their files. It starts none of them.
func (r *Router) assemble() {
	start := time.Now()
	r.now = func() instant.Instant {
		t := time.Now()
		return instant.Of(t, t.Sub(start))
	}
	cfg := r.cfg
	r.assembleDirectory()
	r.statements = mergedsql.New(cfg.Data)
	r.assembleHub(start)
	r.assembleRegions()
	r.changes = history.New(history.Config{Dir: cfg.Data, Router: string(cfg.Node), Logger: cfg.Logger})
	r.apps = applookup.NewFinder(applookup.Config{
		Locality: cfg.Locality, Directory: r.directory, Regions: r.regions, Changes: r.changes,
		CheckDenied: r.checkDenied, Now: r.now, Lookups: r.metrics.lookups,
	})
	r.queries = sqlquery.NewExecutor(sqlquery.Config{
		Directory: r.directory, Regions: r.regions, Statements: r.statements, CheckDenied: r.checkDenied, Now: r.now,
		AppStatuses: r.apps.Statuses,
	})
	r.monitor = r.newMonitor()
	r.follower = r.newFollower()
	r.holdSaver = r.canaries.OpenFile(r.lastGoodFile(holdsName, "cannot save the changes that are held back"))
	r.decisionSaver = r.decisions.OpenFile(r.lastGoodFile(decisionsName, "cannot save the decisions about routes"), cfg.Fleet, cfg.Logger)
}

// assembleDirectory creates the copy of the directory, from its last-good file.
func (r *Router) assembleDirectory() {
	r.directory = directorycopy.New(directorycopy.Config{
		Fleet: r.cfg.Fleet, Now: r.now,
		OnAppMoved: func(region fleet.Region, app fleet.App, there bool) {
			r.changes.App(string(region), string(app), there)
		},
		OnRemoval: func(region fleet.Region, number int64) { r.watches.NoteRemoval(region, number) },
	})
	file := r.lastGoodFile(LastGood, "cannot write the last-good file (the global directory, saved for the next start)")
	r.directorySaver = r.directory.OpenFile(file, r.cfg.Logger)
}

// assembleHub creates the hub, and the parts that connect it to the clients. start is the zero of
// the monotonic clock.
func (r *Router) assembleHub(start time.Time) {
	cfg := r.cfg
	switches := func() hub.Switches {
		control := r.control.State().Switches
		return hub.Switches{NoCanary: cfg.NoCanary || r.control.NoCanary(), DeniedApps: control.DenyApp}
	}
	r.hub = hub.New(hub.Config{
		Directory: r.directory.ForHub(), Now: r.now, Switches: switches,
		Feed: func(region fleet.Region) *hub.Feed { return r.watches.Feed(region) },
		Fell: func(proxy string) {
			r.metrics.falls.Inc()
			cfg.Logger.Info("a proxy has vanished or failed its check while it tried new rows", "client", proxy)
		},
		NewLock: func() hub.Locker { return new(sync.Mutex) },
	})
	r.canaries = canarykeeper.NewKeeper(canarykeeper.Config{
		Node: cfg.Node, Hub: r.hub, Start: start, Off: func() bool { return switches().NoCanary }, Logger: cfg.Logger,
		ObserveWaits: func(waits []history.Wait) { r.changes.ObserveWaits(waits) },
	})
	r.clients = clientwatch.NewServer(clientwatch.Config{
		Node: cfg.Node, Hub: r.hub, Now: r.now, Transit: &r.transit, Decisions: &r.decisions, Metrics: r.metrics.clients,
		OnDeparted: func(last *routerv1.EdgeReport, saidGoodbye bool) { r.monitor.Departed(last, saidGoodbye) },
	})
}

// assembleRegions creates the clients and the watches of the regions.
func (r *Router) assembleRegions() {
	cfg := r.cfg
	r.regions = regionclient.NewPool(regionclient.Config{
		Self: cfg.Node, Denied: r.control.DenyNode, Now: r.now, Logger: cfg.Logger, Metrics: r.metrics.regions,
		Record: func(name fleet.Region) appreport.Region { rec, _ := r.directory.Record(name); return rec },
		Dial: func(addr string, region fleet.Region) (*grpc.ClientConn, error) {
			return rpc.DialVia(cfg.Network, addr, cfg.Identity, identity.InRegion(cfg.Fleet, string(region), identity.Node, identity.Gateway))
		},
	})
	r.watches = regionwatch.NewSet(regionwatch.Config{
		Self: cfg.Node, Regions: r.regions, Hub: r.hub, Transit: &r.transit, Now: r.now, Logger: cfg.Logger, Metrics: r.metrics.watches,
	})
	r.machineSaver = r.watches.OpenFile(r.lastGoodFile(LastMachines, "cannot save the last known machines"), cfg.Fleet, r.directory.Names)
	for _, name := range r.directory.Names() {
		if number, ok := r.directory.Removal(name); ok {
			r.watches.NoteRemoval(name, number)
		}
	}
}

func (r *Router) newMonitor() *fleetstatus.Monitor {
	cfg := r.cfg
	return fleetstatus.NewMonitor(fleetstatus.Config{
		Node: cfg.Node, Address: r.grpcAddress, Data: cfg.Data, Globals: cfg.globals, Routers: cfg.Routers,
		Network: cfg.Network, Identity: cfg.Identity, Directory: r.directory, Regions: r.regions, Changes: r.changes,
		Ask: r.askProcess, EdgeReports: r.clients.Reports, OnView: r.canaries.NoteRouters, Logger: cfg.Logger,
		Self: func() *routerv1.StatusResponse { return r.status.Status() },
	})
}

func (r *Router) newFollower() *directorycopy.Follower {
	cfg := r.cfg
	return directorycopy.NewFollower(directorycopy.FollowerConfig{
		Router: string(cfg.Node), Address: r.grpcAddress, Targets: cfg.LearnedGlobals.Or(cfg.Globals),
		Control: r.control, Copy: r.directory, EdgeReports: r.clients.Reports, OnDecisions: r.decisions.Merge, OnChange: r.hub.DirectoryChanged,
		Loop: r.dog.Loop("follow global", loopBound), Logger: cfg.Logger, Metrics: r.metrics.follower,
		Dial: func(addr string) (*grpc.ClientConn, error) {
			return rpc.DialVia(cfg.Network, addr, cfg.Identity, identity.HasRole(cfg.Fleet, identity.Global))
		},
	})
}

// newStatus creates the part that describes this router. A part that has alarms is listed here.
func (r *Router) newStatus() *ownstatus.Describer {
	cfg := r.cfg
	return ownstatus.NewDescriber(ownstatus.Config{
		Fleet: cfg.Fleet, Node: cfg.Node, Version: cfg.Version, Identity: cfg.Identity,
		Directory: r.directory, Facts: r.facts, Transit: &r.transit, EdgeReports: r.clients.Reports, Warnings: r.canaries.Warnings,
		Contested: r.watches.Contested, CanaryCounts: r.canaries.Counts, LastSnapshot: r.monitor.Last,
		Watches: r.hub.ClientCount, Requests: r.clients.Requests,
		Alarms: func() alarm.Findings {
			orders := r.directory.OrderAlarms(r.clients.Reports())
			return slices.Concat(r.control.Alarms(), r.directory.Alarms(), orders, r.watches.Alarms(), r.canaries.Alarms(), r.clients.Alarms())
		},
	})
}

// newService creates the API, and the parts that only the API uses.
func (r *Router) newService() *grpcservice.Service {
	cfg := r.cfg
	routes := routetable.NewReader(routetable.Config{
		Fleet: cfg.Fleet, Node: cfg.Node, Network: cfg.Network, Identity: cfg.Identity,
		Directory: r.directory, Decisions: &r.decisions, Monitor: r.monitor,
		EdgeReports: r.clients.Reports, GetRoutes: r.clients.GetRoutes, Query: r.queries.Query,
	})
	return grpcservice.NewService(grpcservice.Config{
		Directory: r.directory, Regions: r.regions, Apps: r.apps, Queries: r.queries, Clients: r.clients,
		Canaries: r.canaries, Routes: routes, Monitor: r.monitor, Status: r.status, Changes: r.changes,
	})
}

// grpcAddress returns the address that clients dial.
func (r *Router) grpcAddress() string { return r.address }

// askProcess asks a process at its address, unless the control file denies it.
func (r *Router) askProcess(ctx context.Context, t health.Target, req health.Request) health.Answer {
	if t.Role == alarm.RoleRegion && r.control.DenyNode(record.Node(t.Name)) {
		return health.Answer{}
	}
	return health.Dialer{Network: r.cfg.Network, Identity: r.cfg.Identity, Timeout: fleetstatus.AskTimeout}.Ask(ctx, t, req)
}

// checkDenied returns an error if the control file denies the app.
func (r *Router) checkDenied(app fleet.App) error {
	if !r.control.DenyApp(app) {
		return nil
	}
	return status.Errorf(codes.FailedPrecondition, "app %q is denied by %s of router %s", app, r.control.State().Source, r.cfg.Node)
}
