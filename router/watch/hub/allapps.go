package hub

import (
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
)

// Limits of a client that watches all apps. The one for a region keeps a region that
// invents apps from crowding out the others, and leaves room at its gateway for apps that
// clients watch by name.
const (
	MaxAppsOfRegion = 50_000
	MaxAllApps      = 250_000
)

// addNewApps starts to watch the apps that a change has brought into the directory, if the
// client watches all apps.
func (c *Client) addNewApps(p directoryChange) {
	c.addRoutedApps(p)
	if !c.inbox.allApps || !c.takesAll(p.region) {
		return
	}
	if c.hub.hasTooManyApps(p.region) {
		c.leftOut[p.region] = true
		return
	}
	if p.app == "" {
		c.addImplicit(p.region, c.hub.cfg.Directory.Apps(p.region)...)
	} else if c.appStatus(p.region, p.app).Class > 0 {
		c.addImplicit(p.region, p.app)
	}
}

// addImplicit starts to watch some apps of a region, as far as there is room.
func (c *Client) addImplicit(region fleet.Region, apps ...fleet.App) {
	for _, app := range apps {
		if c.session.Watches(app) {
			continue
		}
		if !c.hasRoom() {
			c.leftOut[region] = true
			return
		}
		c.add(app, false)
		c.implicit[app] = true
	}
}

// updateAllApps adds apps that a limit had kept out, and notes whether an app may be
// missing.
func (c *Client) updateAllApps() {
	regions := c.regions()
	if !c.inbox.allApps || len(regions) == 0 {
		return
	}
	complete, waits := c.updateScope(regions)
	complete = complete && coverage.Complete(nil, c.hub.cfg.Directory.ListAge())
	for _, region := range regions {
		if c.takesAll(region) && c.hub.hasTooManyApps(region) {
			c.leftOut[region] = true
		} else if c.leftOut[region] && c.hasRoom() {
			delete(c.leftOut, region)
			c.addNewApps(directoryChange{region: region})
		}
		complete = complete && !c.leftOut[region] && c.appStatus(region, "").MayPrune()
	}
	for _, p := range c.inbox.takeChanges() { // apps that came before the regions confirmed them
		c.recheck(p)
	}
	if !waits {
		c.session.UpdateAllApps(complete, c.hub.cfg.Now())
	}
}

// makeImplicit handles remove_app of a client that watches all apps: the app stays until it has
// left the fleet.
func (c *Client) makeImplicit(app fleet.App) error {
	if len(c.implicit) >= MaxAllApps+maxWatchApps {
		return fmt.Errorf("%w: the limit is %d", ErrTooManyApps, len(c.implicit))
	}
	if c.session.Watches(app) {
		c.implicit[app] = true
		c.dropIfLeft(app)
	}
	return nil
}

// dropIfLeft ends the watch of an app that the client has not added by name, once it has no
// machine and the directory has it in no region. It does not wait until every region is
// covered: such apps would pile up while a region is silent. A client with a scope also loses an app that
// still has machines, once no region gives it a reason to watch that app.
func (c *Client) dropIfLeft(app fleet.App) {
	if !c.implicit[app] || c.scope == nil && !c.session.IsEmpty(app) || c.inScope(app) {
		return
	}
	c.remove(app)
	c.session.SendLeft(app)
}

// hasRoom reports whether a client that watches all apps may get a further one.
func (c *Client) hasRoom() bool { return c.session.AppCount() < MaxAllApps }

func (h *Hub) hasTooManyApps(region fleet.Region) bool {
	return h.cfg.Directory.AppCount(region) > MaxAppsOfRegion
}

// TooManyApps says why a client that watches all apps does not get all: some regions have more
// than limit, or else the fleet has. limit is zero if no client lacks an app.
func (h *Hub) TooManyApps() (limit int, regions []fleet.Region) {
	clients := slices.DeleteFunc(h.Clients(), func(c *Client) bool { return !c.inbox.allApps })
	if len(clients) == 0 {
		return 0, nil
	}
	for _, region := range h.cfg.Directory.Regions() {
		needsAll := func(c *Client) bool { return c.needsAll(region) }
		if h.hasTooManyApps(region) && slices.ContainsFunc(clients, needsAll) {
			limit = MaxAppsOfRegion
			regions = append(regions, region)
		}
	}
	if limit == 0 && slices.ContainsFunc(clients, func(c *Client) bool { return c.inbox.appCount() >= MaxAllApps }) {
		limit = MaxAllApps
	}
	return limit, regions
}
