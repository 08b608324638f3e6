package contain

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/fault/poison"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/lab/sim/kernel"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
	"github.com/firebreak-dev/firebreak/router/watch/position"
)

// proxy has a catalog, and a bug: it hangs at a machine of poison.HangApp. It watches that app if
// it has a home or runs in the faulted region. Nothing is compared at the proxies of that region.
type proxy struct {
	world     *world
	router    *router
	name      string
	region    fleet.Region // where it runs; see home
	apps      []fleet.App
	delay     time.Duration // to and from the router
	firstNode int           // the node of its home that it prefers

	// Of its present start.
	life      *kernel.Life
	watch     *clientWatch
	homeWatch *clientWatch // nil without a home, and while it is disconnected
	node      *nodeWatch   // nil without a node
	core      *core.Core
	hung      bool            // with a home, only its check hangs, and its catalog keeps running
	watched   map[string]bool // apps for which this connection is subscribed in the observed region
	catalog   map[string]*core.App
	shown     map[string]string // endpoints as they were last recorded, by app and region
	lastClaim map[string]string // the last message about each row, without its mark
	lead      lead
}

// newProxy starts a proxy. One of the observed region crashes once and starts with nothing, and
// once loses its connection and resumes.
func newProxy(r *router, name string, region fleet.Region) *proxy {
	w := r.world
	chance := w.Stream(name)
	p := &proxy{world: w, router: r, name: name, region: region, apps: apps, delay: between(chance, ms, 20*ms)}
	p.firstNode = len(w.proxies)
	if region == faulted || r.homes || w.mutant == watchesEverything {
		p.apps = append(slices.Clone(apps), poison.HangApp)
	}
	p.start()
	if region == observed {
		crash := between(chance, faultsBegin, usualEnd-7*time.Second)
		w.At(crash, nil, p.crash)
		if r.testsResume() {
			w.At(crash+between(chance, 2*time.Second, 4*time.Second), nil, p.loseConnection)
		}
	}
	return p
}

func (p *proxy) start() {
	p.life = &kernel.Life{}
	p.core = core.New("")
	p.core.KeepMetadata = p.router.useCanaries
	p.hung = false
	p.catalog = map[string]*core.App{}
	p.shown = map[string]string{}
	p.lastClaim = map[string]string{}
	if p.watch == nil || p.world.mutant != losesHome {
		p.core.Place.Home = string(p.home())
	}
	p.connect()
	if p.followsNode() {
		p.followNode()
		p.tick()
	}
}

func (p *proxy) now() time.Time { return p.world.Instant().Time() }

// followsNode reports whether the catalog takes its home from a node.
func (p *proxy) followsNode() bool { return p.core.Place.Home != "" }

func (p *proxy) tick() {
	p.world.After(core.TickEvery, p.life, p.tick)
	if p.core.NeedsTick() {
		p.core.Tick(p.now())
		p.run()
	}
}

func (p *proxy) connect() {
	p.core.Connected()
	p.watched = map[string]bool{}
	p.watch = p.router.accept(p, false, p.core.Position(p.core.Apps(), 1<<20))
	if p.followsNode() && p.world.mutant != ignoresHomes {
		p.homeWatch = p.router.accept(p, true, p.core.HomePosition(p.core.Apps(), 1<<20))
	}
}

func (p *proxy) crash() {
	p.life.End()
	p.leaveNode()
	clear(p.catalog)
	p.lead = lead{}
	for _, app := range apps {
		p.recordRoutes(app)
		p.recordPool(app)
	}
	p.disconnect(p.start)
}

// loseConnection makes the proxy resume. Behind canaries, the state from which it resumes may
// differ: a change may be on trial, and a proxy gets no position during a trial.
func (p *proxy) loseConnection() {
	if p.homeWatch != nil {
		p.homeWatch.request(&routerv1.WatchRequest{Part: &routerv1.WatchRequest_Goodbye{Goodbye: &routerv1.Goodbye{}}})
	}
	p.disconnect(p.connect)
	if !p.router.useCanaries {
		return
	}
	for _, app := range apps {
		from, _ := position.DecodeAll(p.core.Position([]string{string(app)}, 1<<20))
		from = slices.DeleteFunc(from, func(at position.Position) bool { return at.Region != observed })
		state := record{at: p.world.Now(), stream: atCanaryRouters, who: p.name, what: "will resume from", data: fmt.Sprint(from, p.routes(app))}
		h := p.world.history(topic{p.router.name, app})
		h.exchanges = append(h.exchanges, exchange{record: state, mayDiffer: true})
	}
}

func (p *proxy) disconnect(then func()) {
	p.watch.close()
	if p.homeWatch != nil {
		p.homeWatch.close()
		p.homeWatch = nil
	}
	p.core.Lost(p.now())
	p.world.After(time.Second, nil, then)
}

// receive passes messages of the router to the catalog.
func (p *proxy) receive(from *clientWatch, messages []*routerv1.WatchResponse) {
	if p.hung && !p.followsNode() {
		return
	}
	for _, msg := range messages {
		if from.onlyHome {
			p.core.StepHome(msg, p.now())
			p.noteTaken(msg)
		} else {
			p.core.Step(msg, p.now())
		}
		if p.region != faulted && !p.router.useCanaries {
			p.recordMessage(msg)
		}
	}
	p.run()
}

// run does what a catalog does after each event.
func (p *proxy) run() {
	p.install()
	p.updateLead()
	p.check()
	for _, req := range p.core.TakeHomeRequests() {
		if p.homeWatch != nil {
			p.homeWatch.send(req)
		}
	}
}

// install takes the changes of the catalog.
func (p *proxy) install() {
	ready := p.core.Ready()
	for _, name := range slices.Sorted(maps.Keys(ready)) {
		p.catalog[name] = ready[name]
		if p.region != faulted && !p.router.useCanaries {
			p.recordApp(name)
		}
	}
	for _, app := range apps {
		if _, changed := ready[string(app)]; changed {
			p.recordRoutes(app)
			p.recordPool(app)
		}
	}
	bad := ready[string(poison.HangApp)]
	if bad != nil && len(bad.Endpoints) > 0 && slices.Contains(p.apps, poison.HangApp) && !p.hung {
		p.hang()
	}
}

// check answers the batches that are due. A check takes no time, or never ends.
func (p *proxy) check() {
	for p.core.CheckIsDue() {
		batch, _ := p.core.BeginCheck()
		if p.hung {
			return
		}
		p.core.EndCheck(true)
		asker := p.watch
		answer := &routerv1.BatchAnswer{Batch: max(batch.Watch, batch.WatchHome)}
		if batch.WatchHome != 0 {
			asker = p.homeWatch
			answer.SkippedApps = p.core.TakeSkipped()
		}
		asker.send(&routerv1.WatchRequest{Part: &routerv1.WatchRequest_Answer{Answer: answer}})
	}
}

func (p *proxy) hang() {
	p.hung = true
	switch p.home() {
	case observed:
		p.breach("hangs at a row of " + string(faulted))
	case faulted:
		p.world.count(hungAtHome, 1)
		if p.core.Direct() {
			p.world.count(sparedOrDirect, 1)
		}
	default:
		p.world.count(hung, 1)
	}
	p.router.proxyHung()
}
