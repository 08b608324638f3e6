package contain

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/dev/fault/poison"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
	"github.com/firebreak-dev/firebreak/router/watch/position"
)

// proxy has a catalog, and a bug: it hangs at a machine of poison.HangApp. It watches that app if
// it has a home or runs in the faulted region. Nothing is compared at the proxies of that region.
type proxy struct {
	world  *world
	router *router
	name   string
	region fleet.Region // where it runs; see home
	apps   []fleet.App
	delay  time.Duration     // to and from the router
	images map[string]string // the last one received for each row; catalogs do not keep it

	// Of its present start.
	watch     *clientWatch
	core      *core.Core
	hung      bool
	watched   map[string]bool // apps for which this connection is subscribed in the observed region
	catalog   map[string]*core.App
	shown     map[string]string // endpoints as they were last recorded, by app and region
	lastClaim map[string]string // the last message about each row, without its mark
}

// newProxy starts a proxy. One of the observed region crashes once and starts with nothing, and
// once loses its connection and resumes.
func newProxy(r *router, name string, region fleet.Region) *proxy {
	w := r.world
	chance := w.Stream(name)
	p := &proxy{world: w, router: r, name: name, region: region, apps: apps, delay: between(chance, ms, 20*ms), images: map[string]string{}}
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
	p.core, p.hung, p.catalog, p.shown, p.lastClaim = core.New(""), false, map[string]*core.App{}, map[string]string{}, map[string]string{}
	if p.watch == nil || p.world.mutant != losesHome {
		p.core.Place.Home = string(p.home())
	}
	p.connect()
}

func (p *proxy) connect() {
	p.core.Connected()
	p.watched = map[string]bool{}
	p.watch = p.router.accept(p, p.core.Position(p.core.Apps(), 1<<20))
}

func (p *proxy) crash() {
	clear(p.catalog)
	for _, app := range apps {
		p.recordRoutes(app)
	}
	p.disconnect(p.start)
}

// loseConnection makes the proxy resume. Behind canaries, the state from which it resumes may
// differ: a change may be on trial, and a proxy gets no position during a trial.
func (p *proxy) loseConnection() {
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
	p.suspendPools()
	p.core.Lost(p.world.Instant().Time())
	p.world.After(time.Second, nil, then)
}

// receive passes messages of the router to the catalog, and answers a batch.
func (p *proxy) receive(from *clientWatch, messages []*routerv1.WatchResponse) {
	w := p.world
	if p.hung {
		return
	}
	for _, msg := range messages {
		p.core.Step(msg, w.Instant().Time())
		if p.region != faulted {
			p.recordMessage(msg)
		}
	}
	ready := p.core.Ready()
	for _, name := range slices.Sorted(maps.Keys(ready)) {
		if p.catalog[name] = ready[name]; p.region != faulted && !p.router.useCanaries {
			p.recordApp(name)
		}
	}
	for _, app := range apps {
		_, changed := ready[string(app)]
		if changed || slices.ContainsFunc(messages, func(m *routerv1.WatchResponse) bool { return m.GetMachine().GetApp() == string(app) }) {
			p.recordRoutes(app)
			p.recordPool(app)
		}
	}
	if app := ready[string(poison.HangApp)]; app != nil && len(app.Endpoints) > 0 && slices.Contains(p.apps, poison.HangApp) {
		p.hang()
		return
	}
	if batch, asked := p.core.BeginCheck(); asked {
		p.core.EndCheck(true)
		w.After(p.delay, from.life, func() {
			from.request(&routerv1.WatchRequest{Part: &routerv1.WatchRequest_Answer{Answer: &routerv1.BatchAnswer{Batch: batch.Watch}}})
		})
	}
}

func (p *proxy) hang() {
	p.hung = true
	switch p.home() {
	case observed:
		p.breach("hangs at a row of " + string(faulted))
	case faulted:
		p.world.count(hungAtHome, 1)
	default:
		p.world.count(hung, 1)
	}
	p.router.proxyHung()
}

// recordMessage records a message about the observed region. Messages without a region sum up
// all regions, so they may differ.
func (p *proxy) recordMessage(msg *routerv1.WatchResponse) {
	w, m := p.world, msg.GetMachine()
	switch {
	case fleet.Region(msg.GetRegion()) != observed:
	case p.router.useCanaries:
		if m != nil {
			p.images[m.GetWorker()+"/"+m.GetId()] = m.GetImage()
		}
	case p.correctsSummary(msg):
	case w.kind.marks:
		p.recordUnmarked(msg)
	default:
		w.noteMessage(atWatches, observed, p.name, "receives", msg)
	}
}

// correctsSummary reports whether a message rules out an app that is not watched in the observed
// region. A router sends that only if its summary of all regions could not rule the app out.
func (p *proxy) correctsSummary(msg *routerv1.WatchResponse) bool {
	app := msg.GetApp()
	pruned := msg.GetStatus() != nil && coverage.FromProto(msg.GetStatus().GetCoverage()).State == coverage.Pruned
	watched := p.watched[app]
	p.watched[app] = !pruned
	return app != "" && pruned && !watched
}

// recordUnmarked leaves out what a foreign claim may change: the mark "contested", and the
// position, which a router keeps back while it has marked a row. A message that has nothing else
// is left out whole.
func (p *proxy) recordUnmarked(msg *routerv1.WatchResponse) {
	msg = proto.CloneOf(msg)
	msg.Position = nil
	switch e := msg.GetEvent().(type) {
	case *routerv1.WatchResponse_Bookmark:
		return
	case *routerv1.WatchResponse_Gone:
		delete(p.lastClaim, e.Gone.GetWorker()+"/"+e.Gone.GetId())
	case *routerv1.WatchResponse_Machine:
		key := e.Machine.GetWorker() + "/" + e.Machine.GetId()
		if e.Machine.Contested = false; p.lastClaim[key] == encode(msg) {
			return
		}
		p.lastClaim[key] = encode(msg)
	}
	p.world.noteMessage(atWatches, observed, p.name, "receives", msg)
}

// endpoints returns the endpoints of an app in one region, in the order in which to try them.
func (p *proxy) endpoints(app string, region fleet.Region) (out []core.Endpoint) {
	if a := p.catalog[app]; a != nil {
		for _, e := range a.Endpoints {
			if fleet.Region(e.Region) == region {
				e.Contested = e.Contested && !p.world.kind.marks
				out = append(out, e)
			}
		}
	}
	return out
}

// recordApp records the parts of an app that have changed in the catalog.
func (p *proxy) recordApp(name string) {
	changed := func(part, text string) bool {
		was := p.shown[name+part]
		p.shown[name+part] = text
		return text != was
	}
	if text := textOf(p.endpoints(name, observed)); changed("/observed", text) {
		p.world.note(atCatalogs, observed, p.name, "routes "+name+" to", text)
	}
	if text := fmt.Sprint(textOf(p.endpoints(name, faulted)), p.catalog[name] != nil && p.catalog[name].Covered); changed("/faulted", text) {
		p.world.touch(atCatalogs, p.name, name, text)
	}
}

// routes returns the version of each endpoint that an app has in the observed region.
func (p *proxy) routes(app fleet.App) map[string]string {
	out := map[string]string{}
	for _, e := range p.endpoints(string(app), observed) {
		row := e.Worker + "/" + e.Machine
		out[row+" at "+p.name] = fmt.Sprint(e, p.images[row])
	}
	return out
}

// recordRoutes records the machines that have changed in a catalog behind canaries. Each router
// with canaries and without homes has one such proxy outside the faulted region.
func (p *proxy) recordRoutes(app fleet.App) {
	if p.region == faulted || !p.router.useCanaries || p.router.homes {
		return
	}
	now := p.world.Now()
	recorded := p.world.history(topic{p.router.name, app}).routes
	current := p.routes(app)
	for _, route := range keysOfBoth(recorded, current, cmp.Compare) {
		if current[route] != dataAt(recorded[route], now) {
			recorded[route] = append(recorded[route], record{at: now, data: current[route]})
		}
	}
}

func textOf(endpoints []core.Endpoint) string {
	if len(endpoints) == 0 {
		return ""
	}
	return fmt.Sprint(endpoints)
}

// finish records and measures what the proxy has at the end of the run.
func (p *proxy) finish() {
	w := p.world
	if p.region == faulted {
		if !p.hung && p.router.useCanaries && slices.ContainsFunc(w.proxies, func(o *proxy) bool { return o.hung && o.router == p.router }) {
			if p.router.homes {
				w.count(sparedAtHome, 1)
			} else {
				w.count(spared, 1)
			}
		}
		return
	}
	marked := 0
	for _, name := range slices.Sorted(maps.Keys(p.catalog)) {
		app := p.catalog[name]
		if app == nil {
			continue
		}
		if text := textOf(p.endpoints(name, observed)); p.router.useCanaries && text != "" {
			w.note(atCanaries, observed, p.name, "in the end routes "+name+" to", text)
		}
		if p.router.homes {
			continue // the measures below are evidence for proxies without a home
		}
		if len(p.endpoints(name, faulted)) > 0 && !app.StaleSince.IsZero() && w.Instant().Time().Sub(app.StaleSince) > coverage.MaxAge {
			w.count(catalogStale, 1)
		}
		for _, e := range app.Endpoints {
			if fleet.Region(e.Region) == observed && e.Contested {
				marked++
			}
		}
	}
	w.peak(contested, marked)
}
