// Package core is the pure part of a catalog. It stores the machines that a router's watch
// sends, by app and region, and builds the ordered endpoints of each app. Package catalog
// and the simulations drive it.
//
// With a home, the home's machines come from one of its nodes: see Home. A proxy that checks itself tries
// new rows, and withholds those that have killed it: see package trial.
//
// A machine is removed only on its region's word: it ended, a complete list of a live
// region lacks it, or the app provably left the region. A stream that begins, ends or
// reports a lost region removes nothing. An operator's removal of a region removes all its machines.
// A machine that has ended, moved or lost its address comes back only by a newer word of its
// worker: see package follow.
//
// A change in a large app decodes only the machines that it concerns, and copies the list of the
// others: see ledger.
//
// This package is not a supported API: any release may change it.
package core

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/trial"
	"github.com/firebreak-dev/firebreak/router/follow"
)

// Service is one port of a machine.
type Service = endpoint.Service

// HostNames are the host names and wildcards in the labels of routes.
type HostNames = endpoint.HostNames

// Endpoint is one machine that can take traffic.
type Endpoint = endpoint.Endpoint

// App is the result for one app. It is never modified.
type App struct {
	Endpoints   []Endpoint
	Unhealthy   []Endpoint // machines that are not among them because their checks fail
	Candidates  []Endpoint // the machines from which Endpoints were chosen, the best first; nil if Endpoints has them all
	Asleep      []Endpoint // the idle machines that a proxy may wake, by endpoint.WakeOrder
	Idle        uint32     // current machines that are not among them, held ones included
	Complete    bool       // every region is accounted for; if there are no endpoints, the app has no machine
	Covered     bool       // every region is accounted for
	WasCovered  bool       // Covered was true once, or the app is from the last-good file
	Whole       bool       // every region has answered once, or did not answer in time
	ComingSince time.Time  // since when a machine is known to be on its way; zero if none is, or if there are endpoints
	StaleSince  time.Time  // since when the data of some region is outdated; zero if none is
}

// Core stores what the router sent. Not safe for concurrent use.
type Core struct {
	// Set these before the first Step or Load.
	KeepMetadata bool           // endpoints have their metadata
	KeepRoutes   bool           // see Routes
	Domains      []string       // as in route.Edge
	MaxForeign   int            // as in route.Edge
	Place        endpoint.Place // of the proxy

	Home   *Home
	Routes *Routes
	Scope  *Scope
	Probes *Probes
	Trials *trial.Trials // see TryRows

	start, now time.Time            // of the first event and of the last
	reviewAt   time.Time            // when the followers' doubts are judged again
	followers  map[string]*follower // by region
	positions  follow.Positions     // of the router's status that is being processed
	restart    bool                 // see NeedsRestart

	regions           regionSettings
	spills            spills
	homeAddresses     homeAddresses
	refusals          map[string][]refusal // by app; no list is empty
	reportChanged     bool                 // see TakeReportChanged
	guarded           guarded
	apps              map[string]*app
	otherStates       map[string]clusterv1.CoverageState // state of each region for apps that it is not known to run
	uncoveredSince    map[string]time.Time               // since when a region is not covered for such apps
	listOutdatedSince time.Time                          // zero while the list of regions is current
	dirty             map[string]struct{}                // apps that changed since the last call of Ready
	work              int                                // see Work
	lastTraits        traitCache
	removals          map[string]int64 // see setRemovals
	lockedOut         []string         // see SetLockedOut
}

type app struct {
	parts             map[string]*part
	announced         bool     // the router sent AppSynced on this stream
	everAnnounced     bool     // the router sent AppSynced on any stream, and the home has answered; see also Home.show
	wasCovered        bool     // see App.WasCovered
	ranAtHome         bool     // it has had a started machine in the home, and has not gone to sleep there, so traffic abroad is a spill
	announcedComplete bool     // Complete of the last AppSynced
	regions           []string // regions in the last AppSynced
	chosen            choice

	// Only with a home.
	home     homeStatus
	onlyHome bool // no router has mentioned the app
}

// choice is what was last chosen from the claims of an app. It is kept, because most messages
// change no endpoint, as when a stream resumes. Results share its slices.
type choice struct {
	endpoints, unhealthy, candidates []Endpoint
	asleep                           []Endpoint
	idle                             uint32
	regionsVersion                   uint32
	claims                           int     // how many there were
	ledger                           *ledger // nil for a small app
}

// arranged returns all candidates.
func (ch *choice) arranged() []Endpoint {
	if ch.candidates != nil {
		return ch.candidates
	}
	return ch.endpoints
}

// part holds the machines of an app in one region.
type part struct {
	claims []claim // sorted by key
	marks  follow.Marks

	// What the router has said. At home, it says so also while the claims come from a node.
	state        clusterv1.CoverageState
	staleSince   time.Time     // when it was last current; zero while it is
	listed       bool          // the router has begun a list on this stream
	synced       bool          // the region has confirmed the claims on this stream
	waits        bool          // it is stale only because the router keeps changes back
	isChosen     bool          // the app's choice has seen each of its claims
	contact      contact       // contactOf at the time of that choice
	held         uint32        // machines that the router keeps out of the list
	readyAt      time.Duration // since Core.start: when the part last became synced and heard
	heldSince    time.Time     // when held last rose from zero
	awaitedSince time.Time     // when the region appeared in an announced app; zero once its first list has come or failed
	unheardAt    time.Duration // of the probes' clock: since when nobody speaks for the region; zero while somebody does

	ledger *ledger // of the last choice that has read this part; nil for a small app
}

// New returns an empty Core. Endpoints in regions of locality come first.
func New(locality string) *Core {
	c := &Core{
		Place: endpoint.Place{Locality: locality}, regions: newRegionSettings(), apps: map[string]*app{},
		otherStates: map[string]clusterv1.CoverageState{}, uncoveredSince: map[string]time.Time{}, dirty: map[string]struct{}{},
		followers: map[string]*follower{}, removals: map[string]int64{}, refusals: map[string][]refusal{},
	}
	c.Home = &Home{c: c, listed: map[string]listing{}, due: map[string]struct{}{}}
	c.Routes = &Routes{c: c, table: &route.Table{}, claims: map[string]appClaims{}}
	c.Scope = &Scope{c: c}
	c.Probes = &Probes{c: c}
	c.guarded.hosts = map[string]map[netip.Addr]bool{}
	c.spills = spills{c: c, byApp: map[string]spill{}}
	c.homeAddresses = homeAddresses{c: c, users: map[uint64]users{}}
	c.TryRows(trial.Config{})
	return c
}

// TryRows replaces Trials. It sets the configuration's Catalog. Call it before the first Step or Load.
func (c *Core) TryRows(cfg trial.Config) {
	cfg.Catalog = served{c}
	c.Trials = trial.New(cfg)
}

// TickEvery is the time between two calls of Tick.
const TickEvery = 100 * time.Millisecond

func (c *Core) advance(now time.Time) {
	c.now = now
	if c.start.IsZero() {
		c.start = now
	}
}

// NeedsTick reports whether Tick has something to do.
func (c *Core) NeedsTick() bool {
	for _, f := range c.followers { // in any order
		if !f.IsSettled() {
			return true
		}
	}
	return c.Home.needsTick()
}

// Tick lets time pass.
func (c *Core) Tick(now time.Time) {
	c.advance(now)
	c.Home.tick()
	if now.Before(c.reviewAt) {
		return
	}
	c.reviewAt = now.Add(time.Second)
	for _, region := range slices.Sorted(maps.Keys(c.followers)) {
		c.followers[region].Review()
	}
}

func (c *Core) changeAll() {
	for name := range maps.Keys(c.apps) {
		c.dirty[name] = struct{}{}
	}
}

func (c *Core) appOrNew(name string) *app {
	if c.apps[name] == nil {
		c.apps[name] = &app{parts: map[string]*part{}, onlyHome: true}
		c.dirty[name] = struct{}{}
	}
	return c.apps[name]
}

// Forget removes an app that the router is no longer asked for. Its machines at home stay for as long as
// a node lists them.
func (c *Core) Forget(name string) { c.forget(name, false) }

// forget is Forget. ended says that the app may have left the fleet.
func (c *Core) forget(name string, ended bool) {
	a := c.apps[name]
	if a == nil {
		return
	}
	_, isListed := c.Home.listed[name]
	staysHome := isListed && c.Home.fromNode
	for _, region := range slices.Sorted(maps.Keys(a.parts)) {
		if s := c.storeOf(name, region); s.followsNode() && staysHome {
			s.prune()
		} else {
			s.drop(ended)
		}
	}
	delete(c.apps, name)
	c.spills.end(name)
	c.setRefusals(name, nil)
	c.Routes.setClaims(name, appClaims{})
	c.dirty[name] = struct{}{}
	if staysHome {
		c.apps[name] = &app{parts: a.parts, onlyHome: true, everAnnounced: a.everAnnounced, wasCovered: a.wasCovered, ranAtHome: a.ranAtHome}
		c.Home.due[name] = struct{}{}
	}
}

// Apps returns the names of all apps, sorted.
func (c *Core) Apps() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c.apps)), func(name string) bool { return name == fleet.AllApps })
}
