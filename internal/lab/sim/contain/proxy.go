package contain

import (
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/fault/poison"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/lab/sim/kernel"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
	"github.com/firebreak-dev/firebreak/router/catalog/trial"
)

// proxy has a catalog, and a bug: it hangs at a machine of poison.HangApp. It watches that app if
// it watches all, or runs in the faulted region. Nothing is compared at the proxies of that region.
type proxy struct {
	world     *world
	router    *router
	name      string
	region    fleet.Region // where it runs
	home      fleet.Region // empty for none; a proxy with a home has a check
	apps      []fleet.App
	delay     time.Duration // to and from the router
	firstNode int           // the node of its home that it prefers

	// Of its present start.
	life      *kernel.Life
	watch     *clientWatch
	asker     *trial.Asker // nil without a check, and while it is disconnected
	timer     *kernel.Life // of the next check
	node      *nodeWatch   // nil without a node
	core      *core.Core
	hung      bool            // with a home, only its check hangs, and its catalog keeps running
	watched   map[string]bool // apps for which this connection is subscribed in the observed region
	catalog   map[string]*core.App
	shown     map[string]string // endpoints as they were last recorded, by app and region
	lastClaim map[string]string // the last message about each row, without its mark
}

// newProxy starts a proxy. One of the observed region crashes once and starts with nothing, and
// once loses its connection.
func newProxy(r *router, name string, region, home fleet.Region) *proxy {
	w := r.world
	chance := w.Stream(name)
	p := &proxy{world: w, router: r, name: name, region: region, home: home, timer: &kernel.Life{}, apps: apps, delay: between(chance, ms, 20*ms)}
	p.firstNode = len(w.proxies)
	if region == faulted || r.forEdges || w.mutant == watchesEverything {
		p.apps = append(slices.Clone(apps), poison.HangApp)
	}
	p.start()
	if region == observed {
		crash := between(chance, faultsBegin, usualEnd-7*time.Second)
		w.At(crash, nil, p.crash)
		w.At(crash+between(chance, 2*time.Second, 4*time.Second), nil, func() { p.disconnect(time.Second, p.connect) })
	}
	return p
}

func (p *proxy) start() {
	p.life = &kernel.Life{}
	p.core = core.New("")
	p.core.KeepMetadata = p.router.forEdges
	p.hung = false
	p.catalog = map[string]*core.App{}
	p.shown = map[string]string{}
	p.lastClaim = map[string]string{}
	if p.watch == nil || p.world.mutant != losesHome {
		p.core.Place.Home = string(p.home)
	}
	p.core.TryRows(trial.Config{Checks: p.home != "", Random: func(d time.Duration) time.Duration { return between(p.world.Stream(p.name), 0, d) }})
	p.connect()
	if p.followsNode() {
		p.followNode()
	}
	p.tick()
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
	var check *routerv1.CheckState
	if p.core.Trials.Checks() {
		p.asker, check = p.core.Trials.NewAsker(func(string) bool { return true })
	}
	p.watch = p.router.accept(p, check)
}

func (p *proxy) crash() {
	p.life.End()
	p.timer.End()
	p.leaveNode()
	p.disconnect(time.Second, p.start)
}

// disconnect ends the router's stream, and calls then after a pause.
func (p *proxy) disconnect(pause time.Duration, then func()) {
	p.watch.close()
	if p.asker != nil {
		p.asker.Close()
		p.asker = nil
	}
	p.core.Lost(p.now())
	p.world.After(pause, nil, then)
}

// receive passes messages of the router to the catalog.
func (p *proxy) receive(messages []*routerv1.WatchResponse) {
	if p.hung && p.home == "" {
		return
	}
	for _, msg := range messages {
		if p.asker == nil || !p.asker.Step(msg) {
			p.core.Step(msg, p.now())
		}
		if p.region != faulted && !p.router.forEdges {
			p.recordMessage(msg)
		}
	}
	p.run()
}

// run does what a catalog does after each event.
func (p *proxy) run() {
	if p.core.Home.TakeRelist() && p.node != nil {
		p.node.relists = true
	}
	if p.core.NeedsRestart() {
		p.disconnect(0, p.connect)
	}
	p.install()
	p.check()
	if p.asker != nil {
		for _, req := range p.asker.Take() {
			p.watch.send(req)
		}
	}
}

// install takes the changes of the catalog.
func (p *proxy) install() {
	ready := p.core.Ready()
	for _, name := range slices.Sorted(maps.Keys(ready)) {
		p.catalog[name] = ready[name]
		switch {
		case p.region == faulted:
		case p.home == "":
			p.recordApp(name)
		default:
			p.recordPool(name)
		}
	}
	bad := ready[string(poison.HangApp)]
	if bad != nil && len(bad.Endpoints) > 0 && slices.Contains(p.apps, poison.HangApp) && !p.hung {
		p.hang()
	}
}

// check runs a check if one is due, and sets the timer for the next. A check takes no time, or never ends.
func (p *proxy) check() {
	trials := p.core.Trials
	if _, due := trials.Begin(p.now()); due && !p.hung {
		trials.Finish(trial.Result{}, p.now())
	}
	p.timer.End()
	p.timer = &kernel.Life{}
	if next := trials.Next(); !next.IsZero() {
		p.world.After(max(next.Sub(p.now()), 0), p.timer, func() {
			trials.Tick(p.now())
			p.run()
		})
	}
}

func (p *proxy) hang() {
	p.hung = true
	switch {
	case p.region == observed:
		p.breach("hangs at a row of " + string(faulted))
	case p.home != "":
		p.world.count(hungAtHome, 1)
	default:
		p.world.count(hung, 1)
	}
	p.router.proxyHung()
}
