// Package web serves a router's HTTP: the read-only JSON API below /api/v1, which covers
// all regions, and the page that shows it. The page's HTML, CSS and JavaScript are the
// files in the directory page, embedded as they are.
//
// This package is not a supported API: any release may change it.
package web

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"

	"golang.org/x/time/rate"
	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/apphistory"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/applist"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/routeview"
	"github.com/firebreak-dev/firebreak/internal/serve/httpapi"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/internal/applookup/appstate"
	"github.com/firebreak-dev/firebreak/router/monitor/history"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

// Router is what this package needs of the router. Each call costs a region as much as the
// same call over gRPC, and has the same limits.
type Router interface {
	routerv1.RouterServiceServer
	// Snapshot returns the first snapshot of the fleet with a number above after.
	Snapshot(ctx context.Context, after uint64) (*overview.Snapshot, error)
	// History returns what has happened in the fleet.
	History() *history.Log
	// AppHistory asks the regions what has happened to an app, and adds what the router knows.
	AppHistory(ctx context.Context, app fleet.App, asked apphistory.Interval) (history.AppHistory, error)
	// Machine returns every claim of a machine.
	Machine(ctx context.Context, id string) (Claims, error)
	// Machines returns the machines of one worker.
	Machines(ctx context.Context, region, worker string) (Claims, error)
	// Node returns a node's own status message. region is "global" or "router" for nodes
	// that belong to no region.
	Node(ctx context.Context, region, name string) (proto.Message, error)
	// Apps lists at most most apps whose names contain text, in natural order, starting
	// after the app after. If lost is set, it lists only apps of which no region answers.
	// It asks no region.
	Apps(text, after string, most int, lost bool) Apps
	// CheckApp returns an error if a watch of an app would return nothing.
	CheckApp(app fleet.App) error
	// Collect looks an app up, and returns its machines. With newest, it also gets changes that no proxy
	// has survived.
	Collect(ctx context.Context, app fleet.App, newest bool) (*routerv1.LookupResponse, *AppState, error)
	// AppHealth asks every region for the healthy machines of all apps.
	AppHealth(ctx context.Context) *applist.List
	// NearApps returns the names of apps that are spelled similarly.
	NearApps(app string) []string
	// Routes asks one edge for its routes, or all edges if the name is empty.
	Routes(ctx context.Context, edge string, q *routerv1.RouteQuery) (routeview.Tables, error)
}

// Claims are workers' claims of machines.
type Claims struct {
	Found    []Claim
	Coverage []coverage.Part
	Complete bool
}

// AppState is an app's machines, and the coverage of its regions.
type AppState = appstate.State

// Claim is a claim with its region.
type Claim = appstate.Claim

// Apps is a list of apps.
type Apps struct {
	Apps     []App             `json:"apps"`
	More     bool              `json:"more"`  // there are more apps
	After    string            `json:"after"` // value of the parameter after for the next page; empty at the end
	Coverage coverage.ByRegion `json:"coverage"`
	Complete bool              `json:"complete"`
}

// App says in which regions an app has machines.
type App struct {
	Name    string         `json:"app"`
	AtLeast map[string]int `json:"at_least"` // region → minimum number of machines
}

// Config configures the handlers.
type Config struct {
	Router   Router       // required
	Locality string       // machines of this locality are listed first
	Data     string       // directory for the last known targets; empty for none
	Logger   *slog.Logger // nil discards
}

// Limits on the requests to regions for all HTTP clients together. Requests that share an
// answer count once. Above the limit, clients get status 429.
const (
	askRate  = 50 // a second
	askBurst = 100
	maxBody  = 256 << 10
)

// handler serves the API.
type handler struct {
	*httpapi.API
	Router
	locality string
	log      *slog.Logger
	budget   *rate.Limiter
	answers  answerCache
	targets  *targetCache
}

// New returns the handlers of the API and of the page. The page needs no token: it loads
// its data from the API, with a token that the user enters.
func New(cfg Config) (api, page http.Handler) {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	h := &handler{
		API:    httpapi.New(httpapi.Config{Title: "Firebreak router", MaxBody: maxBody, Logger: cfg.Logger}),
		Router: cfg.Router, locality: cfg.Locality, log: cfg.Logger, budget: rate.NewLimiter(askRate, askBurst),
		targets: newTargetCache(cfg.Data, cfg.Logger),
	}
	h.Handle(h.routes())
	return h.API, Page()
}
