package contain

import (
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/lab/sim/kernel"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/canary"
	"github.com/firebreak-dev/firebreak/router/directory"
	"github.com/firebreak-dev/firebreak/router/plan"
	"github.com/firebreak-dev/firebreak/router/watch"
)

// router does what package router does around the cores of its watches.
type router struct {
	world       *world
	name        string
	useCanaries bool
	canaries    *canary.Core
	feeds       []*feed // in the order of regions
	clients     []*clientWatch
	timerAt     time.Duration // of the canaries
	sequence    int           // of the mutant sharedSequence
}

func newRouter(w *world, name string, useCanaries bool) *router {
	r := &router{world: w, name: name, useCanaries: useCanaries, canaries: canary.New()}
	for _, region := range regions {
		f := &feed{router: r, region: region, core: watch.NewRegion(region), unproven: plan.TokenBucket{Rate: 100, Burst: 200}}
		if useCanaries {
			f.core.UseCanaries()
		}
		r.feeds = append(r.feeds, f)
		w.every(250*ms, f.tick)
	}
	return r
}

// flush passes notes and orders between the cores, and runs the clients' watches until they have
// nothing to send.
func (r *router) flush() {
	w := r.world
	r.canaries.Advance(w.Now())
	for busy := true; busy; {
		for _, f := range r.feeds {
			for _, n := range f.core.TakeNotes() {
				r.canaries.Note(n)
			}
		}
		r.canaries.TakeEvents()
		due := r.canaries.TakeToWake()
		busy = len(due) > 0
		for _, f := range r.feeds {
			f.core.Obey(r.canaries.Orders(f.region))
			busy = len(f.core.TakeToWake()) > 0 || busy
		}
		for _, c := range r.clients {
			busy = c.run(slices.Contains(due, c.id)) || busy
		}
	}
	for _, f := range r.feeds {
		f.sendRequests()
	}
	if next := r.canaries.Next(); next < r.timerAt || r.timerAt <= w.Now() {
		r.timerAt = next
		w.At(next, nil, func() {
			if r.timerAt == next {
				r.flush()
			}
		})
	}
}

// clientWatch is the watch of one start of a proxy.
type clientWatch struct {
	router *router
	proxy  *proxy
	life   *kernel.Life // of the proxy
	id     canary.Watcher
	core   *watch.Session
	told   map[fleet.Region]coverage.State // for apps that the region is not known to run
}

// accept begins the watch of a proxy.
func (r *router) accept(p *proxy, life *kernel.Life) *clientWatch {
	c := &clientWatch{router: r, proxy: p, life: life, core: watch.NewSession(), told: map[fleet.Region]coverage.State{}}
	var hello canary.Hello
	if r.useCanaries {
		hello = canary.Hello{Name: p.name, Checks: true}
	}
	r.canaries.Advance(r.world.Now())
	c.id = r.canaries.Join(hello)
	r.clients = append(r.clients, c)
	for _, app := range p.apps {
		c.core.AddApp(app, r.world.Instant())
	}
	for _, f := range r.feeds {
		f.core.SetRole(c.id, watch.RoleOf(&routerv1.WatchHello{Answers: r.useCanaries}))
		c.recheck(f)
	}
	r.flush()
	return c
}

// leave ends the watch without a goodbye.
func (c *clientWatch) leave() {
	r := c.router
	r.clients = slices.DeleteFunc(r.clients, func(o *clientWatch) bool { return o == c })
	r.canaries.Advance(r.world.Now())
	r.canaries.Leave(c.id, false)
	for _, f := range r.feeds {
		f.core.Leave(c.id)
	}
	r.flush()
}

// answer takes the proxy's word that it has survived a batch.
func (c *clientWatch) answer(batch uint64) {
	r := c.router
	r.canaries.Advance(r.world.Now())
	r.canaries.Answer(c.id, batch, "")
	r.flush()
}

func (w *world) appStatus(region fleet.Region, app fleet.App) directory.AppStatus {
	return w.Directory(region).AppStatus(app, w.Instant())
}

// recheck subscribes and unsubscribes in a region, as the directory says.
func (c *clientWatch) recheck(f *feed) {
	w := c.router.world
	if p := w.appStatus(f.region, "").Part; c.told[f.region] != p.State {
		c.told[f.region] = p.State
		c.core.SendRegionStatus(p)
	}
	for _, app := range c.proxy.apps {
		may := func() bool { return f.core.Watches(app) || f.unproven.Take(w.Instant()) }
		switch st := w.appStatus(f.region, app); c.core.UpdateStatus(app, st, may) {
		case watch.Subscribe:
			if st.Class == 0 {
				f.core.ForgetLastKnown(app)
			}
			f.core.Add(c.id, app, w.Instant())
		case watch.Unsubscribe:
			f.core.Remove(c.id, app)
		}
	}
}

// run sends the proxy its batch, if one is due, and some events of each region. It reports
// whether there are more.
func (c *clientWatch) run(batchDue bool) (more bool) {
	r, w := c.router, c.router.world
	var b canary.Batch
	if batchDue {
		b = r.canaries.Take(c.id)
	}
	for region, changes := range b.ByRegion() {
		core := r.feeds[slices.Index(regions, region)].core
		core.Obey(r.canaries.Orders(region))
		c.core.HandleTrial(region, core.Try(c.id, changes))
	}
	for _, f := range r.feeds {
		events, again := f.core.Drain(c.id, 256, w.Instant())
		c.core.Handle(f.region, events)
		more = more || again
	}
	c.core.Announce(regions, 0, w.appStatus, w.Instant())
	if b.End != 0 {
		c.core.EndBatch(b.End)
	}
	if messages := c.core.TakeResponses(); len(messages) > 0 {
		w.After(c.proxy.delay, c.life, func() { c.proxy.receive(c, messages) })
	}
	return more
}
