package bordersim

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/lab/sim/kernel"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
	"github.com/firebreak-dev/firebreak/router/catalog/trial"
)

// proxy does what package catalog does around its core. A supervisor restarts it.
type proxy struct {
	*world
	name      string
	home      *region
	paths     []*path
	checks    bool     // otherwise nothing hurts it, as if it only showed the rows
	list      []string // the apps that it watches from its start
	onDemand  bool     // it watches the others when it is asked for them
	checkTime time.Duration
	homeCut   time.Duration // until when it reaches no node

	lastGood, marks, journal []byte // its files
	history                  history

	process
}

// process is one run of a proxy.
type process struct {
	life     *kernel.Life // nil while it is down
	core     *core.Core
	watched  []string
	main     *conn     // nil without a router
	node     *homeNode // nil without one
	turn     int       // it tries the routers in the same order after each start
	answered bool
	timerAt  time.Duration // of the next call of tick; zero for none
	hungBy   *content
	hungAt   time.Duration

	known  map[string][]*content // by app: all machines that may get traffic
	loaded map[string][]*content // those of them in its pools
}

func newProxy(w *world, home *region, checks bool) *proxy {
	p := &proxy{
		world: w, name: fmt.Sprint(home.name, "-p", len(w.proxies)), home: home, checks: checks, list: apps,
		checkTime: pick(w, ms, ms, 20*ms, 200*ms), history: newHistory(),
	}
	if w.oneIn(3) {
		p.list = []string{pick(w, apps...)}
		p.onDemand = !w.oneIn(4)
	}
	for _, r := range w.routers {
		p.paths = append(p.paths, &path{proxy: p, router: r, delay: pick(w, ms, 20*ms, 75*ms)})
	}
	w.rnd.Shuffle(len(p.paths), reflect.Swapper(p.paths))
	w.tracef("%s checks: %v, watches %v, on demand: %v", p.name, checks, p.list, p.onDemand)
	w.After(0, nil, p.start)
	return p
}

func (p *proxy) mayLoad(app string) bool { return p.onDemand || slices.Contains(p.list, app) }

func (p *proxy) start() {
	p.tracef("%s starts", p.name)
	p.process = process{life: &kernel.Life{}, core: core.New(""), watched: slices.Clone(p.list), known: map[string][]*content{}, loaded: map[string][]*content{}}
	c := p.core
	c.KeepMetadata = true
	c.Place = endpoint.Place{Home: p.home.name}
	c.TryRows(trial.Config{Checks: p.checks, Within: 250 * ms, Random: func(d time.Duration) time.Duration { return time.Duration(p.rnd.Int64N(int64(d/ms))) * ms }})
	if p.lastGood != nil {
		p.must(c.LoadMarks(p.marks))
		_, err := c.Load(p.lastGood, "sim", p.clock())
		p.must(err)
		for _, app := range c.Apps() {
			if !slices.Contains(p.watched, app) {
				p.watched = append(p.watched, app)
			}
		}
	}
	c.Trials.Load(p.journal, p.clock())
	p.history.restart()
	c.Tick(p.clock())
	p.every(2*sec, p.life, p.save)
	p.After(pick(p.world, ms, 50*ms), p.life, p.watchNode)
	p.After(pick(p.world, ms, 50*ms), p.life, p.connect)
	p.every(sec, p.life, p.connectOthers)
	p.settle()
}

func (p *proxy) must(err error) {
	if err != nil {
		p.failf("%s: %v", p.name, err)
	}
}

func (p *proxy) save() {
	if p.answered || p.core.Home.Direct() {
		p.writeJournal()
		p.lastGood = p.core.Append(nil, "sim", p.clock())
		p.marks = p.core.EncodeMarks()
		p.history.save()
	}
}

func (p *proxy) writeJournal() {
	data, replace := p.core.Trials.TakeJournal()
	if replace {
		p.journal = nil
	}
	p.journal = append(p.journal, data...)
}

// shutDown ends the process in good order.
func (p *proxy) shutDown(d time.Duration) {
	p.tracef("FAULT %s stops for %v", p.name, d)
	if p.hungBy != nil {
		p.noteDeath(nil) // the row may get a strike, but it has not ended the process
	}
	p.core.Trials.Stop()
	p.writeJournal()
	p.save()
	for _, t := range p.paths {
		if t.conn != nil {
			t.conn.request(&routerv1.WatchRequest{Part: &routerv1.WatchRequest_Goodbye{Goodbye: &routerv1.Goodbye{}}})
		}
	}
	p.exit(d)
}

// die ends the process at once. cause is nil if no row is to blame.
func (p *proxy) die(cause *content, d time.Duration) {
	p.tracef("DEATH of %s by %v, for %v", p.name, cause, d)
	p.noteDeath(cause)
	p.exit(d)
}

func (p *proxy) dieOf(cause *content) { p.die(cause, pick(p.world, 100*ms, sec, 5*sec)) }

func (p *proxy) exit(d time.Duration) {
	p.life.End()
	p.closeNode()
	for _, t := range p.paths {
		if t.conn != nil {
			t.conn.close()
		}
	}
	p.process = process{}
	p.troubledUntil = max(p.troubledUntil, p.Now()+d)
	p.After(d, nil, p.start)
}

func (p *proxy) connect() {
	t := p.paths[p.turn%len(p.paths)]
	if !t.isOpen() {
		p.turn++
		p.After(200*ms, p.life, p.connect)
		return
	}
	if t.conn != nil {
		t.conn.close()
	}
	p.core.Connected()
	p.main = t.dial(false)
	for _, app := range p.watched {
		p.main.request(&routerv1.WatchRequest{Part: &routerv1.WatchRequest_AddApp{AddApp: app}})
	}
	p.connectOthers()
}

func (p *proxy) connectOthers() {
	for _, t := range p.paths {
		if p.checks && t.conn == nil && t.isOpen() {
			t.dial(true)
		}
	}
}

func (p *proxy) lose(c *conn) {
	if c == p.main {
		p.tracef("%s loses %s", p.name, c.router.name)
		p.main = nil
		if !p.core.NeedsRestart() {
			p.turn++
		}
		p.core.Lost(p.clock())
		p.After(pick(p.world, ms, 100*ms), p.life, p.connect)
		p.settle()
	}
}

// want watches an app, and reports whether the proxy ever loads it.
func (p *proxy) want(app string) bool {
	if p.onDemand && !slices.Contains(p.watched, app) {
		p.tracef("%s watches %s", p.name, app)
		p.watched = append(p.watched, app)
		if p.main != nil {
			p.main.request(&routerv1.WatchRequest{Part: &routerv1.WatchRequest_AddApp{AddApp: app}})
		}
		if p.node != nil {
			p.node.stream.add(app)
		}
	}
	return p.mayLoad(app)
}

// receive processes the messages of one step of a router.
func (p *proxy) receive(c *conn, messages []*routerv1.WatchResponse) {
	for _, msg := range messages {
		p.tracef("%s from %s: %v", p.name, c.router.name, msg)
		if !c.asker.Step(msg) && c == p.main {
			p.answered = true
			p.core.Step(msg, p.clock())
			p.noteMessage(msg)
		}
	}
	p.settle()
}

// settle does what a catalog does after each event.
func (p *proxy) settle() {
	if p.core.Home.TakeRelist() && p.node != nil {
		p.node.ended()
		return
	}
	if p.main != nil && p.core.NeedsRestart() {
		p.main.lose()
		return
	}
	p.install()
	if bad := p.findLoaded(crashes, apps); bad != nil {
		p.dieOf(bad)
		return
	}
	p.hangOf(p.findLoaded(hangs, apps))
	p.check()
	for _, t := range p.paths {
		if t.conn != nil {
			for _, req := range t.conn.asker.Take() {
				t.conn.request(req)
			}
		}
	}
	if next := p.core.Trials.Next(); !next.IsZero() {
		p.tickIn(next.Sub(p.clock()))
	}
	if p.core.NeedsTick() {
		p.tickIn(core.TickEvery)
	}
}

func (p *proxy) tickIn(d time.Duration) {
	at := p.Now() + max(d, ms)
	if p.timerAt != 0 && p.timerAt <= at {
		return
	}
	p.timerAt = at
	p.At(at, p.life, func() {
		if p.timerAt == at {
			p.timerAt = 0
			p.tick()
		}
	})
}

func (p *proxy) tick() {
	if p.core.NeedsTick() {
		p.core.Tick(p.clock())
	}
	if p.core.Trials.Tick(p.clock()) {
		p.writeJournal()
		p.dieOf(p.hungBy)
		return
	}
	p.settle()
}

func (p *proxy) install() {
	ready := p.core.Ready()
	p.writeJournal()
	for _, name := range slices.Sorted(maps.Keys(ready)) {
		before := p.known[name]
		p.loaded[name] = nil
		p.known[name] = nil
		if app := ready[name]; app != nil {
			p.loaded[name] = p.contentsOf(app.Endpoints)
			p.known[name] = p.contentsOf(slices.Concat(app.Endpoints, app.Candidates))
		}
		if !slices.Equal(before, p.known[name]) {
			p.tracef("%s has %s: %v, and loads %d", p.name, name, p.known[name], len(p.loaded[name]))
		}
		p.checkInstall(name, before)
	}
}

func (p *proxy) contentIn(metadata string) *content {
	var m struct{ Content int }
	p.must(json.Unmarshal([]byte(metadata), &m))
	return p.contents[m.Content]
}

func (p *proxy) contentsOf(endpoints []core.Endpoint) (out []*content) {
	for _, e := range endpoints {
		c := p.contentIn(e.Metadata)
		if c.port != e.Services[0].Port {
			p.failf("%s has %v at port %d", p.name, c, e.Services[0].Port)
		}
		if !slices.Contains(out, c) {
			out = append(out, c)
		}
	}
	return out
}

// findLoaded returns a row of some apps that does a harm to the proxy, or nil.
func (p *proxy) findLoaded(h harm, apps []string) *content {
	for _, app := range apps {
		for _, c := range p.loaded[app] {
			if c.harm == h && p.checks {
				return c
			}
		}
	}
	return nil
}

// hangOf lets the proxy and its check hang until it restarts, unless cause is nil. Its catalog goes on.
func (p *proxy) hangOf(cause *content) {
	if cause != nil && p.hungBy == nil {
		p.tracef("HANG of %s by %v", p.name, cause)
		p.hungBy = cause
		p.hungAt = p.Now()
		p.troubledUntil = max(p.troubledUntil, p.Now()+11*sec)
	}
}

// serve takes a user's request.
func (p *proxy) serve(app string) {
	p.want(app)
	p.hangOf(p.findLoaded(hangsOnUse, []string{app}))
}

// check begins a check if one is due. It sends a request for each app on trial.
func (p *proxy) check() {
	onTrial, due := p.core.Trials.Begin(p.clock())
	if !due {
		return
	}
	p.hangOf(p.findLoaded(hangsOnUse, onTrial))
	p.After(p.checkTime, p.life, func() {
		if p.hungBy != nil {
			return
		}
		if bad := p.findLoaded(diesLater, apps); bad != nil {
			p.After(20*ms, p.life, func() { p.dieOf(bad) })
		}
		p.core.Trials.Finish(trial.Result{}, p.clock())
		p.settle()
	})
}
