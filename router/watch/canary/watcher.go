package canary

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// The time within which a proxy says that it answers.
const (
	DefaultPatience = 250 * time.Millisecond
	MaxPatience     = fleet.MaxPatience
)

const (
	minLate     = time.Second      // no proxy is late sooner, whatever its patience
	pingEvery   = 10 * time.Second // an idle proxy gets an empty batch this often
	recoverTime = time.Second      // between two pings of a proxy whose check keeps failing
)

// Many proxies are pinged in steps, so that changes do not wait behind a thousand pings and answers.
const (
	pingAtOnce = 25 // or more, so that pingSteps suffice
	pingSteps  = 50
	pingPause  = 100 * time.Millisecond
)

// watcher is one connection. It owes one answer at a time.
type watcher struct {
	Hello
	id     Watcher
	topics map[*topic]struct{}
	apps   map[fleet.App]struct{} // that it watches, in whichever regions run them; empty unless canCheck

	canCheck    bool // Checks as its hello says; SetChecks changes only Checks
	saidGoodbye bool

	batch     uint64 // that it has not answered; 0 while it is idle
	askedAt   time.Duration
	has       []try // what that batch has; nothing for a ping
	earlyRows int   // that it got since that batch was asked
	unsent    Batch
	repeats   bool // its last batch had changes that another proxy had got before

	provenAt   time.Duration // when the last batch that it passed was asked
	answeredAt time.Duration // when it last passed a batch
	pace       time.Duration // usual time of its answers; 0 before the first
	failure    string        // of its last answer
	failures   int           // answers in a row

	silentSince time.Duration // only in Core.left: since its last batch if it owed an answer, or else since it left
}

// try is the changes of one topic in one batch.
type try struct {
	topic *topic
	rows  []Change
	early bool // the rows were sent after the end of the batch; see giveEarly
}

// Hello is what is known of a new connection.
type Hello struct {
	Name     string         // in its certificate; empty if it does not answer
	Patience time.Duration  // within which it answers; zero means DefaultPatience
	Checks   bool           // it tests its proxy before it answers; no other watcher is a canary
	AllApps  bool           // it watches every app
	Routes   bool           // it loads routes, and watches the apps that have one or run in its home
	Home     fleet.Region   // empty for none
	Failover []fleet.Region // as in catalog.Config
}

// Batch is what a watcher must send to its client.
type Batch struct {
	Changes [][]Change // those of one topic in each element
	End     uint64     // number of the batch; 0 if it ends later
}

// Join adds a connection.
func (c *Core) Join(h Hello) Watcher {
	c.lastID++
	h.Patience, h.Checks = min(cmp.Or(h.Patience, DefaultPatience), MaxPatience), h.Checks && h.Name != ""
	w := &watcher{Hello: h, id: Watcher(c.lastID), topics: map[*topic]struct{}{}, apps: map[fleet.App]struct{}{}}
	w.canCheck = h.Checks
	c.hasHomes = c.hasHomes || h.Home != ""
	c.watchers[w.id] = w
	c.ask(w)
	c.isDue(max(c.pingedAt+pingEvery, c.now+1))
	return w.id
}

// SetChecks says whether a connection has a proxy to test now. One that loses its proxy gives its
// changes back.
func (c *Core) SetChecks(id Watcher, checks bool) {
	w := c.watchers[id]
	if w == nil || !w.canCheck || w.Checks == checks {
		return
	}
	w.Checks = checks
	c.missed(w, "its proxy has disconnected")
	c.takeBack(w, w.has)
	w.has = nil
	w.unsent.Changes = nil
	c.reviewSoon()
}

// AddApp says that a connection watches an app. It will subscribe in each region that runs the app.
func (c *Core) AddApp(id Watcher, app fleet.App) {
	if w := c.watchers[id]; w != nil && w.canCheck && !w.AllApps {
		w.apps[app] = struct{}{}
	}
}

// RemoveApp undoes AddApp.
func (c *Core) RemoveApp(id Watcher, app fleet.App) {
	if w := c.watchers[id]; w != nil {
		delete(w.apps, app)
	}
}

// wants reports whether w watches the app of a topic, or is about to.
func (w *watcher) wants(t *topic) bool {
	_, ok := w.apps[t.App]
	return ok || w.AllApps || w.Routes && t.isHome(w) || t.takesRoutes(w) && t.addsRoute()
}

// Leave removes a connection.
func (c *Core) Leave(id Watcher) {
	w := c.watchers[id]
	if w == nil {
		return
	}
	delete(c.watchers, id)
	for t := range w.topics { // in any order
		t.remove(w)
	}
	if w.Checks {
		c.missed(w, "its connection closed")
		c.restartTrials(w)
		c.rememberLeft(w)
		w.has = nil
		c.reviewSoon()
	}
}

// ask ends a batch of an idle proxy. The batch may be empty.
func (c *Core) ask(w *watcher) {
	if w.Name != "" && w.batch == 0 && !c.off {
		c.lastID++
		w.batch, w.unsent.End, w.askedAt = c.lastID, c.lastID, c.now
		c.toWake = append(c.toWake, w.id)
	}
}

// pingIfDue pings all proxies regularly, and those whose check fails more often.
func (c *Core) pingIfDue() {
	if c.now >= c.pingedAt+pingEvery && len(c.toPing) == 0 {
		c.pingedAt, c.nextPingAt, c.toPing = c.now, c.now, c.allWatchers()
	}
	var due []*watcher
	if len(c.toPing) > 0 && c.isDue(c.nextPingAt) {
		steps := 1 + int((c.now-c.nextPingAt)/pingPause) // reviews are further apart under a backlog
		n := min(len(c.toPing), steps*max(pingAtOnce, len(c.watchers)/pingSteps))
		due, c.toPing, c.nextPingAt = slices.Clone(c.toPing[:n]), c.toPing[n:], c.now+pingPause
	}
	if len(c.toPing) > 0 {
		c.isDue(c.nextPingAt)
	} else if c.toPing = nil; len(c.watchers) > 0 {
		c.isDue(max(c.pingedAt+pingEvery, c.now+1))
	}
	for _, w := range c.watchers { // in any order
		if w.failures > 0 && c.isDue(w.askedAt+recoverTime) {
			due = append(due, w)
		}
	}
	for _, w := range slices.SortedFunc(slices.Values(due), compareIDs) {
		if c.watchers[w.id] == w {
			c.ask(w)
		}
	}
}

// Take returns what a watcher must send now.
func (c *Core) Take(id Watcher) (b Batch) {
	if w := c.watchers[id]; w != nil {
		b, w.unsent = w.unsent, Batch{}
	}
	return b
}

func (w *watcher) hasAnswered() bool { return w.pace > 0 }

func (w *watcher) isIdle() bool { return w.Checks && w.batch == 0 && w.failures == 0 }

// isLate reports whether w has missed its time. If it still may, Advance reviews everything then.
func (c *Core) isLate(w *watcher) bool {
	return w.batch != 0 && c.isDue(w.askedAt+max(w.Patience, minLate))
}

// isCanary reports whether w has a check that can pass. One failed check may be the fault of a
// change that is taken back by now.
func (w *watcher) isCanary() bool { return w.Checks && w.failures < 2 }

// works reports whether w can try changes now or soon.
func (c *Core) works(w *watcher) bool { return w.isCanary() && !c.isLate(w) }

// compareWatchers puts the quickest first. A proxy that reloads answers a ping at once, so nobody
// counts as quicker than a hundredth of its patience.
func compareWatchers(a, b *watcher) int {
	rank := func(w *watcher) time.Duration { return max(cmp.Or(w.pace, MaxPatience), w.Patience/100) }
	return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.id, b.id))
}

func (c *Core) allWatchers() []*watcher {
	return slices.SortedFunc(maps.Values(c.watchers), compareIDs)
}

func compareIDs(a, b *watcher) int { return cmp.Compare(a.id, b.id) }

// The states of a Proxy.
const (
	Ready  = "ready"
	Late   = "late"   // it has not answered in time
	Failed = "failed" // its last answer was a failure
)

// Proxy describes the connections of one certificate, by the first of them in the order.
type Proxy struct {
	Hello
	State       string
	Connections int
	Pace        time.Duration
	Failure     string
}

// Proxies returns the connected proxies that answer, in the order in which they are chosen.
func (c *Core) Proxies() (out []Proxy) {
	var ready, others []Proxy
	connections := map[string]int{}
	for _, w := range slices.SortedFunc(maps.Values(c.watchers), compareWatchers) {
		p := Proxy{Hello: w.Hello, State: Ready, Pace: w.pace, Failure: w.failure}
		connections[w.Name]++
		if c.isLate(w) {
			p.State = Late
		} else if w.failures > 0 {
			p.State = Failed
		}
		if p.State == Ready && p.Checks {
			ready = append(ready, p)
		} else if p.Name != "" {
			others = append(others, p)
		}
	}
	for _, p := range append(ready, others...) {
		if p.Connections = connections[p.Name]; p.Connections > 0 {
			out, connections[p.Name] = append(out, p), 0
		}
	}
	return out
}
