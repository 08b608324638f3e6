package bordersim

import (
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/internal/lab/sim/kernel"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/directory"
	"github.com/firebreak-dev/firebreak/router/watch"
	"github.com/firebreak-dev/firebreak/router/watch/gate"
	"github.com/firebreak-dev/firebreak/router/watch/hub"
	"github.com/firebreak-dev/firebreak/router/watch/packed"
)

// router gives a hub virtual streams, timers and files. It is also the hub's directory, which never changes.
type router struct {
	*world
	name     string
	gateways map[fleet.Region]*gateway
	holds    []gate.Saved // a file
	guards   guards

	// Of the present run.
	life    *kernel.Life // nil while it is down
	started time.Duration
	hub     *hub.Hub
	conns   []*conn
}

// gateway is a router's watch of a region.
type gateway struct {
	router   *router
	region   *region
	delay    time.Duration
	cutUntil time.Duration
	file     watch.Saved

	feed   *hub.Feed
	stream *nodeWatch          // nil without one
	ids    map[string]uint64   // of the interests
	asked  map[string][]uint64 // the ids of the lists that are on their way
}

func newRouter(w *world, name string) *router {
	r := &router{world: w, name: name, gateways: map[fleet.Region]*gateway{}, guards: newGuards()}
	for _, region := range w.regions {
		r.gateways[fleet.Region(region.name)] = &gateway{router: r, region: region, delay: pick(w, ms, 20*ms, 75*ms)}
	}
	r.start()
	return r
}

func (r *router) Regions() []fleet.Region       { return []fleet.Region{"r0", "r1", "r2"} }
func (r *router) Apps(fleet.Region) []fleet.App { return nil } // no proxy watches all apps
func (r *router) AppCount(fleet.Region) int     { return 0 }
func (r *router) ListAge() time.Duration        { return 0 }

func (r *router) AppStatus(region fleet.Region, app fleet.App) (directory.AppStatus, bool) {
	if app == "" || !r.gateways[region].region.runs(string(app)) {
		return directory.AppStatus{Region: region, Part: coverage.Part{Region: region, State: coverage.Pruned}}, true
	}
	return directory.AppStatus{Region: region, Class: 1}, true
}

func (r *router) now() instant.Instant { return r.since(r.started) }

func (r *router) start() {
	r.tracef("%s starts", r.name)
	r.life = &kernel.Life{}
	r.started = r.Now()
	r.hub = hub.New(hub.Config{Directory: r, Now: r.now, Feed: func(name fleet.Region) *hub.Feed { return r.gateways[name].feed }})
	r.hub.Restore(slices.Clone(r.holds))
	r.restoreGuards()
	for _, name := range r.Regions() {
		g := r.gateways[name]
		g.feed = r.hub.NewFeed(name, g.file, g.sendRequests)
		g.connect()
		r.every(5*sec, r.life, func() { g.feed.Read(func(core *watch.Region) { g.file = core.Save() }) })
	}
	r.every(sec, r.life, func() {
		r.hub.Tick()
		r.holds = r.hub.Save()
		r.saveGuards()
	})
}

func (r *router) crash(d time.Duration) {
	if r.life == nil {
		return
	}
	r.tracef("FAULT %s crashes for %v", r.name, d)
	r.noteVacancies()
	r.life.End()
	r.life = nil
	for _, name := range r.Regions() {
		r.gateways[name].stream.close()
		r.gateways[name].stream = nil
	}
	for _, c := range r.conns {
		c.atRouter.End()
		c.toProxy(c.lose)
	}
	r.conns = nil
	r.After(d, nil, r.start)
}

func (g *gateway) connect() {
	n := g.region.pickNode()
	if n == nil || g.router.Now() < g.cutUntil {
		g.ended()
		return
	}
	g.router.tracef("%s watches %s", g.router.name, n.name)
	g.ids = map[string]uint64{}
	g.asked = map[string][]uint64{}
	g.stream = n.watch(g, g.delay)
	g.feed.Update(func(core *watch.Region) { core.Connected() })
}

// cut breaks the stream, and lets no other begin for some time.
func (g *gateway) cut(d time.Duration) {
	g.router.tracef("FAULT %s is cut from %s for %v", g.router.name, g.region.name, d)
	g.cutUntil = max(g.cutUntil, g.router.Now()+d)
	if g.stream != nil {
		g.stream.close()
		g.stream = nil
		g.router.After(pick(g.router.world, 0, d/2), g.router.life, g.ended)
	}
}

func (g *gateway) isBehind() bool { return g.stream != nil && g.stream.has < len(g.region.log) }

func (g *gateway) ended() {
	g.stream.close()
	g.stream = nil
	g.feed.Update(func(core *watch.Region) { core.Lost("the gateway is gone", g.router.now()) })
	g.router.After(300*ms, g.router.life, g.connect)
}

func (g *gateway) sendRequests() {
	s := g.stream
	if s == nil {
		return
	}
	g.feed.Read(func(core *watch.Region) {
		for _, req := range core.TakeRequests() {
			if add := req.GetAdd(); add != nil { // a hub ignores the interests that it has removed
				g.asked[add.GetApp()] = append(g.asked[add.GetApp()], add.GetId())
				s.send(func() { s.add(add.GetApp()) })
			}
		}
	})
}

func (g *gateway) handle(msg *regionv1.WatchResponse) {
	g.feed.Update(func(core *watch.Region) {
		if err := core.Handle(msg, packed.None, g.router.now()); err != nil {
			g.router.Fail(err)
		}
	})
}

func (g *gateway) status(ready bool, has int) {
	st := &regionv1.WatchStatus{Coverage: &clusterv1.Coverage{State: clusterv1.CoverageState_COVERAGE_STATE_STALE}}
	if ready {
		st.Coverage.State = clusterv1.CoverageState_COVERAGE_STATE_LIVE
	}
	positions := g.region.positions(has)
	for _, worker := range workers {
		point := positions[worker].Proto()
		point.Node = string(worker)
		st.WorkerPositions = append(st.WorkerPositions, point)
	}
	g.handle(&regionv1.WatchResponse{Event: &regionv1.WatchResponse_Status{Status: st}})
	if !ready && g.router.oneIn(3) {
		g.ended() // it looks for a ready one
	}
}

func (g *gateway) rows(app string, isList bool, writes []write, has int) {
	if isList {
		g.ids[app] = g.asked[app][0]
		g.asked[app] = g.asked[app][1:]
		g.handle(&regionv1.WatchResponse{Interest: g.ids[app], Event: &regionv1.WatchResponse_Snapshot{Snapshot: &regionv1.WatchSnapshot{}}})
	}
	for _, w := range writes {
		row := w.nodeRow(g.region.positions(has))
		msg := &regionv1.WatchResponse{Interest: g.ids[app], WorkerPosition: row.Position.Proto(), Event: &regionv1.WatchResponse_Machine{Machine: row.Machine}}
		if w.ended {
			msg.Event = &regionv1.WatchResponse_Gone{Gone: row.Gone}
		}
		if !w.ended || !isList {
			g.handle(msg)
		}
	}
	if isList {
		g.handle(&regionv1.WatchResponse{Interest: g.ids[app], Event: &regionv1.WatchResponse_Synced{Synced: &regionv1.WatchSynced{}}})
	}
}
