package canary

import (
	"cmp"
	"container/list"
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

const (
	probeEvery  = 10 * time.Second // an idle proxy gets an empty batch this often
	recoverTime = time.Second      // from a failure until the empty batch that can end it
	fallenPace  = 2 * MaxPatience  // of a proxy that fell with rows in hand: it is last in the order
	remember    = time.Hour        // a bar, the pace of an absent proxy, a suspect row that nobody watches
)

// proxy is what all connections of one certificate share.
type proxy struct {
	name        string
	watchers    []*watcher
	leftAt      time.Duration // when the last connection ended
	pace        time.Duration // usual time of its answers; 0 before the first
	fasterAt    time.Duration // when pace may fall again
	barredUntil time.Duration // 0 if it is not barred
}

// watcher is one connection.
type watcher struct {
	// Set by Join, then constant.
	id       Watcher
	proxy    *proxy // nil if it does not answer
	patience time.Duration
	checks   bool
	joined   time.Duration

	topics map[*topic]struct{}

	queues   []*regionQueue // ordinary rows that wait for it
	suspects list.List      // of *row: those that it gets alone
	hand
	unasked []given // rows that were in sent when it became late; its next batch has them, or a failure takes them back

	woken     bool          // it is told to call Take
	deadline  time.Duration // for that call, or for its answer; 0 for none
	late      bool          // it has missed a deadline, and has not answered since
	hopeUntil time.Duration // after it has become late or failed: until when rows wait for it if nobody else can take them
	failure   string        // of its last answer
	probe     bool          // it gets a batch even if that is empty
	probeAt   time.Duration
}

// regionQueue holds the rows of one region, so that a storm there delays no other region's.
type regionQueue struct {
	region fleet.Region
	rows   list.List // of *row
}

// Hello is what is known of a new connection.
type Hello struct {
	Name     string        // in its certificate; empty if it does not answer
	Patience time.Duration // within which it answers; zero means DefaultPatience
	Checks   bool          // it tests its proxy before it answers
}

// Join adds a connection.
func (c *Core) Join(h Hello) Watcher {
	c.lastWatcher++
	w := &watcher{
		id: c.lastWatcher, patience: min(cmp.Or(h.Patience, DefaultPatience), MaxPatience), checks: h.Checks,
		joined: c.now, topics: map[*topic]struct{}{},
	}
	c.watchers[w.id] = w
	if h.Name != "" {
		w.proxy = c.proxy(h.Name)
		w.proxy.watchers = append(w.proxy.watchers, w)
		c.sendProbe(w)
	}
	return w.id
}

// proxy returns the proxy of a name, and adds it if there is none.
func (c *Core) proxy(name string) *proxy {
	if c.proxies[name] == nil {
		c.proxies[name] = &proxy{name: name}
	}
	return c.proxies[name]
}

// Leave removes a connection. Without a goodbye it counts as fallen.
func (c *Core) Leave(id Watcher, goodbye bool) {
	w := c.watchers[id]
	if w == nil {
		return
	}
	delete(c.watchers, id)
	for t := range w.topics { // in any order
		t.remove(w)
	}
	if w.proxy == nil {
		return
	}
	w.proxy.watchers = slices.DeleteFunc(w.proxy.watchers, func(o *watcher) bool { return o == w })
	w.proxy.leftAt = c.now
	if goodbye {
		c.forgive(w)
	}
	c.fall(w, "its connection ended")
	c.retryTopicsOf(w)
}

// ready reports whether w can take a batch.
func (w *watcher) ready() bool { return w.proxy != nil && !w.late && w.failure == "" }

// rank is w's place in the order: the quickest is first. Nobody counts as quicker than a
// hundredth of its patience, because a proxy that reloads answers an empty batch at once. A
// proxy without a check counts as no quicker than a sixth of it: its answers say little.
func (w *watcher) rank() time.Duration {
	least := w.patience / 6
	if w.checks {
		least = w.patience / 100
	}
	return max(cmp.Or(w.proxy.pace, w.patience), least)
}

func compareWatchers(a, b *watcher) int {
	return cmp.Or(cmp.Compare(a.rank(), b.rank()), cmp.Compare(a.id, b.id))
}

// measure records the time of an answer. The pace rises at once and falls slowly, so a proxy
// cannot make up for a slow answer by many quick ones.
func (c *Core) measure(p *proxy, took time.Duration) {
	switch {
	case p.pace == 0:
		p.pace = max(took, 1)
	case took > p.pace:
		p.pace = (3*p.pace + took) / 4
	case c.now >= p.fasterAt:
		p.pace = (p.pace + took + 1) / 2
	default:
		return
	}
	p.fasterAt = c.now + probeEvery
}

// wake tells w to call Take. If it owes no answer, its time begins: a client that reads
// nothing must not keep rows waiting.
func (c *Core) wake(w *watcher) {
	if w.deadline == 0 && !w.late {
		w.deadline = c.after(w.patience)
	}
	if !w.woken {
		w.woken = true
		c.toWake = append(c.toWake, w.id)
	}
}

// sendProbe makes sure that w gets a further batch.
func (c *Core) sendProbe(w *watcher) {
	if !c.off {
		w.probe, w.probeAt = true, c.after(probeEvery)
		c.wake(w)
	}
}

// tickWatcher does what is due for one watcher.
func (c *Core) tickWatcher(w *watcher) {
	if w.proxy == nil {
		return
	}
	if w.deadline != 0 && c.isDue(w.deadline) {
		w.deadline, w.late, w.hopeUntil = 0, true, c.after(MaxPatience)
		w.probe = w.probe || w.batch == 0 // only an answer ends the lateness
		c.fall(w, "it did not answer within "+w.patience.String())
	}
	if w.hopeUntil != 0 && c.isDue(w.hopeUntil) {
		w.hopeUntil = 0
		c.retryTopicsOf(w)
	}
	if w.batch == 0 && c.isDue(w.probeAt) {
		c.sendProbe(w)
	}
}

// forgetProxies ends bars, and forgets proxies that are gone.
func (c *Core) forgetProxies() {
	freed := false
	for name, p := range c.proxies { // in any order
		if p.barredUntil != 0 && c.isDue(p.barredUntil) {
			p.barredUntil, freed = 0, true
		}
		if len(p.watchers) == 0 && p.barredUntil == 0 && c.isDue(p.leftAt+remember) {
			delete(c.proxies, name)
		}
	}
	if freed {
		for _, w := range c.allWatchers() {
			c.retryTopicsOf(w)
		}
	}
}

func (c *Core) allWatchers() []*watcher {
	return slices.SortedFunc(maps.Values(c.watchers), func(a, b *watcher) int { return cmp.Compare(a.id, b.id) })
}

// The states of a Proxy.
const (
	Ready  = "ready"
	Late   = "late"   // it has not answered in time
	Failed = "failed" // its last answer was a failure
	Barred = "barred" // an operator has released a hold in which it had a part
)

// Proxy describes the connections of one certificate, by the first of them in the order.
type Proxy struct {
	Name, State    string
	Connections    int
	Pace, Patience time.Duration
	Checks         bool
	Failure        string
}

// Proxies returns the connected proxies that answer: those that are ready first, in the order.
func (c *Core) Proxies() (out []Proxy) {
	all := slices.DeleteFunc(c.allWatchers(), func(w *watcher) bool { return w.proxy == nil })
	slices.SortFunc(all, compareWatchers)
	seen := map[*proxy]bool{}
	for _, ready := range []bool{true, false} {
		for _, w := range all {
			if p := w.proxy; !seen[p] && ready == (w.state() == Ready) {
				seen[p] = true
				out = append(out, Proxy{Name: p.name, State: w.state(), Connections: len(p.watchers), Pace: p.pace, Patience: w.patience, Checks: w.checks, Failure: w.failure})
			}
		}
	}
	return out
}

func (w *watcher) state() string {
	switch {
	case w.late:
		return Late
	case w.failure != "":
		return Failed
	case w.proxy.barredUntil != 0:
		return Barred
	}
	return Ready
}
