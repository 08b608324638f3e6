package contain

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/lab/sim/kernel"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/directory"
	"github.com/firebreak-dev/firebreak/router/watch"
	"github.com/firebreak-dev/firebreak/router/watch/hub"
)

// router gives a hub virtual streams and timers.
type router struct {
	world *world
	name  string
	// forEdges says that its proxies watch every app, and that it asks regions about apps which the directory
	// has nowhere. The proxies of the other router have no home and no check.
	forEdges  bool
	hub       *hub.Hub
	feeds     []*feed       // in the order of regions
	heldUntil time.Duration // of the mutant hangHoldsAll
	sequence  uint64        // of the mutant sharedSequence
}

func newRouter(w *world, name string, forEdges bool) *router {
	r := &router{world: w, name: name, forEdges: forEdges}
	r.hub = hub.New(hub.Config{
		Directory: r, Now: w.Instant, NoAsking: !forEdges,
		Feed: func(region fleet.Region) *hub.Feed { return r.feeds[slices.Index(regions, region)].Feed },
	})
	for _, region := range regions {
		f := &feed{router: r, region: region, apps: map[uint64]fleet.App{}}
		f.Feed = r.hub.NewFeed(region, watch.Saved{}, f.takeRequests)
		r.feeds = append(r.feeds, f)
		w.every(250*ms, f.tick)
	}
	return r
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
	proxy  *proxy
	life   *kernel.Life
	client *hub.Client
	woken  bool
}

// accept begins a watch of a proxy. check is nil unless the proxy has one.
func (r *router) accept(p *proxy, check *routerv1.CheckState) *clientWatch {
	c := &clientWatch{proxy: p, life: &kernel.Life{}}
	hello := &routerv1.WatchHello{Check: check, AllApps: r.forEdges, RegionList: r.forEdges}
	if r.world.mutant != ignoresHomes {
		hello.Home = string(p.home)
	}
	c.client = r.hub.Join(hub.Connection{Hello: hello, Name: p.name, Wake: c.wake})
	for _, app := range p.apps {
		c.request(&routerv1.WatchRequest{Part: &routerv1.WatchRequest_AddApp{AddApp: string(app)}})
	}
	c.tick()
	return c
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
	c.client.Tick()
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
	var messages []*routerv1.WatchResponse
	next, more := c.client.Step()
	for _, m := range next {
		messages = append(messages, proto.CloneOf(m.Response()))
	}
	if len(messages) > 0 {
		p := c.proxy
		p.world.At(max(p.world.Now(), p.router.heldUntil)+p.delay, c.life, func() { p.receive(messages) })
	}
	if more {
		c.wake()
	}
}
