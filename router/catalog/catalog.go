// Package catalog keeps the machines of selected apps in memory. It is made to be embedded
// in a proxy, which looks up the endpoints of an app for every request and tries them in
// their order. The example shows a complete proxy.
//
//	c, err := catalog.New(catalog.Config{
//		Routers: []string{"router1:7601"},
//		Cert:    "edge1.pem", Key: "edge1.key", CA: "ca.pem",
//		Dir:     "/var/lib/edge",
//		Home:    "iad",
//	})
//	go c.Run(ctx)
//	c.Watch("web")
//	view, known := c.Lookup("web")
//
// The certificate must have the role client. The catalog asks the routers of the
// certificate's fleet and verifies their identity in the fleet, not their host name.
//
// # An answer without endpoints
//
//	known  Complete  meaning                                    what to do
//	false  false     no router has sent data about the app      wait a moment, or answer 503
//	true   false     all machines are idle, or a region that    answer 503
//	                 may have one does not answer
//	true   true      the app has no machine anywhere            answer 404
//
// Machines whose health checks fail are among the endpoints only while one of their services
// has no healthy machine that is sure to answer. Machines may share an IP address. A machine
// that only repeats the addresses and ports of a better one is left out. Machines of
// weight 0 are left out too.
//
// Try the endpoints that have your service in their order, and share the load among equally
// good ones by Weight. An answer without endpoints ages too, while a region that may run the
// app is not covered.
//
// With Config.Home, the endpoints are the home's machines while at least half of them are healthy.
// Otherwise further regions are added, and Weight includes each region's share. Share the load
// among the endpoints that are no Backup.
//
// An app must be watched before it can be looked up. Its regions answer one after the
// other; Wait returns once all have. If no router answers, Err returns the reason. Get does
// the same for names that users choose, and Config.AllApps watches the whole fleet.
//
// Transport does all this for a proxy: it sends a request to a machine, and to the next one
// if the first cannot be reached.
//
// # Canaries
//
// A router sends an app's changes to one proxy first, and to the others once that proxy has
// passed its check. Only a catalog with Config.Alive has a check, and can be such a canary.
// Give each proxy a certificate of its own: those that share one count as one. A check that hangs or fails keeps the change from the other proxies. AppsOnTrial tells it what to test.
//
// # The home
//
// A catalog with Config.Home takes the home's machines from one of its nodes. A router can delay such a
// change by a second, and by the time for which a canary checks it. Without a router, changes apply at
// once, and Direct reports true. The catalog saves them once Config.Alive has passed. A change that the
// router was holding stays held. If no node of the home is ready, its machines come from the router.
//
// # Probes
//
// With Config.ProbeMachines, a catalog tries the ports of machines whose node is down or whose region is
// silent, with fewer than 200 connections a second. A machine is Failing while its host does not answer. If
// its port has refused for 5 s, it is Failing until it is confirmed. If its short-lived host has not
// answered for a minute, it is left out until then. So traffic leaves a home whose workers have all died.
//
// # Revocations
//
// With Config.Cert, a catalog refuses revoked routers and nodes. It gets revocations from the global
// nodes if it can reach them, saves them in Config.Dir, and never waits for them. With Config.TLS it
// gets none.
//
// # Guarantees
//
//   - A lookup takes no lock and allocates nothing.
//   - Known machines stay available when all routers and regions are down, and after
//     a restart of the process, which reads them from the last-good file. Age then
//     says how old the answer is.
//   - A machine is removed only when its region reports that, or on the evidence of a probe.
//     A region that cannot be reached, or answers from old state, never empties an app. So use
//     an answer even if it is old.
//   - A machine that has ended, moved or lost its address comes back only by a newer word of its
//     worker, not from a node or router that is behind.
//
// The exported API of this package stays backward compatible.
//
// Its subpackages are not supported:
//
//	core       stores what routers and nodes send, and builds each app's endpoints
//	homewatch  watches a node of the home
//	probe      plans the probes, and keeps their results
package catalog

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/file/statefile"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/join/revocation"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
)

// Config configures a Client.
type Config struct {
	Routers  []string              // host:port of the routers' gRPC, tried in an order that follows from the names of host and proxy; required without RouterList
	Cert     string                // file with the proxy's certificate, in PEM; read again when it changes
	Key      string                // file with the certificate's key
	CA       string                // file with the fleet's certificate authorities
	TLS      *tls.Config           // instead of Cert, Key and CA: with the proxy's certificate, and the authorities as RootCAs
	Client   string                // name of this proxy in the router's lists
	Ring     string                // name of the delivery ring; empty for none
	Locality string                // endpoints in regions of this locality come first
	Dir      string                // directory of the last-good file; empty for none
	Fleet    string                // empty means the fleet in the certificate
	AllApps  bool                  // watch every app of the fleet, and each one that comes later: see AllApps
	Metadata bool                  // keep the machines' metadata, for Endpoint.Metadata
	Logger   *slog.Logger          // nil discards
	Metrics  prometheus.Registerer // nil leaves metrics unregistered

	// Home is the region of this proxy. While at least half of an app's machines there are healthy,
	// the proxy uses no other region for that app. Without a home, all regions share the traffic,
	// so a bad deploy in any region fails requests here.
	Home string

	// Failover lists in order the regions that take the traffic which Home cannot. Nil means all
	// regions, first those of the home's locality. An empty list means none.
	Failover []string

	// Routes makes the catalog keep the fleet's routes: see Client.Routes. It then watches each app
	// that has a route, or ran in Home in the last day.
	Routes bool

	// Domains limits the routes to these domains, and the names below them. Empty means all.
	Domains []string

	// MaxForeignRoutes is the number of routes at which the catalog refuses further ones from a region other
	// than Home. It removes no route. Zero means 10,000, which is also the most. It needs Home.
	MaxForeignRoutes int

	// ProbeMachines makes the catalog try the TCP ports of machines that nobody confirms, and now and then a
	// routed port in each region. Set it if the proxy runs in the catalog's network: see the package comment.
	ProbeMachines bool

	// HomeNodes are host:port of the gRPC of some nodes of Home. The catalog learns such addresses
	// from routers and nodes, and saves them in Dir. So only a first start without a router needs them.
	HomeNodes []string

	// HomeTLS replaces TLS for the nodes of Home. Set it if TLS verifies peers itself, and accepts only routers.
	HomeTLS *tls.Config

	// Alive checks that the proxy works with everything that Lookup shows, for example by one
	// request through itself. It must not depend on a machine that answers. It is called
	// after changes for which this proxy is the canary, again a second later if they are of its
	// home, and every 10 s, one call at a time. See AppsOnTrial.
	// If it hangs or fails, the change does not go to the other proxies. A late return still
	// counts, so ctx ends only with the connection. With nil the proxy is no canary.
	Alive       func(ctx context.Context) error
	AliveWithin time.Duration // usual limit of a round trip and Alive; quicker proxies get changes first; zero means 250 ms, and 5 s is the most
	NoCanary    bool          // never get a change first: for programs that are no proxies

	// Loaded is for a proxy that does not route by Lookup, but loads a copy. It returns nil if that copy has an
	// app's machines and routes in Home as the catalog shows them now, and else the reason. It must return within
	// 2 s. A catalog with Home calls it to answer `firebreak wait`. Loaded may be nil.
	Loaded func(ctx context.Context, app string) error

	// The fleet expects a catalog that it has seen, and `firebreak status` says when one is
	// missing. With Unlisted or NoCanary, it expects the catalog only after SetReport.
	Unlisted bool

	// RouterList replaces Routers by a list that may change. It returns the current list, and a
	// channel that is closed at the next change. A change ends no connection: the catalog uses the
	// new list when it loses its router. The function must not block or change a list that it has
	// returned.
	RouterList func() (routers []string, changed <-chan struct{})

	// Guard is called for each connection with the peer's certificate chain. The proxy may call
	// disconnect, which does not block, when it no longer trusts that chain. The catalog calls
	// release when the connection has ended. Guard may be nil.
	Guard func(chain []*x509.Certificate, disconnect func()) (release func())
}

func (c Config) validate() error {
	var errs []error
	if len(c.Routers) == 0 && c.RouterList == nil {
		errs = append(errs, errors.New("no routers are configured"))
	}
	switch {
	case c.TLS != nil && c.Cert+c.Key+c.CA != "":
		errs = append(errs, errors.New("set either the fields Cert, Key and CA, or the field TLS, not both"))
	case c.TLS == nil && (c.Cert == "" || c.Key == "" || c.CA == ""):
		errs = append(errs, errors.New("set either the fields Cert, Key and CA, or the field TLS"))
	}
	_, badDomain := c.domains()
	errs = append(errs, c.validateHome(), badDomain, c.validateMaxForeignRoutes())
	if c.AliveWithin < 0 || c.AliveWithin > maxAliveWithin {
		errs = append(errs, fmt.Errorf("AliveWithin is %v: want at most %v, or zero for the default", c.AliveWithin, maxAliveWithin))
	}
	return errors.Join(errs...)
}

func (c Config) withDefaults() Config {
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	c.AllApps = c.AllApps || c.Routes // core.Core.Narrow limits the list
	if c.Fleet == "" {
		c.Fleet = fleetOf(c.TLS)
	}
	return c
}

// Endpoint is one machine that can take traffic. Its slices are shared and must not be
// modified.
//
//	type Endpoint struct {
//		Region, Worker, Machine, App string
//		Locality                     string
//		Addresses                    []string // IP addresses; other machines may have them too, with other ports
//		Services                     []Service
//		Warning                      bool   // its health checks give a warning, or its source has not confirmed it for a minute
//		Suspect                      bool   // its node is dead or restarting, or its worker or region is being drained; listed after the others
//		Contested                    bool   // another worker claims this machine too
//		Moving                       bool   // it is being handed over, so it may run in two places
//		Failing                      bool   // its health checks fail; listed last, and only while no healthy endpoint is sure to answer
//		Silent                       bool   // its region does not answer, so it is not sure to answer
//		Weight                       uint16 // its share of its rank's load; zero counts as 1 (weight 0 is idle)
//		Metadata                     string // a JSON object or empty; always empty unless the catalog keeps metadata
//		Tags                         []string
//		Restarting                   bool   // it is Suspect only because its node is in an orderly restart, or cannot write
//		Backup                       bool   // with a home: use it only if the endpoints before it do not answer
//		Distance                     uint16 // 1 in the proxy's home, and more in each further region; 0 without a home
//		Terminating                  bool   // it is Failing only because it got its stop signal; its checks still pass
//		Expired                      bool   // it is Failing because its short-lived host has expired
//		Unreachable                  bool   // it is Failing because nobody confirms it, and its host does not answer the proxy's probes
//		Gone                         bool   // a probe has ended its traffic; it is a candidate only so that its region spills
//		// HostNames is nil if it has no label of a route, or if the catalog keeps no routes.
//		HostNames *HostNames
//	}
type Endpoint = core.Endpoint

// HostNames are the host names and wildcards in the labels of routes. Route.LeadsTo reads them. In the
// home, only Own is set.
//
//	type HostNames struct {
//		Own    []string // of one machine
//		Region []string // of all current machines of its app in its region, even those that take no traffic
//		App    []string // the same, in all regions that the proxy may use
//	}
type HostNames = core.HostNames

// Service is one port of a machine.
//
//	type Service struct {
//		Name, Protocol string
//		Port           uint32
//	}
type Service = core.Service

// View is the answer about one app. The package comment explains answers without endpoints.
type View struct {
	Endpoints []Endpoint    // in the order in which to try them; shared, must not be modified
	Age       time.Duration // age of the oldest part of the answer; zero if everything is current
	Complete  bool          // every region is accounted for; if there are no endpoints, the app has no machine
	Whole     bool          // every region has answered once, or did not answer in time: see Wait
	Idle      uint32        // number of current machines that get no traffic: they are starting or stopping, fail their checks, have weight 0 or no address and port of their own, are in a region that is not needed, or the router holds them

	Covered    bool       // every region is accounted for; unlike Complete, also if all machines are idle
	WasCovered bool       // Covered was true once, the home can serve the app, or the answer is from the last-good file
	Coming     bool       // there is no endpoint, but the router has announced a machine in the last 5 s: Get waits for it
	Unhealthy  []Endpoint // the idle machines that only their checks keep from getting traffic; shared, must not be modified
	Candidates []Endpoint // the machines from which Endpoints were chosen: also the Unhealthy, those that repeat an address and port, and those of regions that are not needed; shared
	Asleep     []Endpoint // the idle machines that their daemons have put to sleep, the nearest first; shared
}

// AllApps is the name under which a catalog with Config.AllApps describes its list of apps.
// The View has no endpoints. It is Whole once the apps of the fleet have their first
// answers, and Covered while no app can be missing. With Config.Routes alone, it describes the
// apps that this option watches.
const AllApps = fleet.AllApps

// Client is a catalog. Safe for concurrent use.
type Client struct {
	// Set by New, then constant.
	cfg            Config
	narrowed       bool // the caller has set Config.Routes without AllApps
	metrics        *metrics
	table          *table
	identity       *identity.Source     // nil if Config.TLS was given
	revoked        *revocation.Follower // likewise
	wanted         *wanted
	file           *statefile.Writer // of the last-good file
	routesFile     *statefile.Writer
	departuresFile *statefile.Writer
	reported       chan struct{} // of size 1: report has changed

	pauses   atomic.Uint64 // rises when SetChecking changes the state; odd while Config.Alive tests nothing
	checking chan struct{} // of size 1: full during a call of Config.Alive, which may outlast its connection

	home          homeLink
	probes        probeLink
	changes       changeLog
	changed       atomic.Pointer[chan struct{}]       // closed at the next change
	err           atomic.Pointer[error]               // why no router is connected; nil if one is
	report        atomic.Pointer[routerv1.EdgeReport] // nil before the first
	servesAllApps atomic.Bool                         // as in the last Report

	// Used by Run, and by New before it.
	core       *core.Core
	staleSince time.Time // when the content was last current; zero while it is
	answered   bool      // a router has sent a message to this process, or the catalog was direct
}

// New returns a Client with the content of the last-good file, if there is one. Run keeps
// it up to date.
func New(cfg Config) (*Client, error) {
	if err := cfg.validate(); err != nil {
		return nil, fmt.Errorf("catalog config: %w", err)
	}
	var source *identity.Source
	if cfg.TLS == nil {
		var err error
		source, err = identity.Open(identity.Config{Files: identity.Files{Cert: cfg.Cert, Key: cfg.Key, CA: cfg.CA}, Logger: cfg.Logger})
		if err != nil {
			return nil, fmt.Errorf("catalog: %w", err)
		}
		cfg.TLS = source.Client(identity.HasRole(source.ID().Fleet, identity.Router))
		cfg.HomeTLS = source.Client(identity.HasRole(source.ID().Fleet, identity.Node, identity.Gateway))
		cfg.Guard = guardBoth(source, cfg.Guard)
	}
	cfg.HomeTLS = cmp.Or(cfg.HomeTLS, cfg.TLS)
	cfg.TLS = verifyRouters(cfg.TLS)
	narrowed := cfg.Routes && !cfg.AllApps
	cfg = cfg.withDefaults()
	c := &Client{
		cfg: cfg, narrowed: narrowed, metrics: newMetrics(cfg.Metrics), table: newTable(), identity: source,
		wanted: newWanted(), reported: make(chan struct{}, 1), checking: make(chan struct{}, 1),
		core: core.New(cfg.Locality), staleSince: time.Now(),
	}
	if source != nil {
		c.revoked = revocation.Open(revocation.Config{Identity: source, Dir: cfg.Dir, Logger: cfg.Logger})
	}
	c.file = &statefile.Writer{Write: c.stateFile(LastGood).Write}
	c.routesFile = &statefile.Writer{Write: writeChanges(c.stateFile(routesFile))}
	c.departuresFile = &statefile.Writer{Write: writeChanges(c.stateFile(departuresFile))}
	c.core.KeepMetadata = cfg.Metadata
	c.core.Place = c.place()
	c.core.AliveWithin = cfg.AliveWithin
	if cfg.Home != "" {
		c.openHome(verifyNodes(cfg.HomeTLS, cfg.Home))
	}
	first := make(chan struct{})
	c.changed.Store(&first)
	c.err.Store(&ErrConnecting)
	c.table.stale.Store(c.staleSince.UnixNano())
	c.openRoutes()
	c.openProbes()
	if narrowed {
		c.loadNarrowed()
	} else {
		c.load()
	}
	return c, nil
}

// Lookup returns what is known of an app. The second result is false if nothing is known, as before Watch. It
// takes no lock and allocates nothing.
func (c *Client) Lookup(app string) (view View, known bool) {
	e, stale := c.table.get(app), c.table.stale.Load()
	if e != nil {
		view.Endpoints, view.Candidates, view.Idle = e.endpoints, e.endpoints, e.idle
		view.Complete, view.Whole, view.Covered, view.WasCovered = e.complete, e.whole, e.covered, e.wasCovered
		if r := e.rare; r != nil {
			view.Unhealthy, view.Candidates = r.unhealthy, r.candidates
			view.Coming = !r.comingUntil.IsZero() && time.Now().Before(r.comingUntil)
		}
		if e.stale != 0 {
			view.Age = age(e.stale)
		}
	}
	if stale != 0 { // only outdated answers read the clock
		view.Complete, view.Covered, view.Age = false, false, max(view.Age, age(stale))
	}
	return view, e != nil
}

// Apps returns the names of all apps of which something is known, sorted.
func (c *Client) Apps() []string {
	names := slices.DeleteFunc(c.table.names(), func(name string) bool { return name == AllApps })
	slices.Sort(names)
	return names
}

// Locality returns Config.Locality.
func (c *Client) Locality() string { return c.cfg.Locality }

// Home returns Config.Home.
func (c *Client) Home() string { return c.cfg.Home }

// ErrConnecting is the result of Err until the first attempt to connect has ended.
var ErrConnecting = errors.New("no router has answered yet")

// Err returns why no router is connected: the error of the last one that was tried. It is
// nil while a router is connected.
func (c *Client) Err() error {
	if err := c.err.Load(); err != nil {
		return *err
	}
	return nil
}

func (c *Client) setErr(err error) {
	before := c.Err()
	if err == nil {
		c.err.Store(nil)
	} else {
		c.err.Store(&err)
	}
	if fmt.Sprint(before) != fmt.Sprint(err) {
		c.notify()
	}
}

// Changed returns a channel that is closed at the next change. Call it before Lookup, so
// that no change in between is missed.
func (c *Client) Changed() <-chan struct{} { return *c.changed.Load() }

// install makes the apps that changed visible to Lookup.
func (c *Client) install() {
	c.stepProbes()
	ready := c.core.Ready()
	routes := c.core.Routes(time.Now())
	ready = c.core.AfterRoutes(ready)
	rerouted := routes != c.table.routes.Load()
	c.table.replace(ready, routes)
	c.showHome()
	c.noteSpills()
	if ready == nil && !rerouted {
		return
	}
	if rerouted {
		c.changes.add(slices.Values([]string{AllApps}))
	}
	c.changes.add(maps.Keys(ready))
	c.metrics.installs.Inc()
	c.metrics.apps.Set(float64(c.table.len()))
	c.notify()
}

func (c *Client) notify() {
	next := make(chan struct{})
	close(*c.changed.Swap(&next))
}

// setStale sets since when the whole content is outdated; zero means that it is current.
func (c *Client) setStale(since time.Time) {
	c.staleSince = since
	if since.IsZero() {
		c.table.stale.Store(0)
	} else {
		c.table.stale.Store(since.UnixNano())
	}
	c.notify()
}
