package core

import (
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
)

// Routes is a Core's table of routes, and what it follows from. The table is empty without KeepRoutes.
type Routes struct {
	c         *Core
	table     *route.Table
	claims    map[string]appClaims // only of apps that have some
	decisions []route.Decision
	started   bool   // every region has had the time to answer this process
	loaded    bool   // Load has read a history
	savedBy   string // see SavedBy

	outdated       bool      // claims, decisions or started have changed since the table was decided
	regionsVersion uint32    // of the Core, at that time
	expiresAt      time.Time // see route.NextExpiry
	encoded        []byte    // result of Encode; nil until it is needed
}

type appClaims struct {
	claims     []route.Claim
	runsAtHome bool
}

// Table returns the routes that follow from the last result of Ready. It returns the same table until
// a route or a refusal changes.
func (r *Routes) Table(now time.Time) *route.Table {
	if !r.c.KeepRoutes {
		return r.table
	}
	if !r.started && r.hasStarted() {
		r.started = true
		r.outdated = true
	}
	if all := r.c.apps[fleet.AllApps]; !r.started && (all == nil || !all.everAnnounced) {
		return r.table // so the order in which the home's apps arrive decides nothing
	}
	expired := r.started && !r.expiresAt.IsZero() && !now.Before(r.expiresAt)
	if r.outdated || expired || r.regionsVersion != r.c.regions.version {
		r.decide(now)
	}
	return r.table
}

func (r *Routes) decide(now time.Time) {
	c := r.c
	r.dropWithheld(c.Place.Home, c.Trials.WithheldSince())
	claims := make([]route.Claim, 0, len(r.claims))
	for _, a := range r.claims { // in any order
		claims = append(claims, a.claims...)
	}
	place := c.place()
	r.table = route.Decide(r.table, claims, route.Edge{
		Home: place.Home, Domains: c.Domains, MaxForeign: c.MaxForeign, Decisions: r.decisions, Starting: !r.started, Now: now,
		Distance:   func(region string) int { return int(place.Distance(region, c.regions.locality(region))) },
		RunsAtHome: func(app string) bool { return r.claims[app].runsAtHome },
		MayUse:     c.mayUse,
	})
	c.work += workOfRoute * max(len(claims), len(r.table.All()))
	c.Scope.findCrowdedOut()
	c.spills.noteRoutes(r.table)
	r.outdated = false
	r.regionsVersion = c.regions.version
	r.expiresAt = route.NextExpiry(r.table, now)
	r.encoded = nil
}

// dropWithheld removes the routes that came with rows which the proxy withholds. If they stayed as vacant
// ones, it would answer 503 for a day, or keep what has killed it.
func (r *Routes) dropWithheld(home string, since map[string]time.Time) {
	if len(since) == 0 {
		return
	}
	kept := slices.DeleteFunc(slices.Clone(r.table.All()), func(one route.Route) bool {
		claimsIt := func(c route.Claim) bool { return c.Pattern == one.Pattern }
		triedAt, isWithheld := since[one.App]
		return isWithheld && !one.Since.Before(triedAt) && !slices.ContainsFunc(r.claims[one.App].claims, claimsIt)
	})
	if len(kept) < len(r.table.All()) {
		r.table = route.NewTable(home, kept, r.table.Refusals())
	}
}

// workOfRoute is the cost of deciding a route, in the unit of Work.
const workOfRoute = 8

// hasStarted reports whether every region has had the time to send its claims. Until then, no route
// expires.
func (r *Routes) hasStarted() bool {
	c := r.c
	all := c.apps[fleet.AllApps]
	if all == nil || !all.announced {
		return c.Home.Settled()
	}
	if c.Place.Home == "" || c.Home.Settled() {
		return true
	}
	if !all.announcedComplete || !c.Home.hasApps() {
		return false
	}
	for name, a := range c.apps { // in any order
		if name != fleet.AllApps && !c.complete(a, true) {
			return false
		}
	}
	return true
}

// SetDecisions replaces what operators have decided about routes.
func (r *Routes) SetDecisions(decisions []route.Decision) {
	r.decisions = decisions
	r.outdated = true
}

// collectClaims reads the routes that an app's machines claim.
func (r *Routes) collectClaims(name string, regions censuses) {
	if !r.c.KeepRoutes || fleet.App(name).Check() != nil {
		return
	}
	var found appClaims
	for _, region := range regions {
		found.claims = append(found.claims, region.routeClaims(name)...)
	}
	found.runsAtHome = len(found.claims) > 0 && regions.of(r.c.Place.Home).current > 0
	r.setClaims(name, found)
}

func (c claim) isCurrent() bool { return c.has(flagRoutable | flagFailing | flagIdle) }

func (r *Routes) setClaims(app string, next appClaims) {
	if old := r.claims[app]; old.runsAtHome == next.runsAtHome && slices.Equal(old.claims, next.claims) {
		return
	}
	r.outdated = true
	r.claims[app] = next
	if len(next.claims) == 0 {
		delete(r.claims, app)
	}
}
