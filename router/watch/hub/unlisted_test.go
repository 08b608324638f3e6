package hub_test

import (
	"fmt"
	"testing"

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
		messages, more = p.client.Step()
		for _, m := range messages {
			p.core.Step(m, p.router.now.Time())
		}
	}
	for name, a := range p.core.Ready() {
		p.apps[name] = a
	}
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
	var names []string
	for i := range 500 {
		names = append(names, fmt.Sprint("app-", i))
	}
	p := newProxy(t, append(names, "web")...)
	p.want("app-200", "incomplete, 0", 200)
	p.router.now = p.router.now.Add(hub.TickEvery)
	if err := p.client.Tick(); err != nil {
		t.Fatal(err)
	}
	p.want("app-499", "incomplete, 0", 250)

	p.router.empty = false // an app that the directory has does not queue
	p.router.DirectoryChanged("iad", "web")
	p.want("web", "incomplete, 0", 251)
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
