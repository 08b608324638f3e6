// Package core is the pure part of a catalog. It stores the machines that a router's watch
// sends, by app and region, and builds the ordered endpoints of each app. Package catalog
// and the simulations drive it.
//
// With a home, the home's machines come from one of its nodes, and the router can only delay
// them: see StepNode and StepHome.
//
// A machine is removed only on its region's word: it ended, a complete list of a live
// region lacks it, or the app provably left the region. A stream that begins, ends or
// reports a lost region removes nothing. An operator's removal of a region removes all its machines.
// A machine that has ended, moved or lost its address comes back only by a newer word of its
// worker: see package departure.
//
// A change in a large app decodes only the machines that it concerns, and copies the list of the
// others: see ledger.
//
// This package is not a supported API: any release may change it.
package core

import (
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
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
	HeldAtHome  bool       // a change in the home is held back or denied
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
	AliveWithin  time.Duration  // as in catalog.Config

	regions           regionSettings
	spills            map[string]int // see setSpill
	reportChanged     bool           // see TakeReportChanged
	apps              map[string]*app
	otherStates       map[string]clusterv1.CoverageState // state of each region for apps that it is not known to run
	uncoveredSince    map[string]time.Time               // since when a region is not covered for such apps
	listOutdatedSince time.Time                          // zero while the list of regions is current
	dirty             map[string]struct{}                // apps that changed since the last call of Ready
	work              int                                // see Work
	lastLabels        labelCache
	removals          removals
	trial             trial
	past              past
	scope             scope  // unused without Narrow
	routes            routes // unused without KeepRoutes
	home              home   // unused without Place.Home
	probes            probes // unused without ProbeMachines
}

type app struct {
	parts             map[string]*part
	announced         bool // the router sent AppSynced on this stream
	everAnnounced     bool // the router sent AppSynced on any stream, and the home has answered; see also showHome
	wasCovered        bool // see App.WasCovered
	ranAtHome         bool // it has had a started machine in the home, and has not gone to sleep there, so traffic abroad is a spill
	spillFault        spillFault
	spillsTo          map[string]int // see noteDestinations
	announcedComplete bool           // Complete of the last AppSynced
	regions           []string       // regions in the last AppSynced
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
	claims       []claim // sorted by key
	state        clusterv1.CoverageState
	staleSince   time.Time     // when it was last current; zero while it is
	listNumber   uint32        // number of the last list that the region began
	listed       bool          // that list began on this stream
	synced       bool          // the region has confirmed the claims on this stream
	waits        bool          // it is stale only because the router keeps changes back
	hasStatus    bool          // the router has sent one since that list or this stream began
	isChosen     bool          // the app's choice has seen each of its claims
	wasSilent    bool          // isSilent at the time of that choice
	held         uint32        // machines that the router keeps out of the list
	heldSince    time.Time     // when held last rose from zero
	awaitedSince time.Time     // when the region appeared in an announced app; zero once its first list has come or failed
	unheardAt    time.Duration // of the probes' clock: since when nobody speaks for the region; zero while somebody does

	ledger   *ledger // of the last choice that has read this part; nil for a small app
	position []byte  // from which the next stream can resume with exactly these claims; nil if it cannot
}

// New returns an empty Core. Endpoints in regions of locality come first.
func New(locality string) *Core {
	return &Core{
		Place: endpoint.Place{Locality: locality}, regions: newRegionSettings(), apps: map[string]*app{}, spills: map[string]int{},
		otherStates: map[string]clusterv1.CoverageState{}, uncoveredSince: map[string]time.Time{}, dirty: map[string]struct{}{},
		home: newHome(), routes: newRoutes(),
	}
}

// Connected must be called when a stream to a router begins.
func (c *Core) Connected() {
	c.scope.filters = true
	c.endRouterStream()
	clear(c.otherStates)
	clear(c.uncoveredSince)
	c.updateHome()
	c.trial.reset()
	c.setListOutdated(time.Time{})
}

// Lost must be called when the stream ended. All data counts as outdated from now on.
func (c *Core) Lost(now time.Time) {
	c.endRouterStream()
	if c.Place.Home != "" {
		c.loseRouter(now)
		c.trial.reset()
	}
	for name, a := range c.apps { // in any order
		if a.announced {
			a.announced, c.dirty[name] = false, struct{}{}
		}
		for _, p := range a.parts { // in any order
			p.lose(now)
		}
		c.probes.markDue(name)
	}
}

// lose marks a part as outdated, because its stream has ended.
func (p *part) lose(now time.Time) {
	p.listed = false
	p.synced = false
	p.hasStatus = false
	p.waits = false
	p.awaitedSince = time.Time{}
	p.heldSince = time.Time{}
	if p.staleSince.IsZero() {
		p.staleSince = now
	}
}

func (c *Core) changeAll() {
	for name := range maps.Keys(c.apps) {
		c.dirty[name] = struct{}{}
	}
}

// Forget removes an app that the router is no longer asked for. Its machines at home stay for as long as
// a node lists them.
func (c *Core) Forget(name string) {
	if ha := c.home.apps[name]; ha != nil && ha.nodeListed {
		ha.routerView = routerView{told: part{listNumber: ha.told.listNumber}}
	} else if ha != nil {
		c.home.forget(name)
	}
	c.forgetAbroad(name)
}

// forgetAbroad removes what the router has said about an app outside the home.
func (c *Core) forgetAbroad(name string) {
	a := c.apps[name]
	c.forgetApp(name)
	if a != nil && c.home.apps[name] != nil {
		c.apps[name] = &app{parts: map[string]*part{}, onlyHome: true, everAnnounced: a.everAnnounced, wasCovered: a.wasCovered, ranAtHome: a.ranAtHome}
		c.home.due[name] = struct{}{}
	}
}

func (c *Core) forgetApp(name string) {
	delete(c.apps, name)
	c.setSpill(name, 0)
	c.routes.setClaims(name, appClaims{})
	c.dirty[name] = struct{}{}
}

// Apps returns the names of all apps, sorted.
func (c *Core) Apps() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c.apps)), func(name string) bool { return name == fleet.AllApps })
}

// Step processes one message of Watch.
func (c *Core) Step(resp *routerv1.WatchResponse, now time.Time) {
	if end := resp.GetBatchEnd(); end != nil {
		c.trial.asked = end.GetBatch()
	}
	if c.Place.Home != "" && c.stepWatch(resp, now) {
		return
	}
	if resp.GetOnTrial() {
		c.trial.noteChange(resp.GetApp(), false, now)
	}
	if resp.GetApp() == "" {
		if st := resp.GetStatus(); st != nil {
			c.setRegionState(st.GetCoverage(), now)
		}
		if l := resp.GetRegionList(); l != nil {
			c.Regions(l.GetRegions())
			c.setRemovals(l.GetRemovals())
		}
		if l := resp.GetList(); l.GetCurrent() {
			c.setListOutdated(time.Time{})
		} else if l != nil {
			c.setListOutdated(ago(now, l.GetAgeMs()))
		}
		return
	}
	if resp.GetLeft() != nil {
		c.forgetAbroad(resp.GetApp())
		return
	}
	a := c.apps[resp.GetApp()]
	if resp.GetBookmark() != nil {
		if a != nil && a.parts[resp.GetRegion()] != nil {
			a.parts[resp.GetRegion()].setPosition(resp)
		}
		return
	}
	if a == nil {
		a = &app{parts: map[string]*part{}}
		c.apps[resp.GetApp()] = a
	}
	a.onlyHome = false
	if resp.GetMachine() == nil {
		c.dirty[resp.GetApp()] = struct{}{}
	}
	if e := resp.GetAppSynced(); e != nil {
		c.appSynced(resp.GetApp(), e, now)
		return
	}
	p := a.parts[resp.GetRegion()]
	if p == nil {
		p = &part{staleSince: now}
		if a.announced {
			p.awaitedSince = now
		}
		a.parts[resp.GetRegion()] = p
	}
	at := appRegion{resp.GetApp(), resp.GetRegion()}
	switch e := resp.GetEvent().(type) {
	case *routerv1.WatchResponse_Reset_:
		p.listNumber, p.listed = p.listNumber+1, true
		p.synced = false
		p.hasStatus = false
		delete(c.past.outdated, at)
	case *routerv1.WatchResponse_Machine, *routerv1.WatchResponse_Gone:
		c.hearAbroad(p, resp, now)
	case *routerv1.WatchResponse_Held:
		if i, ok := p.find(keyOf(e.Held)); ok {
			p.claims[i].listNumber = p.listNumber
		}
	case *routerv1.WatchResponse_Synced:
		p.awaitedSince = time.Time{}
		p.synced = true
		if p.state == clusterv1.CoverageState_COVERAGE_STATE_LIVE && p.listed {
			c.removeMissing(at, p, false)
		}
	case *routerv1.WatchResponse_Status:
		if p.held == 0 {
			p.heldSince = now
		}
		p.held, p.waits = e.Status.GetHeld(), e.Status.GetWaits()
		p.setCoverage(e.Status.GetCoverage(), now)
		if p.state == clusterv1.CoverageState_COVERAGE_STATE_PRUNED {
			c.prunePart(at)
		}
		c.reviewOutdated(at, now)
	}
	p.setPosition(resp)
}

// setPosition stores the position of a message. A message that changes claims and has no
// position makes the old position useless.
func (p *part) setPosition(resp *routerv1.WatchResponse) {
	switch resp.GetEvent().(type) {
	case *routerv1.WatchResponse_Reset_, *routerv1.WatchResponse_Machine, *routerv1.WatchResponse_Gone:
		p.position = nil
	}
	if len(resp.GetPosition()) > 0 {
		p.position = resp.GetPosition()
	}
}

// Position returns the positions of the given apps, from which the next Watch can resume, in at most
// limit bytes. Apps that do not fit are sent anew.
func (c *Core) Position(apps []string, limit int) (out []byte) {
	for _, name := range apps {
		a := c.apps[name]
		if a == nil {
			continue
		}
		for _, region := range slices.Sorted(maps.Keys(a.parts)) {
			if p := a.parts[region].position; len(out)+len(p) <= limit {
				out = append(out, p...)
			}
		}
	}
	return out
}

// HomePosition is Position for WatchHome.
func (c *Core) HomePosition(apps []string, limit int) (out []byte) {
	for _, name := range apps {
		if ha := c.home.apps[name]; ha != nil && len(out)+len(ha.told.position) <= limit {
			out = append(out, ha.told.position...)
		}
	}
	return out
}
