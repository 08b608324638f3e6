package core

import (
	"maps"
	"slices"
	"time"

	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// setCoverage stores the new coverage of an app in one region.
func (p *part) setCoverage(cov *clusterv1.Coverage, now time.Time) {
	p.state = cov.GetState()
	switch p.state {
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
func (c *Core) appSynced(name string, e *routerv1.AppSynced, now time.Time) {
	a := c.appOrNew(name)
	c.dirty[name] = struct{}{}
	a.onlyHome = false
	a.announced = true
	a.announcedComplete = e.GetComplete()
	a.everAnnounced = a.everAnnounced || c.Place.Home == ""
	a.regions = nil
	for _, cov := range e.GetCoverage() {
		a.regions = append(a.regions, cov.GetRegion())
		if cov.GetState() == clusterv1.CoverageState_COVERAGE_STATE_PRUNED && a.parts[cov.GetRegion()] != nil {
			c.storeOf(name, cov.GetRegion()).prune()
		}
		if _, told := c.otherStates[cov.GetRegion()]; !told && !covered(cov.GetState()) && a.parts[cov.GetRegion()] == nil {
			c.setUncovered(cov, now)
		}
	}
	if a.announcedComplete && len(a.regions) > 0 {
		for _, region := range slices.Sorted(maps.Keys(a.parts)) {
			if !slices.Contains(a.regions, region) {
				c.storeOf(name, region).prune()
			}
		}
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
	if c.Place.Home != "" && !a.home.covered {
		return false
	}
	for _, region := range a.regions {
		if region == c.Place.Home {
			continue
		}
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

// isSilent reports whether a region's machines may be gone without the catalog's knowledge.
func (c *Core) isSilent(a *app, region string) bool {
	if region == c.Place.Home {
		return a.home.silent
	}
	return c.Home.router.silent || a.parts[region].isSilent()
}

// contact is what the catalog knows of a region as a whole: see the same fields of Endpoint.
type contact struct{ silent, portsAnswer bool }

func (c *Core) contactOf(a *app, region string) contact {
	silent := c.isSilent(a, region)
	return contact{silent, silent && region != c.Place.Home && c.Probes.isOpen(region)}
}

// isSilent reports whether the region does not answer for the app.
func (p *part) isSilent() bool {
	return p.state != clusterv1.CoverageState_COVERAGE_STATE_UNSPECIFIED && !covered(p.state) && !p.waits
}

// comingSince returns when the router last showed that a machine is on its way: it began to
// watch a new region for the app, or to keep a machine out of the list. It is zero if none is.
func (a *app) comingSince(h *Home) (since time.Time) {
	for region, p := range a.parts { // in any order
		if h.takesFromNode(region) {
			continue
		}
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
		if a.parts[region] == nil && (region != c.Place.Home || !a.home.covered) {
			since = earlier(since, c.uncoveredSince[region])
		}
	}
	return since
}

func (c *Core) isAtHome(app string) bool {
	a := c.apps[app]
	return a != nil && a.parts[c.Place.Home] != nil && len(a.parts[c.Place.Home].claims) > 0
}
