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

// watcher is one connection. It owes one answer at a time.
type watcher struct {
	Hello
	id     Watcher
	topics map[*topic]time.Duration // when it subscribed to each
	apps   map[fleet.App]struct{}   // that it watches, in whichever regions run them; empty unless canCheck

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

	owesSince time.Duration // when the first batch after the last passed one was asked; never if there is none

	// Its progress reports about the running check.
	checkingUntil time.Duration
	hung          bool
	suspects      map[fleet.App]struct{} // see Hung

	verdicts *Verdicts // that it was last given

	silentSince time.Duration // only in Core.left: since its last batch if it owed an answer, or else since it left
}

// try is the changes of one topic in one batch.
type try struct {
	topic *topic
	rows  []Change
	early bool // the rows were sent after the end of the batch; see giveEarly
	retry bool // see retryState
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
	Part     Part
}

// Part says which regions a connection watches. A proxy with a home has two connections.
type Part uint8

// The parts.
const (
	Whole  Part = iota // all regions
	AtHome             // only its home; it gets Verdicts, and calls Progress and Hung
	Abroad             // all other regions
)

// Batch is what a watcher must send to its client.
type Batch struct {
	Changes [][]Change // those of one topic in each element
	End     uint64     // number of the batch; 0 if it ends later

	Verdicts *Verdicts     // nil if there are no new ones
	Waited   time.Duration // for how long canaries have been busy with Verdicts.Waiting since the last batch
}

// Join adds a connection.
func (c *Core) Join(h Hello) Watcher {
	c.lastID++
	h.Patience, h.Checks = min(cmp.Or(h.Patience, DefaultPatience), MaxPatience), h.Checks && h.Name != ""
	w := &watcher{Hello: h, id: Watcher(c.lastID), owesSince: never, topics: map[*topic]time.Duration{}, apps: map[fleet.App]struct{}{}}
	w.canCheck = h.Checks
	c.hasHomes = c.hasHomes || h.Home != ""
	c.watchers[w.id] = w
	c.ask(w)
	c.reviewBy(max(c.pingedAt+pingEvery, c.now+1))
	if h.Part == AtHome {
		c.homeWatchers++
		c.issueVerdicts()
	}
	return w.id
}

// SetChecks says whether a connection has a proxy to test now. One that loses its proxy gives its
// changes back.
func (c *Core) SetChecks(id Watcher, checks bool) {
	w := c.watchers[id]
	if w == nil || !w.canCheck || w.Checks == checks {
		return
	}
	w.noteHurt(w.has)
	w.noteLossInSoaks()
	c.offerRetry(w)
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
	if w.Part == AtHome && !t.isHome(w) || w.Part == Abroad && t.isHome(w) {
		return false
	}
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
	if w.Part == AtHome {
		c.homeWatchers--
	}
	if !w.saidGoodbye {
		w.noteLossInSoaks()
	}
	// A connection that closes after a silence may have timed out.
	if !w.saidGoodbye && (w.Part == Whole || !c.reached(max(w.askedAt, w.checkingUntil)+minLate)) {
		w.noteHurt(w.has)
	}
	for t := range w.topics { // in any order
		t.remove(w)
	}
	if w.Checks {
		c.missed(w, "its connection closed")
		c.restartTrials(w)
		c.offerRetry(w)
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
		w.owesSince = min(w.owesSince, c.now)
		c.toWake = append(c.toWake, w.id)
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

// lateAt returns when the answer that w owes is late. A check that began after another one has ended
// gets its own time, for as long as it reports progress.
func (w *watcher) lateAt() time.Duration {
	patience := max(w.Patience, minLate)
	return min(max(w.askedAt+patience, w.checkingUntil+secondAfter), w.askedAt+2*patience)
}

// isLate reports whether w has missed its time.
func (c *Core) isLate(w *watcher) bool { return w.batch != 0 && (w.hung || c.reached(w.lateAt())) }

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
