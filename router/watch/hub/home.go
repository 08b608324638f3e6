package hub

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/directory"
	"github.com/firebreak-dev/firebreak/router/watch"
	"github.com/firebreak-dev/firebreak/router/watch/canary"
)

const (
	maxFailover  = 256    // a client is no canary for the later regions of its list
	maxNamedApps = 10_000 // in one report or answer

	// trustNodeFor is how long a client's word that its home runs an app replaces the directory's. By
	// then the directory has the app, or is known to be outdated.
	trustNodeFor = 2 * coverage.MaxAge
)

// homeWatch is the state of a client that watches only its home.
type homeWatch struct {
	verdicts *canary.Verdicts // the latest
	waited   time.Duration    // since the last message
	due      bool             // a message
	told     bool             // the last message was empty and current, so it needs no renewal

	named map[fleet.App]time.Duration // when the client said that its home runs each
}

// homeOf returns a client's home and its failover list. An invalid home counts as none.
func homeOf(hello *routerv1.WatchHello) (home fleet.Region, failover []fleet.Region) {
	home = fleet.Region(hello.GetHome())
	if home.Check() != nil {
		return "", nil
	}
	if hello.GetFailover() == nil {
		return home, nil
	}
	names := hello.GetFailover().GetRegions()
	failover = make([]fleet.Region, min(len(names), maxFailover))
	for i := range failover {
		failover[i] = fleet.Region(names[i])
	}
	return home, failover
}

func partOf(conn Connection) canary.Part {
	switch home, _ := homeOf(conn.Hello); {
	case conn.OnlyHome:
		return canary.AtHome
	case conn.Hello.GetWithoutHome() && home != "":
		return canary.Abroad
	}
	return canary.Whole
}

// regions returns the regions that the client hears of, sorted.
func (c *Client) regions() []fleet.Region {
	all := c.hub.cfg.Directory.Regions()
	if c.part == canary.AtHome && len(all) > 0 {
		return []fleet.Region{c.home}
	}
	return all
}

// leavesOut reports whether the client hears of a region on another stream.
func (c *Client) leavesOut(region fleet.Region) bool {
	return c.part == canary.Abroad && region == c.home
}

// watchStatus is appStatus as this client's subscriptions follow it.
func (c *Client) watchStatus(region fleet.Region, app fleet.App) directory.AppStatus {
	if c.leavesOut(region) {
		return c.pruned(region)
	}
	st := c.appStatus(region, app)
	if _, named := c.atHome.named[app]; named {
		st.Class = max(st.Class, 1)
	}
	return st
}

// addHomeApp watches an app that the client has from a node of its home. So the app's first machine
// reaches a canary without a detour through the global nodes.
func (c *Client) addHomeApp(app fleet.App) error {
	if err := app.Check(); err != nil {
		return err
	}
	if c.part != canary.AtHome {
		return fmt.Errorf("the request home_app for %q is valid only in WatchHome", app)
	}
	if len(c.atHome.named) >= MaxAppsOfRegion || c.appStatus(c.home, app).Class > 0 || !slices.Contains(c.hub.cfg.Directory.Regions(), c.home) {
		return nil
	}
	c.atHome.named[app] = c.hub.cfg.Now().Mono
	switch {
	case c.session.Watches(app):
		c.updateSubscription(c.home, app)
	case c.inbox.allApps && c.session.AppCount() < MaxAllApps:
		c.addImplicit(app)
	}
	return nil
}

// tickHome renews the verdicts, and returns the apps that the client has named to the directory's word.
func (c *Client) tickHome() {
	if c.part != canary.AtHome {
		return
	}
	h := &c.atHome
	h.due = h.due || !h.told || len(c.hub.cfg.DeniedApps()) > 0
	for _, app := range slices.Sorted(maps.Keys(h.named)) {
		if c.hub.cfg.Now().Mono-h.named[app] >= trustNodeFor {
			delete(h.named, app)
			c.updateSubscription(c.home, app)
		}
	}
}

func (c *Client) noteProgress(p *routerv1.CheckProgress) {
	if c.part != canary.AtHome {
		return
	}
	c.hub.Canaries(func(core *canary.Core) {
		if p.GetHung() {
			core.Hung(c.id, validApps(p.GetApps()))
		} else {
			core.Progress(c.id, time.Duration(p.GetElapsedMs())*time.Millisecond)
		}
	})
}

func (h *homeWatch) take(b canary.Batch) {
	h.verdicts = cmp.Or(b.Verdicts, h.verdicts)
	h.waited += b.Waited
	h.due = h.due || b.Verdicts != nil
}

// sendVerdicts sends the verdicts about the client's home, if they are due.
func (c *Client) sendVerdicts() {
	h := &c.atHome
	if !h.due || h.verdicts == nil {
		return
	}
	out := &routerv1.Verdicts{DeniedApps: c.hub.cfg.DeniedApps(), Outdated: !c.seesHome()}
	if !out.Outdated {
		out.WaitingApps = appNames(h.verdicts.Waiting)
		out.WaitedMs = uint32(h.waited.Milliseconds())
		out.HeldApps = appNames(h.verdicts.Held)
		for _, row := range h.verdicts.Denied {
			out.DeniedMachines = append(out.DeniedMachines, &routerv1.DeniedMachine{App: string(row.App), Worker: string(row.Worker), Id: string(row.ID)})
		}
	}
	c.session.SendVerdicts(out)
	h.due = false
	h.waited = 0
	h.told = h.verdicts.IsEmpty() && len(out.DeniedApps) == 0 && !out.Outdated
}

// seesHome reports whether the router's holds are about the home's newest machines. Without holds that
// does not matter.
func (c *Client) seesHome() (live bool) {
	if c.atHome.verdicts.IsEmpty() {
		return true
	}
	c.hub.cfg.Feed(c.home).Read(func(core *watch.Region) { live = core.Live() })
	return live
}

// validApps returns the valid ones among the first maxNamedApps names.
func validApps(names []string) (apps []fleet.App) {
	for _, name := range names[:min(len(names), maxNamedApps)] {
		if fleet.App(name).Check() == nil {
			apps = append(apps, fleet.App(name))
		}
	}
	return apps
}

func appNames(apps []fleet.App) (out []string) {
	for _, app := range apps {
		out = append(out, string(app))
	}
	return out
}
