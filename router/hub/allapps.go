package hub

import (
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/router/directory"
)

// Limits of a client that watches all apps. The one for a region keeps a region that
// invents apps from crowding out the others, and leaves room at its gateway for apps that
// clients watch by name.
const (
	MaxAppsOfRegion = 10_000
	MaxAllApps      = 50_000
)

// addNewApps starts to watch the apps that a change has brought into the directory, if the
// client watches all apps.
func (c *Client) addNewApps(p directoryChange) {
	if !c.inbox.allApps {
		return
	}
	if c.hub.hasTooManyApps(p.region) {
		c.leftOut[p.region] = true
		return
	}
	var apps []fleet.App
	if p.app == "" {
		apps = c.hub.cfg.Directory.Apps(p.region)
	} else if c.appStatus(p.region, p.app).Class > 0 {
		apps = []fleet.App{p.app}
	}
	for _, app := range apps {
		if c.session.Watches(app) {
			continue
		}
		if c.session.AppCount() >= MaxAllApps {
			c.leftOut[p.region] = true
			return
		}
		if c.add(app); c.session.Watches(app) {
			c.implicit[app] = true
		}
	}
}

// updateAllApps adds apps that a limit had kept out, and notes whether an app may be
// missing.
func (c *Client) updateAllApps() {
	regions := c.hub.cfg.Directory.Regions()
	if !c.inbox.allApps || len(regions) == 0 {
		return
	}
	complete := coverage.Complete(nil, c.hub.cfg.Directory.ListAge())
	for _, region := range regions {
		if c.hub.hasTooManyApps(region) {
			c.leftOut[region] = true
		} else if c.leftOut[region] && c.session.AppCount() < MaxAllApps {
			delete(c.leftOut, region)
			c.addNewApps(directoryChange{region: region})
		}
		complete = complete && !c.leftOut[region] && c.appStatus(region, "").MayPrune()
	}
	for _, p := range c.inbox.takeChanges() { // apps that came before the regions confirmed them
		c.recheck(p)
	}
	c.session.UpdateAllApps(complete, c.hub.cfg.Now())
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
// covered: such apps would pile up while a region is silent.
func (c *Client) dropIfLeft(app fleet.App) {
	runs := func(st directory.AppStatus) bool { return st.Class > 0 }
	if !c.implicit[app] || !c.session.IsEmpty(app) || slices.ContainsFunc(c.appStatuses(app), runs) {
		return
	}
	c.remove(app)
	c.session.SendLeft(app)
}

func (h *Hub) hasTooManyApps(region fleet.Region) bool {
	return h.cfg.Directory.AppCount(region) > MaxAppsOfRegion
}

// TooManyApps says why a client that watches all apps does not get all: some regions have more
// than MaxAppsOfRegion, or the fleet has more than MaxAllApps.
func (h *Hub) TooManyApps() (regions []fleet.Region, inFleet bool) {
	clients := slices.DeleteFunc(h.Clients(), func(c *Client) bool { return !c.inbox.allApps })
	for _, region := range h.cfg.Directory.Regions() {
		if len(clients) > 0 && h.hasTooManyApps(region) {
			regions = append(regions, region)
		}
	}
	return regions, slices.ContainsFunc(clients, func(c *Client) bool { return c.inbox.appCount() >= MaxAllApps })
}
