// Package core is the pure part of a catalog. It stores the machines that a router's watch
// sends, by app and region, and builds the ordered endpoints of each app. Package catalog
// and the simulations drive it.
//
// A machine is removed only on its region's word: it ended, a complete list of a live
// region lacks it, or the app provably left the region. A stream that begins, ends or
// reports a lost region removes nothing.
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

// Endpoint is one machine that can take traffic.
type Endpoint = endpoint.Endpoint

// Rank returns how early a proxy in locality tries an endpoint: from 0, the best, to 15.
// It is for programs outside this module, which cannot import package endpoint.
func Rank(e *Endpoint, locality string) int { return endpoint.Rank(e, locality) }

// Compare orders two endpoints by their Rank.
func Compare(a, b *Endpoint, locality string) int { return Rank(a, locality) - Rank(b, locality) }

// App is the result for one app. It is never modified.
type App struct {
	Endpoints   []Endpoint
	Unhealthy   []Endpoint // machines that are not among them because their checks fail
	Candidates  []Endpoint // the machines from which Endpoints were chosen, the best first; nil if Endpoints has them all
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
	KeepMetadata bool // endpoints have their metadata; set it before the first Step

	locality          string
	localities        map[string]string // region → locality
	drained           map[string]bool   // the regions that are being drained
	apps              map[string]*app
	otherStates       map[string]clusterv1.CoverageState // state of each region for apps that it is not known to run
	uncoveredSince    map[string]time.Time               // since when a region is not covered for such apps
	listOutdatedSince time.Time                          // zero while the list of regions is current
	dirty             map[string]struct{}                // apps that changed since the last call of Ready
	regionsVersion    uint32                             // rises when localities or drained change
	work              int                                // see Work
	trial             trial
}

type app struct {
	parts             map[string]*part
	announced         bool     // the router sent AppSynced on this stream
	everAnnounced     bool     // the router sent AppSynced on any stream
	wasCovered        bool     // see App.WasCovered
	announcedComplete bool     // Complete of the last AppSynced
	regions           []string // regions in the last AppSynced
	chosen            choice
}

// choice is what was last chosen from the claims of an app. It is kept, because most messages
// change no endpoint, as when a stream resumes. Results share its slices.
type choice struct {
	endpoints, unhealthy, candidates []Endpoint
	idle                             uint32
	regionsVersion                   uint32
	claims                           int // how many there were
}

// part holds the machines of an app in one region.
type part struct {
	claims       []claim // sorted by key
	state        clusterv1.CoverageState
	staleSince   time.Time // when it was last current; zero while it is
	listNumber   uint32    // number of the last list that the region began
	listed       bool      // that list began on this stream
	waits        bool      // it is stale only because the router keeps changes back
	isChosen     bool      // the app's choice has seen each of its claims
	wasSilent    bool      // isSilent at the time of that choice
	held         uint32    // machines that the router keeps out of the list
	heldSince    time.Time // when held last rose from zero
	awaitedSince time.Time // when the region appeared in an announced app; zero once its first list has come or failed

	position []byte // from which the next stream can resume with exactly these claims; nil if it cannot
}

// New returns an empty Core. Endpoints in regions of locality come first.
func New(locality string) *Core {
	return &Core{
		locality: locality, localities: map[string]string{}, apps: map[string]*app{},
		otherStates: map[string]clusterv1.CoverageState{}, uncoveredSince: map[string]time.Time{}, dirty: map[string]struct{}{},
	}
}

// Connected must be called when a stream to a router begins.
func (c *Core) Connected() {
	clear(c.otherStates)
	clear(c.uncoveredSince)
	c.trial = trial{unproven: c.OnTrial()}
	c.setListOutdated(time.Time{})
}

// Lost must be called when the stream ended. All data counts as outdated from now on.
func (c *Core) Lost(now time.Time) {
	for name, a := range c.apps { // in any order
		if a.announced {
			a.announced, c.dirty[name] = false, struct{}{}
		}
		for _, p := range a.parts { // in any order
			p.listed, p.waits, p.awaitedSince, p.heldSince = false, false, time.Time{}, time.Time{}
			if p.staleSince.IsZero() {
				p.staleSince = now
			}
		}
	}
}

func (c *Core) changeAll() {
	for name := range maps.Keys(c.apps) {
		c.dirty[name] = struct{}{}
	}
}

// Forget removes an app that is no longer watched.
func (c *Core) Forget(name string) {
	delete(c.apps, name)
	c.dirty[name] = struct{}{}
}

// Apps returns the names of all apps, sorted.
func (c *Core) Apps() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c.apps)), func(name string) bool { return name == fleet.AllApps })
}

// Step processes one message of the stream.
func (c *Core) Step(resp *routerv1.WatchResponse, now time.Time) {
	c.trial.step(resp)
	if resp.GetApp() == "" {
		if st := resp.GetStatus(); st != nil {
			c.setRegionState(st.GetCoverage(), now)
		}
		if l := resp.GetList(); l.GetCurrent() {
			c.setListOutdated(time.Time{})
		} else if l != nil {
			c.setListOutdated(ago(now, l.GetAgeMs()))
		}
		return
	}
	if resp.GetLeft() != nil {
		c.Forget(resp.GetApp())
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
	if resp.GetMachine() == nil {
		c.dirty[resp.GetApp()] = struct{}{}
	}
	if e := resp.GetAppSynced(); e != nil {
		c.appSynced(a, e, now)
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
	switch e := resp.GetEvent().(type) {
	case *routerv1.WatchResponse_Reset_:
		p.listNumber, p.listed = p.listNumber+1, true
	case *routerv1.WatchResponse_Machine:
		// A change of what the catalog does not keep, such as a check's output, wakes no proxy.
		if p.put(keyOf(e.Machine), claim{claimOf(e.Machine, c.KeepMetadata), p.listNumber}) {
			c.dirty[resp.GetApp()] = struct{}{}
		}
	case *routerv1.WatchResponse_Gone:
		p.remove(keyOf(e.Gone))
	case *routerv1.WatchResponse_Held:
		if i, ok := p.find(keyOf(e.Held)); ok {
			p.claims[i].listNumber = p.listNumber
		}
	case *routerv1.WatchResponse_Synced:
		p.awaitedSince = time.Time{}
		if p.state == clusterv1.CoverageState_COVERAGE_STATE_LIVE && p.listed {
			p.claims = slices.DeleteFunc(p.claims, func(cl claim) bool { return cl.listNumber != p.listNumber })
		}
	case *routerv1.WatchResponse_Status:
		if p.held == 0 {
			p.heldSince = now
		}
		p.held, p.waits = e.Status.GetHeld(), e.Status.GetWaits()
		c.setStatus(a, p, resp.GetRegion(), e.Status.GetCoverage(), now)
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

// Position returns the positions of the given apps, from which the next stream can resume,
// in at most limit bytes. Apps that do not fit are sent anew.
func (c *Core) Position(apps []string, limit int) []byte {
	var out []byte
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

// setStatus stores the new coverage of an app in one region.
func (c *Core) setStatus(a *app, p *part, region string, cov *clusterv1.Coverage, now time.Time) {
	p.state = cov.GetState()
	switch p.state {
	case clusterv1.CoverageState_COVERAGE_STATE_PRUNED:
		delete(a.parts, region) // the app provably has no machine there
	case clusterv1.CoverageState_COVERAGE_STATE_LIVE:
		p.staleSince = time.Time{}
	default:
		p.staleSince = earlier(p.staleSince, ago(now, cov.GetAgeMs()))
		if p.state != clusterv1.CoverageState_COVERAGE_STATE_STALE { // no list is on its way
			p.awaitedSince = time.Time{}
		}
	}
}

// ago returns the time that has an age which a router sent. An unknown age counts as zero.
func ago(now time.Time, ms int64) time.Time {
	if ms <= 0 || ms >= 1<<40 {
		return now
	}
	return now.Add(-time.Duration(ms) * time.Millisecond)
}

// earlier returns the earlier of two times. A zero time does not count.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// appSynced processes AppSynced. It removes the parts of regions that provably do not run the
// app or no longer exist.
func (c *Core) appSynced(a *app, e *routerv1.AppSynced, now time.Time) {
	a.announced, a.everAnnounced, a.announcedComplete = true, true, e.GetComplete()
	a.regions = nil
	for _, cov := range e.GetCoverage() {
		a.regions = append(a.regions, cov.GetRegion())
		if cov.GetState() == clusterv1.CoverageState_COVERAGE_STATE_PRUNED {
			delete(a.parts, cov.GetRegion())
		}
		if _, told := c.otherStates[cov.GetRegion()]; !told && !covered(cov.GetState()) && a.parts[cov.GetRegion()] == nil {
			c.setUncovered(cov, now)
		}
	}
	if a.announcedComplete && len(a.regions) > 0 {
		maps.DeleteFunc(a.parts, func(region string, _ *part) bool { return !slices.Contains(a.regions, region) })
	}
}

// setRegionState stores a region's state for all apps that it is not known to run.
func (c *Core) setRegionState(cov *clusterv1.Coverage, now time.Time) {
	if covered(cov.GetState()) {
		delete(c.uncoveredSince, cov.GetRegion())
	} else {
		c.setUncovered(cov, now)
	}
	old, known := c.otherStates[cov.GetRegion()]
	c.otherStates[cov.GetRegion()] = cov.GetState()
	if known && covered(old) == covered(cov.GetState()) {
		return
	}
	c.changeAll()
}

func (c *Core) setUncovered(cov *clusterv1.Coverage, now time.Time) {
	c.uncoveredSince[cov.GetRegion()] = earlier(c.uncoveredSince[cov.GetRegion()], ago(now, cov.GetAgeMs()))
}

// setListOutdated sets since when the list of regions is outdated; zero means that it is current.
func (c *Core) setListOutdated(since time.Time) {
	if c.listOutdatedSince.IsZero() == since.IsZero() {
		return
	}
	c.listOutdatedSince = since
	c.changeAll()
}

func covered(s clusterv1.CoverageState) bool {
	return s == clusterv1.CoverageState_COVERAGE_STATE_LIVE || s == clusterv1.CoverageState_COVERAGE_STATE_PRUNED
}

// complete reports whether every region is accounted for: by its part of the app, or by its
// state for apps that it does not run. With mayWait, a part also counts while its changes wait
// at the router.
func (c *Core) complete(a *app, mayWait bool) bool {
	if !a.announced || len(a.regions) == 0 || !c.listOutdatedSince.IsZero() {
		return false
	}
	for _, region := range a.regions {
		if p := a.parts[region]; p != nil {
			if (!covered(p.state) || !p.staleSince.IsZero()) && !(mayWait && p.waits) {
				return false
			}
		} else if s, ok := c.otherStates[region]; !ok && !a.announcedComplete || ok && !covered(s) {
			return false
		}
	}
	return true
}

// Ready returns the apps that changed since the last call. The value is nil if nothing is
// known of the app any more.
func (c *Core) Ready() map[string]*App {
	if c.work = 0; len(c.dirty) == 0 {
		return nil
	}
	out := make(map[string]*App, len(c.dirty))
	for name := range c.dirty { // in any order
		out[name] = c.build(name)
	}
	if clear(c.dirty); len(out) > 8 {
		c.dirty = map[string]struct{}{} // a map keeps its size, and each later call would read all of it
	}
	if all := c.apps[fleet.AllApps]; all != nil && !all.wasCovered && all.announced && all.announcedComplete && c.everyAppWasCovered() {
		all.wasCovered = true
		out[fleet.AllApps] = c.build(fleet.AllApps)
	}
	return out
}

// Work returns how many apps, parts of apps and claims the last call of Ready has read.
func (c *Core) Work() int { return c.work }

// everyAppWasCovered reports whether every announced app has had an answer of all regions.
// The list of all apps counts as covered only from then on: a region may report its apps to
// the global nodes, and yet not answer the router.
func (c *Core) everyAppWasCovered() bool {
	for name, a := range c.apps { // in any order
		if name != fleet.AllApps && a.everAnnounced && !a.wasCovered {
			return false
		}
	}
	return true
}

func (c *Core) build(name string) *App {
	a := c.apps[name]
	if a == nil {
		return nil
	}
	out := &App{Whole: a.everAnnounced}
	claims, current := 0, a.chosen.regionsVersion == c.regionsVersion
	for _, p := range a.parts { // in any order
		out.StaleSince, out.Idle = earlier(out.StaleSince, p.staleSince), out.Idle+p.held
		claims += len(p.claims)
		current = current && (len(p.claims) == 0 || p.isChosen && p.wasSilent == p.isSilent())
	}
	c.work += 1 + len(a.parts)
	if !current || claims != a.chosen.claims { // without a new claim, only their number shows that one has gone
		a.chosen = c.choose(name, a, claims)
	}
	out.Endpoints, out.Unhealthy, out.Candidates = a.chosen.endpoints, a.chosen.unhealthy, a.chosen.candidates
	out.Idle += a.chosen.idle
	out.Covered = c.complete(a, false) || name == fleet.AllApps && a.wasCovered && a.announced && a.announcedComplete
	if len(out.Endpoints) == 0 && name != fleet.AllApps {
		out.ComingSince = a.comingSince()
		if !out.Covered {
			out.StaleSince = earlier(out.StaleSince, c.unprovenSince(a))
		}
	}
	a.wasCovered = a.wasCovered || out.Covered || c.complete(a, true) // one app's wait must not keep a new edge from starting
	out.WasCovered, out.Complete = a.wasCovered, out.Covered && (len(out.Endpoints) > 0 || out.Idle == 0)
	return out
}

// choose makes the endpoints of an app that has so many claims.
func (c *Core) choose(name string, a *app, claims int) choice {
	c.work += claims
	out := choice{claims: claims, regionsVersion: c.regionsVersion}
	candidates, addresses := slices.Grow([]Endpoint(nil), claims), make([]string, 0, claims)
	for _, region := range slices.Sorted(maps.Keys(a.parts)) {
		p := a.parts[region]
		p.claims, p.isChosen, p.wasSilent = shrink(p.claims), true, p.isSilent()
		common := Endpoint{App: name, Region: region, Locality: c.localities[region], Suspect: c.drained[region], Silent: p.wasSilent}
		var idle uint32
		candidates, idle = p.endpoints(candidates, common, &addresses)
		out.idle += idle
	}
	candidates = shrink(candidates)
	endpoint.Sort(candidates, c.locality)
	out.endpoints, out.unhealthy = endpoint.Offered(candidates)
	out.idle += uint32(len(candidates) - len(out.endpoints))
	if len(out.endpoints) < len(candidates) || len(candidates) > 0 && &out.endpoints[0] != &candidates[0] {
		out.candidates = candidates
	}
	return out
}

// isSilent reports whether the region does not answer for the app.
func (p *part) isSilent() bool {
	return p.state != clusterv1.CoverageState_COVERAGE_STATE_UNSPECIFIED && !covered(p.state) && !p.waits
}

// comingSince returns when the router last showed that a machine is on its way: it began to
// watch a new region for the app, or to keep a machine out of the list. It is zero if none is.
func (a *app) comingSince() (since time.Time) {
	for _, p := range a.parts { // in any order
		if p.awaitedSince.After(since) {
			since = p.awaitedSince
		}
		if p.held > 0 && p.heldSince.After(since) {
			since = p.heldSince
		}
	}
	return since
}

// unprovenSince returns when the proof expired that no other region runs the app.
// An answer without endpoints is as old as that.
func (c *Core) unprovenSince(a *app) time.Time {
	since := c.listOutdatedSince
	for _, region := range a.regions {
		if a.parts[region] == nil {
			since = earlier(since, c.uncoveredSince[region])
		}
	}
	return since
}

// shrink returns s without much spare capacity, because most apps change rarely.
func shrink[T any](s []T) []T {
	if 4*len(s) < 3*cap(s) {
		return slices.Clone(s)
	}
	return s
}
