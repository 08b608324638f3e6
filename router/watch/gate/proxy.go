package gate

import (
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/router/follow"
)

// Proxy is what a checking proxy has said about itself.
type Proxy struct {
	Name     string // in its certificate, so it is the same after a restart
	Home     fleet.Region
	Works    bool       // its check passes in time
	Withheld []Withheld // of this region
}

// Withheld is a row that a proxy does not load, because it has died of it.
type Withheld struct {
	App fleet.App
	follow.Key
	Since time.Duration
}

// proxy is one connection of a checking proxy.
type proxy struct {
	Proxy
	id        Watcher
	heardAt   time.Duration
	pinged    bool // it owes an answer to a question without an app
	questions map[fleet.App]map[follow.Key]struct{}
}

// withholdsFrom reports whether the proxy withholds a row of an app that has not passed. p may be nil.
func (p *proxy) withholdsFrom(a *app) bool {
	return p != nil && slices.ContainsFunc(p.Withheld, func(row Withheld) bool { return row.App == a.name && a.rows[row.Key] != nil && !a.isDenied(row.Key) })
}

// proxies has the checking proxies of a router, as one region sees them.
type proxies struct {
	region    fleet.Region
	connected map[Watcher]*proxy
	home      []*proxy            // those of connected whose home is the region
	named     map[string][]*proxy // all of connected, the oldest first
	away      map[string]absence  // those that have worked a moment ago, by name

	// The proxy of the region that was lost last. It gets a row sooner than the router does, so it may have
	// died of one that comes a moment later.
	lastLost string
	lostAt   time.Duration
}

// absence is a proxy that has vanished, or whose check is broken. A row may have killed it, so the gate
// does not turn to another proxy at once.
type absence struct {
	atHome bool
	until  time.Duration
}

func newProxies(region fleet.Region) proxies {
	return proxies{region: region, connected: map[Watcher]*proxy{}, named: map[string][]*proxy{}, away: map[string]absence{}}
}

func (ps *proxies) isEmpty() bool { return len(ps.connected)+len(ps.away) == 0 }

func (ps *proxies) add(p *proxy) {
	ps.connected[p.id] = p
	ps.named[p.Name] = append(ps.named[p.Name], p)
	if p.Home == ps.region {
		ps.home = append(ps.home, p)
	}
}

func (ps *proxies) remove(p *proxy) {
	isIt := func(other *proxy) bool { return other == p }
	delete(ps.connected, p.id)
	ps.home = slices.DeleteFunc(ps.home, isIt)
	ps.named[p.Name] = slices.DeleteFunc(ps.named[p.Name], isIt)
	if len(ps.named[p.Name]) == 0 {
		delete(ps.named, p.Name)
	}
}

func (ps *proxies) expire(now time.Duration) {
	maps.DeleteFunc(ps.away, func(_ string, a absence) bool { return a.until <= now })
}

// counts reports whether a proxy works, or is expected to work again.
func (ps *proxies) counts(name string) bool {
	_, isAway := ps.away[name]
	return isAway || slices.ContainsFunc(ps.named[name], func(p *proxy) bool { return p.Works })
}

// connectionOf returns the newest connection of a proxy, or zero.
func (ps *proxies) connectionOf(name string) Watcher {
	if all := ps.named[name]; len(all) > 0 {
		return all[len(all)-1].id
	}
	return 0
}

// atHome returns the connections of the region's own proxies, and whether any such proxy counts.
func (ps *proxies) atHome(except map[string]bool) (connections []Watcher, anyCounts bool) {
	for _, p := range ps.home {
		if !except[p.Name] {
			connections = append(connections, p.id)
			anyCounts = anyCounts || p.Works
		}
	}
	for name, a := range ps.away { // in any order
		anyCounts = anyCounts || a.atHome && !except[name]
	}
	return connections, anyCounts
}

// SetProxy adds a checking proxy, or updates it. Its name and home never change.
func (g *Gate) SetProxy(w Watcher, state Proxy) {
	p := g.proxies.connected[w]
	if p == nil {
		p = &proxy{Proxy: state, id: w, questions: map[fleet.App]map[follow.Key]struct{}{}}
		g.proxies.add(p)
	}
	if state.Works {
		g.regain(p.Name)
	} else {
		g.lose(p)
	}
	p.Proxy = state
	p.heardAt = g.now
	g.markAllDue()
}

// RemoveProxy must be called when a watcher's connection ends, before its apps are unwatched.
func (g *Gate) RemoveProxy(w Watcher, saidGoodbye bool) {
	p := g.proxies.connected[w]
	if p == nil {
		return
	}
	g.proxies.remove(p)
	g.markAllDue()
	if !saidGoodbye || !p.Works {
		g.lose(p)
		return
	}
	for _, a := range g.apps { // in any order
		if a.testedAt == w {
			a.tester = ""
		}
	}
}

// regain must be called when a proxy works. It now says itself whether a row has killed it.
func (g *Gate) regain(name string) {
	delete(g.proxies.away, name)
	if g.proxies.lastLost == name {
		g.proxies.lastLost = ""
	}
	for _, a := range g.apps { // in any order
		if a.lostAtHome == name {
			a.lostAtHome = ""
			g.forgetIfIdle(a)
		}
	}
}

// lose must be called when a proxy has vanished, or does not work.
func (g *Gate) lose(p *proxy) {
	if !p.Works {
		return // that has been noted
	}
	atHome := p.Home == g.region
	g.proxies.away[p.Name] = absence{atHome: atHome, until: g.now + patience.Return}
	if atHome {
		g.proxies.lastLost = p.Name
		g.proxies.lostAt = g.now
	}
	inTrial := false
	for _, a := range g.apps { // in any order
		if !slices.Contains(a.asked, p.id) {
			continue
		}
		inTrial = true
		if atHome {
			a.lostAtHome = p.Name
		}
	}
	if inTrial {
		g.falls = append(g.falls, p.Name)
	}
}

// TakeFalls returns the proxies that have vanished or broken in a trial since the last call.
func (g *Gate) TakeFalls() []string {
	falls := g.falls
	g.falls = nil
	return falls
}
