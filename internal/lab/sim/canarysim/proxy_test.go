package canarysim

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/lab/sim/kernel"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
	"github.com/firebreak-dev/firebreak/router/watch/canary"
)

// kind says what a proxy does with a bad row.
type kind string

const (
	hangs     kind = "hangs"
	crashes   kind = "crashes"
	fails     kind = "fails"         // its check fails while it has one
	unchecked kind = "has no check"  // it answers, and nothing hurts it
	observes  kind = "observes"      // it does not answer, and nothing hurts it
	inspects  kind = "inspects"      // it asks for the newest rows, and nothing hurts it
	saysYes   kind = "says yes"      // a liar: it survives everything
	stalls    kind = "stalls"        // a liar: it answers only empty batches, and never for a bad row
	reloads   kind = "never reloads" // its check always fails
)

// proxy does what package catalog does around its core.
type proxy struct {
	world *world
	name  string
	kind  kind
	apps  []string

	allApps     bool          // it gets its apps by a watch of all apps
	flaky       int           // every so many checks fail without a cause; 0 for none
	cert        string        // empty means name
	delay       time.Duration // to and from the routers
	checkTime   time.Duration
	reloadTime  time.Duration // more, for a batch with changes
	patience    time.Duration
	home        string
	catalogRuns bool          // when it hangs, its catalog does not
	hangsAfter  time.Duration // it is hurt only so long after it has installed a bad row
	failover    []string
	detached    bool          // it is an edge whose xDS client is not connected
	firstRouter int           // the router that it tries first
	restarts    time.Duration // a supervisor starts it so long after a crash; 0 for never

	file       []byte
	life       *kernel.Life // nil while it is down
	core       *core.Core
	conn       *conn
	homeConn   *conn         // nil unless it follows a node
	node       *nodeWatch    // nil without one
	ticks      bool          // a tick is on its way
	badSince   time.Duration // when it installed the first of its bad rows
	router     int           // the next one that it tries
	hung       bool
	has        map[canary.Row]*value
	byApp      map[string][]*value // the values of has
	bad        int                 // how many of them are bad
	views      map[string]*core.App
	checks     int
	mustReload bool                         // it has installed a change on trial since the last check began
	checkedAt  time.Duration                // when the last check began
	session    int                          // rises when its connections begin or end, which drops the result of a running check
	failing    bool                         // its last check has failed
	unchecked  map[canary.Row]time.Duration // when it installed the rows that have passed no check
	gaveBack   map[canary.Row]*routerLife   // machines that it lost after a failed check, and the router that took each back
	// Of the present connection.
	tried map[canary.Row]bool // rows that it got on trial
}

func (w *world) add(p *proxy) *proxy {
	p.world, p.views = w, map[string]*core.App{}
	p.gaveBack = map[canary.Row]*routerLife{}
	p.catalogRuns = p.followsNode()
	w.proxies = append(w.proxies, p)
	w.liars = w.liars || p.kind == saysYes
	p.start()
	return p
}

func (p *proxy) certificate() string {
	if p.kind == observes || p.kind == inspects {
		return ""
	}
	return cmp.Or(p.cert, p.name)
}

// age returns how old the proxy says that an app is.
func (p *proxy) age(app string) time.Duration {
	if v := p.views[app]; v != nil && !v.StaleSince.IsZero() {
		return p.clock().Sub(v.StaleSince)
	}
	return 0
}

func (p *proxy) clock() time.Time { return p.world.instant().Time() }

func (p *proxy) start() {
	if p.life != nil {
		return
	}
	p.life, p.core, p.hung, p.has = &kernel.Life{}, core.New(""), false, map[canary.Row]*value{}
	p.unchecked = map[canary.Row]time.Duration{}
	p.core.Place = endpoint.Place{Failover: p.failover, OneHost: true}
	if p.followsNode() {
		p.core.Place.Home = p.home
	}
	p.core.AliveWithin = p.patience
	p.byApp, p.bad = map[string][]*value{}, 0
	p.ticks = false
	if p.router = p.firstRouter; p.file != nil {
		_, err := p.core.Load(p.file, "sim", p.clock())
		p.world.Fail(err)
		for _, app := range p.core.Apps() {
			if !slices.Contains(p.apps, app) {
				p.core.Forget(app)
			}
		}
		p.install(false)
	}
	if p.life != nil && !p.hung {
		p.connect()
		p.world.After(7*time.Second, p.life, p.save)
		p.world.After(reviewEvery, p.life, p.review)
		if p.followsNode() {
			p.watchNode(ms / 2)
		}
	}
}

// reconnectHung lets the catalog of a hung proxy find its router again. Its check still hangs.
func (p *proxy) reconnectHung() {
	p.catalogRuns = true
	p.world.After(time.Second, p.life, p.connect)
}

// isSilent reports whether the whole process hangs, and not only its check.
func (p *proxy) isSilent() bool { return p.hung && !p.catalogRuns }

// conns returns the proxy's connections to its router.
func (p *proxy) conns() []*conn {
	return slices.DeleteFunc([]*conn{p.conn, p.homeConn}, func(c *conn) bool { return c == nil })
}

func (p *proxy) save() {
	if p.hung {
		return
	}
	if !p.core.OnTrial() && (p.bad == 0 || !p.isHonest()) || p.world.mutant == savesTrials {
		p.file = p.core.Append(nil, "sim", p.clock())
	}
	p.world.After(7*time.Second, p.life, p.save)
}

const reviewEvery = 5 * time.Second

// review lets the catalog believe a version that has seemed to be from the past for long enough. A proxy
// that follows a node has its own ticks.
func (p *proxy) review() {
	if p.hung {
		return
	}
	p.world.After(reviewEvery, p.life, p.review)
	p.core.ReviewOutdated(p.clock())
	p.install(true)
}

// stop ends the process.
func (p *proxy) stop() {
	if p.life == nil {
		return
	}
	p.life.End()
	for _, c := range p.conns() {
		c.life.End()
		c.toRouter(c.end)
	}
	if p.node != nil {
		p.node.life.End()
	}
	p.life, p.conn, p.homeConn, p.node = nil, nil, nil, nil
}

// shutDown ends the process in good order.
func (p *proxy) shutDown() {
	for _, c := range p.conns() {
		c.sayGoodbye()
	}
	p.stop()
}

func (c *conn) sayGoodbye() {
	c.toRouter(func() {
		for _, t := range c.tries { // their trials begin anew
			c.router.world.passedAt[t] = c.router.world.Now()
		}
		c.request(&routerv1.WatchRequest{Part: &routerv1.WatchRequest_Goodbye{Goodbye: &routerv1.Goodbye{}}})
	})
}

// detach takes the xDS client from an edge, or gives it back.
func (p *proxy) detach(detached bool) {
	p.detached = detached
	for _, c := range p.conns() {
		c.toRouter(func() { c.answer(0, "") })
	}
}

// losePower ends the process without a word. The router notices after 15 s.
func (p *proxy) losePower() {
	for _, c := range p.conns() {
		c.life.End()
		p.world.After(15*time.Second, nil, func() { c.toRouter(c.end) })
	}
	p.conn, p.homeConn = nil, nil
	p.stop()
}

// replace kills the proxy. After some time one with a new name and no file takes its place.
func (p *proxy) replace(after time.Duration) {
	p.stop()
	p.world.After(after, nil, func() {
		if p.life == nil {
			p.name, p.file = p.name+"'", nil
			p.start()
		}
	})
}

func (p *proxy) restart(after time.Duration) {
	p.stop()
	p.world.After(after, nil, p.start)
}

func (p *proxy) connect() {
	w := p.world
	l := w.routers[p.router%len(w.routers)].now
	if l == nil {
		p.router++
		w.After(300*ms, p.life, p.connect)
		return
	}
	p.tried = map[canary.Row]bool{}
	p.core.Connected()
	p.session++
	if p.followsNode() {
		p.conn = p.open(l, canary.Abroad, p.core.Position(p.apps, 1<<20))
		p.homeConn = p.open(l, canary.AtHome, p.core.HomePosition(p.apps, 1<<20))
	} else {
		p.conn = p.open(l, canary.Whole, p.core.Position(p.apps, 1<<20))
	}
	c := p.conn
	w.After(p.delay+ms, c.life, func() {
		if w.routers[p.router%len(w.routers)].now != l {
			p.lost(c)
		}
	})
}

func (p *proxy) open(l *routerLife, part canary.Part, positions []byte) *conn {
	c := &conn{proxy: p, router: l, part: part, life: &kernel.Life{}, open: &kernel.Life{}, began: p.world.Now()}
	c.toRouter(func() { l.accept(c, positions) })
	for _, app := range p.apps {
		if !p.allApps {
			c.toRouter(func() { c.addApp(app) })
		}
	}
	return c
}

// lost must be called when a connection has ended. The proxy then ends its other one.
func (p *proxy) lost(c *conn) {
	if c.life.End(); !slices.Contains(p.conns(), c) {
		return
	}
	if p.homeConn != nil && p.homeConn != c {
		p.homeConn.sayGoodbye()
	}
	for _, c := range p.conns() {
		c.life.End()
		c.toRouter(c.end)
	}
	if p.conn, p.homeConn = nil, nil; !p.isSilent() {
		p.core.Lost(p.clock())
		p.session++
		p.router++
		p.world.After(time.Duration(50+p.world.Stream("backoff").IntN(900))*ms, p.life, p.connect)
		p.tickSoon()
	}
}

// toggle begins or ends the watch of an app.
func (p *proxy) toggle(app string) {
	if p.hung || p.life == nil || p.isHurt() || p.allApps {
		return
	}
	i := slices.Index(p.apps, app)
	if i < 0 {
		p.apps = append(p.apps, app)
		for _, c := range p.conns() {
			c.toRouter(func() { c.addApp(app) })
		}
		if p.node != nil {
			p.watchNode(p.node.lag)
		}
		return
	}
	p.apps = slices.Delete(p.apps, i, i+1)
	for _, c := range p.conns() {
		c.toRouter(func() { c.removeApp(app) })
	}
	p.core.Forget(app)
	if p.node != nil {
		p.core.StepNode(core.NodeEvent{Kind: core.NodeUnwatch, App: app}, p.clock())
	}
	p.install(false)
}

func (p *proxy) receive(c *conn, msgs []*routerv1.WatchResponse) {
	w := p.world
	if p.isSilent() {
		return
	}
	step := p.core.Step
	if c.part == canary.AtHome {
		step = p.core.StepHome
	}
	for _, m := range msgs {
		if m.GetHeld() != nil {
			w.reached["a list has a held machine"]++
		}
		if v := w.valueOf(m.GetMachine()); v != nil && m.GetOnTrial() {
			p.tried[v.row] = true
		}
		if (m.GetApp() == "" || m.GetApp() == fleet.AllApps && p.followsNode() || slices.Contains(p.apps, m.GetApp())) && (m.GetHeld() == nil || w.mutant != dropsHeld) {
			step(m, p.clock())
		} else if m.GetOnTrial() { // of an app that the simulation does not follow
			p.mustReload = true
		}
		if w.served.App != "" { // a catalog may install after any message
			p.install(true)
		}
		if end := m.GetBatchEnd(); end != nil && w.mutant == answersEarly {
			c.toRouter(func() { c.answer(end.GetBatch(), "") })
		}
	}
	if w.mutant == savesTrials {
		p.file = p.core.Append(nil, "sim", p.clock())
	}
	p.run()
}

// run does what a catalog does after each event.
func (p *proxy) run() {
	p.install(true)
	if p.life == nil || p.isSilent() {
		return
	}
	if p.followsNode() && p.core.Direct() && p.core.OnTrial() && p.world.Now() > p.checkedAt+2*time.Second {
		p.core.AskCheck() // before a save
	}
	p.check()
	if c := p.homeConn; c != nil {
		for _, req := range p.core.TakeHomeRequests() {
			c.toRouter(func() { c.request(req) })
		}
	}
	p.tickSoon()
}

// check answers the batch that is asked for, if there is one.
func (p *proxy) check() {
	hasTries := func(c *conn) bool { return len(c.tries) > 0 }
	if p.kind == stalls && (slices.ContainsFunc(p.conns(), hasTries) || p.bad > 0) {
		return
	}
	batch, asked := p.core.BeginCheck()
	if !asked {
		return
	}
	c := p.conn
	if batch.WatchHome != 0 {
		c = p.homeConn
	}
	took := p.checkTime
	if p.mustReload || !p.followsNode() && c != nil && hasTries(c) {
		took += p.reloadTime
	}
	p.mustReload = false
	p.checkedAt = p.world.Now()
	session := p.session
	p.world.After(took, p.life, func() {
		if p.hung || p.session != session {
			return
		}
		failure := ""
		if p.checks++; p.isHurt() || p.kind == reloads || p.flaky > 0 && p.checks%p.flaky == 0 {
			failure = "it does not work"
		}
		p.core.EndCheck(failure == "")
		p.failing = failure != ""
		maps.DeleteFunc(p.unchecked, func(_ canary.Row, at time.Duration) bool { return !p.failing && at < p.checkedAt })
		if number := max(batch.Watch, batch.WatchHome); number != 0 {
			var skipped []string
			if c == p.homeConn {
				skipped = p.core.TakeSkipped()
			}
			c.toRouter(func() { c.answer(number, failure, skipped...) })
		}
		if p.followsNode() {
			p.run()
		}
	})
}

func (p *proxy) isHonest() bool {
	return p.kind == hangs || p.kind == crashes || p.kind == fails
}

func (p *proxy) isHurt() bool {
	return p.isHonest() && p.bad > 0 && p.world.Now() >= p.badSince+p.hangsAfter
}

// install takes the core's changes. Unless they are news, they come from the file or from Forget.
func (p *proxy) install(isNews bool) {
	ready := p.core.Ready()
	if ready == nil {
		return
	}
	for _, name := range slices.Sorted(maps.Keys(ready)) {
		p.installApp(name, ready[name], isNews)
	}
	if !isNews && p.node == nil {
		p.checkSaved()
	}
	if p.bad > 0 && p.hangsAfter > 0 {
		p.world.After(p.hangsAfter, p.life, p.suffer)
	}
	p.suffer()
}

// suffer lets a bad row have its effect.
func (p *proxy) suffer() {
	if p.life == nil || !p.isHurt() {
		return
	}
	switch p.kind {
	case hangs:
		p.hung = true
	case crashes:
		if p.stop(); p.restarts > 0 {
			p.world.After(p.restarts, nil, p.start)
		}
	}
}

// installApp replaces the rows of one app; nil removes them.
func (p *proxy) installApp(name string, app *core.App, isNews bool) {
	var now []*value
	if app != nil {
		for _, e := range app.Endpoints {
			if !e.Failing {
				now = append(now, p.world.values[e.Services[0].Port-1])
			}
		}
		p.mustReload = p.mustReload || !slices.Equal(now, p.byApp[name]) && p.core.OnTrial()
		p.views[name] = app
		p.checkComplete(name, app)
		p.checkServed(name, app)
	}
	before := p.byApp[name]
	p.byApp[name] = now
	for _, v := range before {
		if slices.Contains(now, v) {
			continue
		}
		delete(p.has, v.row)
		if v.spell != nil {
			p.bad--
			v.droppedAt[p] = p.world.Now()
		}
		if isNews && !slices.ContainsFunc(now, func(o *value) bool { return o.row == v.row }) {
			p.checkKept(v)
			if p.failing && p.tried[v.row] && p.conn != nil {
				p.gaveBack[v.row] = p.conn.router
			}
		}
	}
	for _, v := range now {
		if slices.Contains(before, v) {
			continue
		}
		p.world.tracef("%s installs %v: %v", p.name, v.row, v)
		p.has[v.row] = v
		p.unchecked[v.row] = p.world.Now()
		if v.spell != nil {
			if p.bad == 0 {
				p.badSince = p.world.Now()
			}
			p.bad++
		}
	}
}
