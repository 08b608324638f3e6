package hub

import (
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/router/directory"
	"github.com/firebreak-dev/firebreak/router/watch"
)

// add starts to watch an app. byName says that the client has asked for it.
func (c *Client) add(app fleet.App, byName bool) {
	c.session.AddApp(app, c.hub.cfg.Now())
	c.inbox.addApp(app)
	starts := c.inbox.allApps && !c.session.HasSentAllApps() // it is ready only once every app is covered
	if byName && !starts && !c.hub.cfg.NoAsking && !directory.Lists(c.appStatuses(app)) {
		c.session.AskRegions(app, c.regionsToAsk())
	}
	for _, region := range c.regions() {
		c.updateSubscription(region, app)
	}
}

// regionsToAsk returns the regions whose machines the client may use. One that has no home, and does not
// follow the regions' settings, is no proxy: it shows every machine.
func (c *Client) regionsToAsk() []fleet.Region {
	isProxy := c.home != "" || c.regionList.wanted
	return slices.DeleteFunc(slices.Clone(c.regions()), func(r fleet.Region) bool { return isProxy && !c.mayUse(r) })
}

func (c *Client) remove(app fleet.App) {
	delete(c.implicit, app)
	c.inbox.removeApp(app)
	for _, region := range c.session.RemoveApp(app) {
		c.unsubscribe(region, app)
	}
}

// recheck updates the subscriptions that a change of the directory concerns.
func (c *Client) recheck(p directoryChange) {
	c.addNewApps(p)
	if p.app != "" {
		c.updateSubscription(p.region, p.app)
		return
	}
	for _, app := range c.session.Apps() {
		c.updateSubscription(p.region, app)
	}
}

func (c *Client) updateSubscription(region fleet.Region, app fleet.App) {
	if c.session.Asks(app) && c.endsAsking(region, app) {
		c.session.StopAsking(app)
		for _, each := range c.regions() {
			c.updateSubscription(each, app)
		}
		return
	}
	st := c.appStatus(region, app)
	switch c.session.UpdateStatus(app, st, func() bool { return c.mayWatch(st.Region, app) }) {
	case watch.Subscribe:
		c.subscribe(app, st)
	case watch.Unsubscribe:
		c.unsubscribe(st.Region, app)
	}
	if st.Class == 0 || c.scope != nil {
		c.dropIfLeft(app)
	}
}

// mayWatch applies the region's limit for an app that the directory does not have there.
func (c *Client) mayWatch(region fleet.Region, app fleet.App) bool {
	if c.session.IsUnlisted(app) {
		return c.hub.cfg.Feed(region).mayWatchUnlisted(app, c.name)
	}
	return c.hub.cfg.Feed(region).mayWatchUnproven(app)
}

// endsAsking reports whether the directory has an app in a region by now, or has lost that region.
func (c *Client) endsAsking(region fleet.Region, app fleet.App) bool {
	st, known := c.hub.cfg.Directory.AppStatus(region, app)
	return st.Class > 0 || !known
}

// feed returns the feed of a region, and joins it the first time.
func (c *Client) feed(region fleet.Region) *Feed {
	f := c.feeds[region]
	if f == nil {
		f = c.hub.cfg.Feed(region)
		c.feeds[region] = f
		f.join(c)
	}
	return f
}

func (c *Client) subscribe(app fleet.App, st directory.AppStatus) {
	f := c.feed(st.Region)
	if c.subscribed != nil {
		c.subscribed()
	}
	// The requests leave with the next Step. A gateway then learns of all apps at once, and can
	// begin with those that changed.
	if !slices.Contains(c.untold, f) {
		c.untold = append(c.untold, f)
	}
	now := c.hub.cfg.Now()
	f.exchange(func(core *watch.Region) {
		if st.Class == 0 {
			core.ForgetLastKnown(app) // the app left the region, so these machines are outdated
		}
		core.Add(c.id, app, now)
	})
}

func (c *Client) unsubscribe(region fleet.Region, app fleet.App) {
	c.feeds[region].Update(func(core *watch.Region) { core.Remove(c.id, app) })
}

// recheckGone updates the subscription of apps that lost a machine. A region that withdrew
// an app stays subscribed until its last machine has ended, and one that is asked until it has answered.
func (c *Client) recheckGone(region fleet.Region, events []watch.Event) {
	for _, e := range events {
		if e.Kind == watch.Gone || e.Kind == watch.Held || e.Kind == watch.Status || e.Kind == watch.Synced && c.session.Asks(e.App) {
			c.updateSubscription(region, e.App)
		}
	}
}

// sendRegionStates sends the age of the list of regions, and each region's state for apps
// that it is not known to run, if they changed.
func (c *Client) sendRegionStates() {
	c.session.UpdateListAge(c.hub.cfg.Directory.ListAge())
	told := slices.Sorted(maps.Keys(c.toldStates)) // some of these regions may have been removed since
	for _, region := range append(c.regions(), told...) {
		if st := c.appStatus(region, ""); c.toldStates[region] != st.Part.State {
			c.toldStates[region] = st.Part.State
			c.session.SendRegionStatus(st.Part)
			c.recheck(directoryChange{region: region})
		}
	}
	for _, region := range c.session.Unproven().Regions() {
		c.retryUnproven(region)
	}
}

// retryUnproven updates the subscriptions of apps that the directory does not have in the
// region but could not rule out so far. It updates all that the directory can rule
// out now, and as many of the others as may be watched there.
func (c *Client) retryUnproven(region fleet.Region) {
	if c.appStatus(region, "").MayPrune() {
		for _, app := range c.session.Unproven().Apps(region) {
			c.updateSubscription(region, app)
		}
	}
	for tried := 0; tried < unprovenBurst; tried++ {
		app, ok := c.session.Unproven().Next(region)
		if !ok {
			return
		}
		c.updateSubscription(region, app)
	}
}

// appStatus returns a region's status for an app. A region that is not in the directory was
// removed by an operator, so it provably runs nothing: a global node that lost its disk
// does not remove regions.
func (c *Client) appStatus(region fleet.Region, app fleet.App) directory.AppStatus {
	st, ok := c.hub.cfg.Directory.AppStatus(region, app)
	if !ok {
		return c.pruned(region)
	}
	return st
}

// pruned returns the status of a region that has nothing to send.
func (c *Client) pruned(region fleet.Region) directory.AppStatus {
	return directory.AppStatus{Region: region, Part: coverage.Part{Region: region, State: coverage.Pruned, AsOf: c.hub.cfg.Now().Time()}}
}

// appStatuses returns every region's status for an app.
func (c *Client) appStatuses(app fleet.App) (out []directory.AppStatus) {
	for _, region := range c.hub.cfg.Directory.Regions() {
		if st, ok := c.hub.cfg.Directory.AppStatus(region, app); ok {
			out = append(out, st)
		}
	}
	return out
}
