package contain

import (
	"fmt"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/lab/sim/kernel"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/directory"
	"github.com/firebreak-dev/firebreak/router/watch/hub"
	"github.com/firebreak-dev/firebreak/router/watch/position"
)

// router gives a hub virtual streams and timers.
type router struct {
	world       *world
	name        string
	useCanaries bool
	allApps     bool // its proxies watch every app
	homes       bool // the home of each of its proxies is the region where that runs
	hub         *hub.Hub
	feeds       []*feed       // in the order of regions
	timer       *kernel.Life  // of the next Advance
	heldUntil   time.Duration // of the mutant hangHoldsAll
	sequence    int           // of the mutant sharedSequence
}

func newRouter(w *world, name string, useCanaries bool) *router {
	r := &router{world: w, name: name, useCanaries: useCanaries, timer: &kernel.Life{}}
	r.hub = hub.New(hub.Config{
		Directory: r, Now: w.Instant, NoCanary: !useCanaries, NoAsking: !useCanaries, Reschedule: func() { r.advanceAfter(0) },
		Feed: func(region fleet.Region) *hub.Feed { return r.feeds[slices.Index(regions, region)].Feed },
	})
	for _, region := range regions {
		f := &feed{router: r, region: region, apps: map[uint64]fleet.App{}}
		f.Feed = r.hub.NewFeed(region, nil, f.takeRequests)
		r.feeds = append(r.feeds, f)
		w.every(250*ms, f.tick)
	}
	r.advanceAfter(0)
	return r
}

// testsResume reports whether the router's proxies in the observed region lose their connection
// once. Foreign claims and shared canaries may keep a position back. The proxy then gets a snapshot
// at once, and does not wait for the gateway. Only compareTopics allows for that.
func (r *router) testsResume() bool {
	if r.useCanaries && !r.homes {
		return r.allApps
	}
	return !r.world.kind.marks
}

func (r *router) advanceAfter(d time.Duration) {
	r.timer.End()
	r.timer = &kernel.Life{}
	r.world.After(d, r.timer, func() { r.advanceAfter(r.hub.Advance(false)) })
}

// The methods of hub.Directory.
func (r *router) Regions() []fleet.Region              { return regions }
func (r *router) Apps(region fleet.Region) []fleet.App { return r.world.Directory(region).Apps() }
func (r *router) AppCount(region fleet.Region) int     { return r.world.Directory(region).AppCount() }
func (r *router) ListAge() time.Duration               { return 0 }

func (r *router) AppStatus(region fleet.Region, app fleet.App) (directory.AppStatus, bool) {
	return r.world.appStatus(region, app), true
}

func (w *world) appStatus(region fleet.Region, app fleet.App) directory.AppStatus {
	return w.Directory(region).AppStatus(app, w.Instant())
}

// clientWatch is one connection of a proxy.
type clientWatch struct {
	proxy    *proxy
	onlyHome bool // it is a WatchHome
	life     *kernel.Life
	client   *hub.Client
	woken    bool
}

// accept begins a watch of a proxy.
func (r *router) accept(p *proxy, onlyHome bool, positions []byte) *clientWatch {
	c := &clientWatch{proxy: p, onlyHome: onlyHome, life: &kernel.Life{}}
	from, _ := position.DecodeAll(positions)
	hello := &routerv1.WatchHello{Answers: r.useCanaries, Checks: true, AllApps: r.allApps, RegionList: r.homes && !onlyHome}
	if r.world.mutant != ignoresHomes {
		hello.Home = string(p.home())
		hello.WithoutHome = p.followsNode() && !onlyHome
	}
	c.client = r.hub.Join(hub.Connection{Hello: hello, OnlyHome: onlyHome, Name: p.name, Positions: from, Wake: c.wake})
	for _, app := range p.apps {
		r.recordNaming(p, app)
		c.request(&routerv1.WatchRequest{Part: &routerv1.WatchRequest_AddApp{AddApp: string(app)}})
	}
	c.tick()
	return c
}

// recordNaming records whether the faulted region has an app that a proxy names, if the observed region
// lacks it. That decides whether the router asks there.
func (r *router) recordNaming(p *proxy, app fleet.App) {
	w := r.world
	if !r.useCanaries || r.allApps || w.appStatus(observed, app).Class > 0 {
		return
	}
	data := fmt.Sprint("listed elsewhere: ", w.appStatus(faulted, app).Class > 0)
	naming := record{at: w.Now(), stream: atCanaryRouters, who: p.name, what: "names " + string(app), data: data}
	h := w.history(topic{r.name, app})
	h.exchanges = append(h.exchanges, exchange{record: naming, mayDiffer: true})
}

func (c *clientWatch) close() {
	c.life.End()
	c.client.Close()
}

// send passes a request of the proxy to the router, after the connection's delay.
func (c *clientWatch) send(req *routerv1.WatchRequest) {
	c.proxy.world.After(c.proxy.delay, c.life, func() { c.request(req) })
}

func (c *clientWatch) request(req *routerv1.WatchRequest) {
	c.proxy.world.Fail(c.client.Handle(req))
	c.wake()
}

func (c *clientWatch) tick() {
	w := c.proxy.world
	w.Fail(c.client.Tick())
	c.wake()
	w.After(hub.TickEvery, c.life, c.tick)
}

func (c *clientWatch) wake() {
	if !c.woken {
		c.woken = true
		c.proxy.world.After(0, c.life, c.step)
	}
}

func (c *clientWatch) step() {
	c.woken = false
	messages, more := c.client.Step()
	if len(messages) > 0 {
		p := c.proxy
		p.world.At(max(p.world.Now(), p.router.heldUntil)+p.delay, c.life, func() { p.receive(c, messages) })
	}
	if more {
		c.wake()
	}
}
