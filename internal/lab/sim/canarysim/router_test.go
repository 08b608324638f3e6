package canarysim

import (
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/lab/sim/kernel"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/directory"
	"github.com/firebreak-dev/firebreak/router/watch"
	"github.com/firebreak-dev/firebreak/router/watch/canary"
	"github.com/firebreak-dev/firebreak/router/watch/hub"
	"github.com/firebreak-dev/firebreak/router/watch/position"
)

// router gives a hub virtual streams and timers.
type router struct {
	world *world
	now   *routerLife // nil while it is down
	file  map[fleet.Region][]watch.LastKnown
	known []canary.Known // saved together with the file
	holds []canary.Saved
}

// routerLife is one start of a router.
type routerLife struct {
	world       *world
	life, timer *kernel.Life
	started     time.Duration
	off         bool
	hub         *hub.Hub
	feeds       map[fleet.Region]*hub.Feed
	streams     map[fleet.Region]*stream
	conns       []*conn
	tried       map[triedBy]bool // in earlier batches

	joinedAtHome map[canary.Topic]time.Duration // when a canary at home last did
}

// triedBy is an app of which a proxy has had rows on trial.
type triedBy struct {
	topic canary.Topic
	proxy string
}

// conn is the watch of one proxy.
type conn struct {
	proxy    *proxy
	router   *routerLife
	client   *hub.Client  // nil until the router has accepted it
	life     *kernel.Life // of the messages on their way to the proxy
	open     *kernel.Life // of the router's side
	apps     []string     // as the router knows them
	began    time.Duration
	part     canary.Part
	up, down lane // to the router, and back

	woken   bool
	blocked bool           // its client reads nothing, so the watch cannot send
	failed  bool           // its last answer was a failure, or it has reported that its check hangs
	askedAt time.Duration  // 0 if it owes no answer
	tries   []canary.Topic // of the batch that it owes
	triedAt time.Duration  // when the first of them was sent
	values  []*value       // of that batch; nil for the end of a machine

	previousTries []canary.Topic    // what tries was at the last answer
	oldEnds       []fleet.MachineID // see noteOldEnd
}

func (r *router) start() {
	if r.now != nil {
		return
	}
	w := r.world
	l := &routerLife{
		world: w, life: &kernel.Life{}, timer: &kernel.Life{}, started: w.Now(),
		feeds: map[fleet.Region]*hub.Feed{}, streams: map[fleet.Region]*stream{}, tried: map[triedBy]bool{},
		joinedAtHome: map[canary.Topic]time.Duration{},
	}
	r.now = l
	l.hub = hub.New(hub.Config{
		Directory: l, Now: w.instant, NoCanary: w.mutant == noCanary, Report: l.checkEvent, Reschedule: func() { l.advanceAfter(0) },
		Feed: func(region fleet.Region) *hub.Feed { return l.feeds[region] },
	})
	for _, region := range w.regions {
		l.feeds[region.name] = l.hub.NewFeed(region.name, r.file[region.name], func() { l.sendRequests(region) })
		region.open(l)
	}
	l.hub.Canaries(func(c *canary.Core) {
		c.Expect(r.known)
		c.Restore(r.holds, w.instant().MonoTime().Add(-w.instant().Mono))
	})
	w.After(time.Second, l.life, r.saveHolds)
	l.advanceAfter(0)
	w.After(10*time.Second, l.life, r.save)
}

func (l *routerLife) advanceAfter(d time.Duration) {
	w := l.world
	l.timer.End()
	l.timer = &kernel.Life{}
	w.After(d, l.timer, func() {
		l.checkProtection()
		wait := l.hub.Advance(l.off || w.mutant == trustsFirstList && w.Now() < l.started+2*time.Second)
		if w.mutant == noWait {
			for _, h := range l.holds() {
				l.hub.Canaries(func(c *canary.Core) { c.Release(h.Region, h.Worker, h.ID) })
			}
		}
		l.advanceAfter(wait)
	})
}

func (l *routerLife) sendRequests(region *region) {
	if s := l.streams[region.name]; s != nil {
		l.feeds[region.name].Read(func(core *watch.Region) {
			for _, req := range core.TakeRequests() {
				l.world.After(region.delay, s.life, func() { s.request(req) })
			}
		})
	}
}

func (l *routerLife) holds() (out []canary.Hold) {
	l.hub.Canaries(func(c *canary.Core) { out = c.Holds() })
	return out
}

// The methods of hub.Directory.
func (l *routerLife) Apps(fleet.Region) []fleet.App { return l.world.apps }
func (l *routerLife) AppCount(fleet.Region) int     { return len(l.world.apps) }
func (l *routerLife) ListAge() time.Duration        { return 0 }

func (l *routerLife) Regions() (out []fleet.Region) {
	for _, region := range l.world.regions {
		out = append(out, region.name)
	}
	return out
}

func (l *routerLife) AppStatus(region fleet.Region, app fleet.App) (directory.AppStatus, bool) {
	if only, ok := l.world.onlyIn[app]; app == "" || ok && only != region {
		st := l.world.settings[region]
		st.Region = region
		st.Part = coverage.Part{Region: region, State: coverage.Pruned}
		return st, true
	}
	return directory.AppStatus{Region: region, Class: 1}, true
}

func (r *router) save() {
	l := r.now
	r.file = map[fleet.Region][]watch.LastKnown{}
	for name, feed := range l.feeds {
		feed.Read(func(core *watch.Region) { r.file[name] = core.LastKnown() })
	}
	elsewhere := map[string]bool{}
	for _, p := range r.world.proxies {
		elsewhere[p.name] = p.conn != nil && p.conn.router != l
	}
	l.hub.Canaries(func(c *canary.Core) {
		r.known = c.Known()
		c.SeenElsewhere(elsewhere)
	})
	r.world.After(10*time.Second, l.life, r.save)
}

func (r *router) saveHolds() {
	w := r.world
	r.now.hub.Canaries(func(c *canary.Core) { r.holds = c.Save(w.instant().MonoTime().Add(-w.instant().Mono)) })
	w.After(time.Second, r.now.life, r.saveHolds)
}

// crash ends the router, and starts it again after some time.
func (r *router) crash(after time.Duration) {
	l := r.now
	if l == nil {
		return
	}
	r.now = nil
	l.life.End()
	l.timer.End()
	for _, region := range r.world.regions {
		if s := l.streams[region.name]; s != nil {
			s.close()
		}
	}
	for _, c := range l.conns {
		c.open.End()
		c.proxy.lost(c)
	}
	r.world.After(after, nil, r.start)
}

// accept begins the watch of a connection.
func (l *routerLife) accept(c *conn, positions []byte) {
	p, w := c.proxy, l.world
	from, _ := position.DecodeAll(positions)
	w.reached["a watch resumes"] += len(from)
	w.tracef("router %v: %s (%q, %s, %v) joins for %v", l.started, p.name, p.home, p.kind, p.checkTime, p.apps)
	if l.conns = append(l.conns, c); p.allApps {
		c.apps = slices.Clone(p.apps)
	}
	if p.home != "" {
		l.checkProtection() // it may be the first proxy at home, and no canary
	}
	if p.home != "" && p.isHonest() {
		for _, app := range p.apps {
			l.joinedAtHome[canary.Topic{Region: fleet.Region(p.home), App: fleet.App(app)}] = w.Now()
		}
	}
	hello := &routerv1.WatchHello{
		Answers: p.certificate() != "", Newest: p.kind == inspects, Checks: p.kind != unchecked || w.mutant == uncheckedCounts,
		AnswerWithinMs: uint32(p.patience / ms), AllApps: p.allApps, Failover: p.core.Place.Proto().GetFailover(),
	}
	hello.Home = p.core.Place.Home
	hello.WithoutHome = c.part == canary.Abroad
	c.client = l.hub.Join(hub.Connection{OnlyHome: c.part == canary.AtHome, Name: p.certificate(), Positions: from, Wake: c.wake, Hello: hello})
	c.tick()
}

func (c *conn) request(req *routerv1.WatchRequest) {
	if req.GetProgress().GetHung() {
		c.failed = true
	}
	c.router.checkProtection()
	c.router.world.Fail(c.client.Handle(req))
	c.wake()
}

func (c *conn) addApp(app string) {
	c.apps = append(c.apps, app)
	c.request(&routerv1.WatchRequest{Part: &routerv1.WatchRequest_AddApp{AddApp: app}})
}

func (c *conn) removeApp(app string) {
	c.apps = slices.DeleteFunc(c.apps, func(a string) bool { return a == app })
	c.request(&routerv1.WatchRequest{Part: &routerv1.WatchRequest_RemoveApp{RemoveApp: app}})
}

// watches reports whether the connection gets the changes of a row.
func (c *conn) watches(row canary.Row) bool {
	atHome := c.proxy.home == string(row.Region)
	return slices.Contains(c.apps, string(row.App)) && (c.part == canary.Whole || atHome == (c.part == canary.AtHome))
}

func (c *conn) answer(batch uint64, failure string, skipped ...string) {
	w := c.router.world
	w.tracef("router %v: %s answers %d %q", c.router.started, c.proxy.name, batch, failure)
	if failure != "" {
		w.reached["a failed check"]++
		for _, t := range c.previousTries { // a busy canary gets rows early, and answers for them with its next batch
			w.failedAt[t] = w.Now()
		}
	} else if len(c.tries) > 0 && w.Now() > c.askedAt+250*ms {
		w.reached["a late answer"]++
	}
	if failure == "" {
		c.excuseReplaced(skipped)
	}
	for _, t := range c.tries {
		if failure != "" || slices.Contains(skipped, string(t.App)) {
			w.failedAt[t] = w.Now()
		} else if w.passedAt[t] <= c.askedAt { // otherwise another answer has ended its trial
			w.passedAt[t] = w.Now()
		}
	}
	before := slices.DeleteFunc(c.router.holds(), func(h canary.Hold) bool {
		isNewest := func(v *value) bool { return v != nil && v.row.Topic == h.Topic && w.newest[v.row] == v }
		return slices.Contains(c.tries, h.Topic) && !slices.ContainsFunc(c.values, isNewest) // an outdated answer must end no trial
	})
	c.previousTries = c.tries
	c.askedAt, c.tries, c.values, c.failed = 0, nil, nil, failure != ""
	c.request(&routerv1.WatchRequest{Part: &routerv1.WatchRequest_Answer{Answer: &routerv1.BatchAnswer{Batch: batch, Failure: failure, Unchecked: c.proxy.detached, SkippedApps: skipped}}})
	c.router.noteOutrun(skipped)
	after := c.router.holds()
	for _, h := range before { // an answer for the newest rows ends a trial, however late it is
		if failure == "" && !slices.ContainsFunc(after, func(o canary.Hold) bool { return o.Topic == h.Topic }) {
			w.passedAt[h.Topic] = w.Now()
		}
	}
}

func (c *conn) end() {
	l := c.router
	l.world.tracef("router %v: %s leaves", l.started, c.proxy.name)
	c.open.End()
	l.checkProtection() // it may have become late in this instant
	l.conns = slices.DeleteFunc(l.conns, func(o *conn) bool { return o == c })
	l.checkProtection()
	c.client.Close()
}

func (c *conn) tick() {
	c.router.world.Fail(c.client.Tick())
	c.wake()
	every := 4 * hub.TickEvery // the directory never changes
	if c.part == canary.AtHome {
		every = hub.TickEvery // for the verdicts
	}
	c.router.world.After(every, c.open, c.tick)
}

// wake lets the watch run a moment later, as its goroutine would.
func (c *conn) wake() {
	if !c.woken {
		c.woken = true
		w := c.router.world
		w.After(time.Duration(w.Stream("wake").IntN(200))*time.Microsecond, c.open, c.step)
	}
}

func (c *conn) step() {
	w := c.router.world
	if c.woken = false; c.blocked {
		return
	}
	msgs, more := c.client.Step()
	for _, m := range msgs {
		if m.GetOnTrial() {
			if len(c.tries) == 0 {
				c.triedAt = w.Now()
			}
			c.tries = append(c.tries, canary.Topic{Region: fleet.Region(m.GetRegion()), App: fleet.App(m.GetApp())})
			c.values = append(c.values, w.valueOf(m.GetMachine()))
			w.tracef("router %v: %s tries %v of %s", c.router.started, c.proxy.name, w.valueOf(m.GetMachine()), m.GetApp())
		}
		if m.GetBatchEnd() != nil {
			c.askedAt = w.Now()
		}
		c.noteOldEnd(m)
		c.checkSent(m)
	}
	for _, t := range c.tries {
		c.router.tried[triedBy{t, c.proxy.name}] = true
	}
	if len(msgs) > 0 {
		delay := c.proxy.delay
		if c.part != canary.AtHome {
			delay += w.outside.backlog
		}
		c.down.send(w, delay, c.life, func() { c.proxy.receive(c, msgs) })
	}
	if more {
		c.wake()
	}
}

// toRouter has something happen at the router, after the connection's delay.
func (c *conn) toRouter(do func()) {
	c.up.send(c.router.world, c.proxy.delay, c.open, func() {
		if slices.ContainsFunc(c.router.world.routers, func(r *router) bool { return r.now == c.router }) {
			do()
		}
	})
}
