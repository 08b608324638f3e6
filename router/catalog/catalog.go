package catalog

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/join/revocation"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
	"github.com/firebreak-dev/firebreak/router/catalog/internal/tally"
	"github.com/firebreak-dev/firebreak/router/catalog/trial"
)

// Client is a catalog. Safe for concurrent use.
type Client struct {
	// Set by New, then constant.
	cfg      Config
	narrowed bool // the caller has set Config.Routes without AllApps
	metrics  *metrics
	table    *table
	identity *identity.Source     // nil if Config.TLS was given
	revoked  *revocation.Follower // likewise
	joined   *joinDir             // nil without Config.JoinDir
	wanted   *wanted
	files    *files
	counts   *tally.Tally
	guarded  chan []netip.Addr // of size 1: the hosts to ask for admission
	reported chan struct{}     // of size 1: report has changed

	pauses atomic.Uint64      // rises when SetChecking changes the state; odd while Config.Alive tests nothing
	paused chan struct{}      // of size 1: pauses has changed
	calls  chan func(*driver) // see Client.do

	home          homeLink
	probes        probeLink
	changes       changeLog
	changed       atomic.Pointer[chan struct{}]       // closed at the next change
	err           atomic.Pointer[error]               // why no router is connected; nil if one is
	report        atomic.Pointer[routerv1.EdgeReport] // nil before the first
	servesAllApps atomic.Bool                         // as in the last Report

	// Used by Run, and by New before it.
	core       *core.Core
	lockedOut  <-chan struct{} // closed when readLockedOut is due
	journal    journal
	staleSince time.Time // when the content was last current; zero while it is
	answered   bool      // a router has sent a message to this process, or the catalog was direct
}

// New returns a Client with the content of the last-good file, if there is one. Run keeps
// it up to date.
func New(cfg Config) (*Client, error) {
	cfg, err := cfg.withJoinedHome()
	if err := errors.Join(err, cfg.validate()); err != nil {
		return nil, fmt.Errorf("catalog config: %w", err)
	}
	joined, err := openJoinDir(cfg.JoinDir)
	if err != nil {
		return nil, fmt.Errorf("catalog: %w", err)
	}
	cfg = joined.complete(cfg)
	var source *identity.Source
	if cfg.TLS == nil {
		source, err = identity.Open(identity.Config{Files: identity.Files{Cert: cfg.Cert, Key: cfg.Key, CA: cfg.CA}, Logger: cfg.Logger})
		if err != nil {
			return nil, fmt.Errorf("catalog: %w", err)
		}
		cfg.TLS = source.Client(identity.HasRole(source.ID().Fleet, identity.Router))
		cfg.HomeTLS = source.Client(identity.HasRole(source.ID().Fleet, identity.Node, identity.Gateway))
		cfg.Guard = guardBoth(source, cfg.Guard)
		cfg.LockedOut = source.LockedOut
	}
	cfg.HomeTLS = cmp.Or(cfg.HomeTLS, cfg.TLS)
	cfg.TLS = verifyRouters(cfg.TLS)
	narrowed := cfg.Routes && !cfg.AllApps
	cfg = cfg.withDefaults()
	c := &Client{
		cfg: cfg, narrowed: narrowed, metrics: newMetrics(cfg.Metrics), table: newTable(), identity: source, joined: joined,
		wanted: newWanted(), reported: make(chan struct{}, 1), paused: make(chan struct{}, 1), calls: make(chan func(*driver)),
		core: core.New(cfg.Locality), staleSince: time.Now(), guarded: make(chan []netip.Addr, 1),
	}
	if source != nil {
		c.revoked = revocation.Open(revocation.Config{Identity: source, Dir: cfg.Dir, Logger: cfg.Logger})
	}
	c.counts = tally.New(c.candidates)
	c.readLockedOut()
	c.core.KeepMetadata = cfg.Metadata
	c.core.Place = cfg.place()
	c.core.TryRows(trial.Config{Checks: cfg.checks(), Within: cfg.AliveWithin, Random: rand.N[time.Duration]})
	c.journal = journal{trials: c.core.Trials, logger: cfg.Logger}
	c.files = newFiles(cfg, c.metrics, c.journal.sync)
	if cfg.Home != "" {
		c.openHome(verifyNodes(cfg.HomeTLS, cfg.Home))
	}
	first := make(chan struct{})
	c.changed.Store(&first)
	c.err.Store(&ErrConnecting)
	c.table.stale.Store(c.staleSince.UnixNano())
	c.openRoutes()
	if cfg.probes() {
		c.probes = openProbes(c)
	}
	if narrowed {
		c.loadNarrowed()
	} else {
		c.load()
	}
	return c, nil
}

func (c *Client) readLockedOut() {
	if c.cfg.LockedOut != nil {
		var workers []string
		workers, c.lockedOut = c.cfg.LockedOut()
		c.core.SetLockedOut(workers)
	}
}

// Apps returns the names of all apps of which something is known, sorted.
func (c *Client) Apps() []string {
	names := slices.DeleteFunc(c.table.names(), func(name string) bool { return name == AllApps })
	slices.Sort(names)
	return names
}

// Locality returns Config.Locality.
func (c *Client) Locality() string { return c.cfg.Locality }

// Home returns Config.Home, or its default.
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
	c.probes.step()
	ready := c.core.Ready()
	routes := c.core.Routes.Table(time.Now())
	ready = c.core.AfterRoutes(ready)
	c.journal.write()
	rerouted := routes != c.table.routes.Load()
	c.table.replace(ready, routes)
	c.showHome()
	c.showGuardedHosts()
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
