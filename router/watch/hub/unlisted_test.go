package hub_test

import (
	"fmt"
	"maps"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
	"github.com/firebreak-dev/firebreak/router/watch"
	"github.com/firebreak-dev/firebreak/router/watch/hub"
)

// proxy is a catalog that follows a client.
type proxy struct {
	router *router
	client *hub.Client
	core   *core.Core
	apps   map[string]*core.App
}

// newProxy returns a proxy of a router whose directory proves that iad runs no app.
func newProxy(t *testing.T, apps ...string) *proxy {
	r := newRouter(t)
	r.empty = true
	return &proxy{router: r, client: r.join("p1", &routerv1.WatchHello{}, apps...), core: core.New(""), apps: map[string]*core.App{}}
}

// view says what the proxy knows of an app now.
func (p *proxy) view(app string) string {
	for more := true; more; {
		var messages []*routerv1.WatchResponse
		messages, more = responses(p.client)
		for _, m := range messages {
			p.core.Step(m, p.router.now.Time())
		}
	}
	maps.Copy(p.apps, p.core.Ready())
	switch a := p.apps[app]; {
	case a == nil || !a.Whole:
		return "waits"
	case !a.Covered:
		return fmt.Sprint("incomplete, ", len(a.Endpoints))
	default:
		return fmt.Sprint("complete, ", len(a.Endpoints))
	}
}

func (p *proxy) want(app, view string, watched int) {
	p.router.t.Helper()
	if got := p.view(app); got != view || p.router.watched() != watched {
		p.router.t.Errorf("%s: %q while %d apps are watched in the region, want %q and %d", app, got, p.router.watched(), view, watched)
	}
}

func reachable() *regionv1.Machine {
	return &regionv1.Machine{Worker: "w1", Id: "m1", App: "web", Current: true, Routable: true, State: m1.GetState(), Addresses: []string{"192.0.2.1"}}
}

func TestAnUnlistedAppIsNoneOnlyAfterTheRegionHasSaidSo(t *testing.T) {
	p := newProxy(t, "web")
	p.want("web", "waits", 1)
	p.router.connect()
	p.want("web", "complete, 0", 0)
}

func TestAnUnlistedAppGetsItsMachines(t *testing.T) {
	p := newProxy(t, "web")
	p.router.connect(reachable())
	p.want("web", "complete, 1", 1)
}

func TestAScannerGetsIncompleteAnswersAndReachesTheRegionAtALimitedRate(t *testing.T) {
	p := newProxy(t, append(names("app", 500), "web")...)
	p.want("app-100", "incomplete, 0", 100)
	p.router.now = p.router.now.Add(hub.TickEvery)
	p.client.Tick()
	p.want("app-499", "incomplete, 0", 112)

	p.router.empty = false // an app that the directory has does not queue
	p.router.DirectoryChanged("iad", "web")
	p.want("web", "incomplete, 0", 113)

	p.router.join("p2", &routerv1.WatchHello{}, "db")
	if got := p.router.watched(); got != 114 {
		t.Errorf("%d apps are watched, want the name of another client too", got)
	}
}

// The app has ended while the proxy was away, and now the router cannot reach the region.
func TestTheDirectoryStillEndsTheOldMachinesOfAnUnlistedApp(t *testing.T) {
	p := newProxy(t, "web")
	p.router.connect(reachable())
	p.want("web", "complete, 1", 1)
	p.core.Lost(p.router.now.Time())

	next := newProxy(t, "web")
	next.core = p.core
	next.router.feed.Update(func(region *watch.Region) { region.Lost("no route", next.router.now) })
	next.want("web", "incomplete, 0", 1)
}

// The region never answers.
func TestOnlyRegionsThatTheProxyMayUseAreAsked(t *testing.T) {
	for name, tc := range map[string]struct {
		hello    *routerv1.WatchHello
		homeOnly bool
		asked    int
	}{
		"abroad":                    {&routerv1.WatchHello{Home: "ams"}, false, 1},
		"outside the failover list": {&routerv1.WatchHello{Home: "ams", Failover: &routerv1.Regions{}}, false, 0},
		"home-only, abroad":         {&routerv1.WatchHello{Home: "ams"}, true, 0},
		"home-only, at home":        {&routerv1.WatchHello{Home: "iad"}, true, 1},
		"home-only, without a home": {&routerv1.WatchHello{RegionList: true}, true, 0},
		"home-only, for no proxy":   {&routerv1.WatchHello{}, true, 1},
	} {
		t.Run(name, func(t *testing.T) {
			p := newProxy(t)
			p.router.homeOnly = tc.homeOnly
			p.client = p.router.join("p2", tc.hello, "web")
			p.want("web", []string{"complete, 0", "waits"}[tc.asked], tc.asked)
		})
	}
}

// The region never answers.
func TestAProxyOfAllAppsStartsWithoutAskingAboutItsSavedApps(t *testing.T) {
	p := newProxy(t)
	p.client = p.router.join("p2", &routerv1.WatchHello{AllApps: true}, names("ended", 3000)...)
	p.want(fleet.AllApps, "complete, 0", 0)

	if err := p.client.Handle(&routerv1.WatchRequest{Part: &routerv1.WatchRequest_AddApp{AddApp: "new"}}); err != nil {
		t.Fatal(err)
	}
	p.want("new", "waits", 1)
	p.want(fleet.AllApps, "complete, 0", 1)
}
