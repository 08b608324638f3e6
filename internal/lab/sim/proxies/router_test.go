package proxies

import (
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/lab/sim/kernel"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/canary"
	"github.com/firebreak-dev/firebreak/router/directory"
	"github.com/firebreak-dev/firebreak/router/position"
	"github.com/firebreak-dev/firebreak/router/watch"
)

// router does what package router does around the cores. Its directory has every app in every region.
type router struct {
	world *world
	now   *routerLife // nil while it is down
	file  map[fleet.Region][]watch.LastKnown
}

// routerLife is one start of a router.
type routerLife struct {
	world   *world
	life    *kernel.Life
	started time.Duration
	core    *canary.Core
	timerAt time.Duration
	regions map[fleet.Region]*watch.Region
	streams map[fleet.Region]*stream
	conns   map[canary.Watcher]*conn
	open    map[inHand]int // times that a proxy got a row and did not answer in time
}

type inHand struct {
	proxy string
	row   canary.Row
}

// conn is the watch of one proxy.
type conn struct {
	proxy   *proxy
	router  *routerLife
	id      canary.Watcher
	life    *kernel.Life // of the messages on their way
	session *watch.Session
	resume  []position.Position
	topics  map[canary.Topic]bool // not while it catches up

	woken, batchDue bool
	blocked         bool // its client reads nothing, so the watch cannot send
	failed          bool // its last answer was a failure
	sent, asked     []canary.Row
	askedAt         time.Duration
	troubledAt      time.Duration // when it began, or last did not answer well and in time
}

func (r *router) start() {
	if r.now != nil {
		return
	}
	w := r.world
	l := &routerLife{
		world: w, life: &kernel.Life{}, started: w.Now(), core: canary.New(), regions: map[fleet.Region]*watch.Region{},
		streams: map[fleet.Region]*stream{}, conns: map[canary.Watcher]*conn{}, open: map[inHand]int{},
	}
	r.now = l
	for _, region := range w.regions {
		core := watch.NewRegion(region.name)
		if l.regions[region.name] = core; w.mutant != noCanary {
			core.UseCanaries()
		}
		core.LoadLastKnown(r.file[region.name])
	}
	for _, region := range w.regions {
		region.open(l)
	}
	w.After(10*time.Second, l.life, r.save)
}

func (r *router) save() {
	l := r.now
	r.file = map[fleet.Region][]watch.LastKnown{}
	for name, core := range l.regions {
		r.file[name] = core.LastKnown()
	}
	r.world.After(10*time.Second, l.life, r.save)
}

// crash ends the router, and starts it again after some time.
func (r *router) crash(after time.Duration) {
	l := r.now
	if l == nil {
		return
	}
	r.now = nil
	l.life.End()
	for _, region := range r.world.regions {
		if s := l.streams[region.name]; s != nil {
			s.close()
		}
	}
	for _, c := range l.allConns() {
		c.proxy.lost(c)
	}
	r.world.After(after, nil, r.start)
}

func (l *routerLife) allConns() (out []*conn) {
	for _, id := range slices.Sorted(maps.Keys(l.conns)) {
		out = append(out, l.conns[id])
	}
	return out
}

// do calls fn with the canaries, and carries out what follows.
func (l *routerLife) do(fn func(*canary.Core)) {
	l.core.Advance(l.world.Now())
	fn(l.core)
	l.flush()
}

// flush passes notes and orders between the cores, and wakes the watches that have work.
func (l *routerLife) flush() {
	w := l.world
	l.core.Advance(w.Now())
	if w.mutant == trustsFirstList {
		l.core.SetOff(w.Now() < l.started+2*time.Second)
	}
	orders := map[fleet.Region][]canary.Order{}
	collect := func() {
		for _, name := range l.core.TakeOrdered() {
			orders[name] = append(orders[name], l.checkOrders(l.core.Orders(name))...)
		}
	}
	collect()
	for _, region := range w.regions {
		for _, n := range l.regions[region.name].TakeNotes() {
			if l.core.Note(n); n.Kind == canary.Watched || n.Kind == canary.Unwatched {
				l.conns[n.Watcher].topics[n.Topic] = n.Kind == canary.Watched
			}
			collect()
		}
	}
	for _, e := range l.core.TakeEvents() {
		l.checkEvent(e)
	}
	for _, region := range w.regions {
		l.regions[region.name].Obey(orders[region.name])
	}
	for _, region := range w.regions {
		core := l.regions[region.name]
		for _, id := range core.TakeToWake() {
			l.conns[id].wake()
		}
		if s := l.streams[region.name]; s != nil {
			for _, req := range core.TakeRequests() {
				w.After(region.delay, s.life, func() { s.request(req) })
			}
		}
	}
	for _, id := range l.core.TakeToWake() {
		if c := l.conns[id]; c != nil {
			c.batchDue = true
			c.wake()
		}
	}
	if next := l.core.Next(); next < l.timerAt || l.timerAt <= w.Now() {
		l.timerAt = next
		w.At(next, l.life, func() {
			if l.timerAt == next {
				l.flush()
			}
		})
	}
}

// accept begins the watch of a connection.
func (l *routerLife) accept(c *conn, positions []byte) {
	name := c.proxy.certificate()
	c.resume, _ = position.DecodeAll(positions)
	l.world.tracef("router %v: %s (%s, %v) joins for %v", l.started, c.proxy.name, c.proxy.kind, c.proxy.checkTime, c.proxy.apps)
	l.do(func(core *canary.Core) {
		c.id = core.Join(canary.Hello{Name: name, Patience: c.proxy.patience, Checks: c.proxy.kind != saysYes || c.proxy.checkTime > 0})
		l.conns[c.id] = c
	})
	for _, core := range l.regions {
		core.SetRole(c.id, watch.RoleOf(&routerv1.WatchHello{Answers: name != "", Newest: c.proxy.kind == inspects}))
	}
}

func (c *conn) addApp(app fleet.App) {
	w := c.router.world
	c.session.AddApp(app, w.instant())
	c.troubledAt = w.Now()
	for _, region := range w.regions {
		if c.session.UpdateStatus(app, directory.AppStatus{Region: region.name, Class: 1}, nil) != watch.Subscribe {
			continue
		}
		core := c.router.regions[region.name]
		if i := slices.IndexFunc(c.resume, func(p position.Position) bool { return p.App == app && p.Region == region.name }); i >= 0 {
			core.Resume(c.id, c.resume[i], w.instant())
			c.resume = slices.Delete(c.resume, i, i+1)
			w.reached["a watch resumes"]++
		} else {
			core.Add(c.id, app, w.instant())
		}
	}
	c.router.flush()
}

func (c *conn) removeApp(app fleet.App) {
	for _, region := range c.session.RemoveApp(app) {
		c.router.regions[region].Remove(c.id, app)
	}
	c.router.flush()
}

func (c *conn) answer(batch uint64, failure string) {
	l := c.router
	if failure == "" && l.world.Now() < c.askedAt+c.proxy.within() {
		for _, row := range c.asked {
			l.open[inHand{c.proxy.certificate(), row}]--
		}
	} else {
		c.troubledAt, c.sent = l.world.Now(), nil
		l.world.reached[map[bool]string{true: "a late answer", false: "a failed check"}[failure == ""]]++
	}
	c.asked, c.askedAt, c.failed = nil, 0, failure != ""
	l.do(func(core *canary.Core) { core.Answer(c.id, batch, failure) })
}

func (c *conn) end(goodbye bool) {
	l := c.router
	if l.conns[c.id] != c {
		return
	}
	l.world.tracef("router %v: %s leaves, goodbye %t", l.started, c.proxy.name, goodbye)
	clear(c.topics)
	l.do(func(core *canary.Core) { core.Leave(c.id, goodbye || l.world.mutant == crashIsGoodbye) })
	for _, core := range l.regions {
		core.Leave(c.id)
	}
	l.flush()
	delete(l.conns, c.id)
}

// wake lets the watch run a moment later, as its goroutine would.
func (c *conn) wake() {
	if !c.woken {
		c.woken = true
		w := c.router.world
		w.After(time.Duration(w.Stream("wake").IntN(200))*time.Microsecond, c.router.life, c.run)
	}
}

func (c *conn) run() {
	l, w := c.router, c.router.world
	if c.woken = false; l.conns[c.id] != c || c.blocked {
		return
	}
	var b canary.Batch
	if c.batchDue {
		c.batchDue = false
		l.do(func(core *canary.Core) { b = core.Take(c.id) })
	}
	for region, changes := range b.ByRegion() {
		c.session.HandleTrial(region, l.regions[region].Try(c.id, changes))
	}
	for _, ch := range b.Changes {
		w.tracef("router %v: %s tries %v: %v", l.started, c.proxy.name, ch.Row, w.valueOf(ch.Machine))
		c.sent = append(c.sent, ch.Row)
		l.open[inHand{c.proxy.certificate(), ch.Row}]++
	}
	var names []fleet.Region
	for _, region := range w.regions {
		names = append(names, region.name)
		events, more := l.regions[region.name].Drain(c.id, 3, w.instant())
		if c.session.Handle(region.name, events); more {
			c.wake()
		}
	}
	c.session.Announce(names, 0, nil, w.instant())
	if b.End != 0 {
		c.session.EndBatch(b.End)
		c.asked, c.sent, c.askedAt = c.sent, nil, w.Now()
	}
	if msgs := c.session.TakeResponses(); len(msgs) > 0 {
		c.toProxy(msgs)
	}
	l.flush()
}

func (c *conn) toProxy(msgs []*routerv1.WatchResponse) {
	c.router.world.After(c.proxy.delay, c.life, func() { c.proxy.receive(msgs) })
}

// toRouter has something happen at the router, after the connection's delay.
func (c *conn) toRouter(do func()) {
	c.router.world.After(c.proxy.delay, c.router.life, func() {
		if c.id == 0 || c.router.conns[c.id] == c {
			do()
		}
	})
}
