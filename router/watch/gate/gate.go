// Package gate is the border of one region at one router. A new or changed row goes abroad only after a
// proxy has survived it, because a bad row can crash or hang every proxy that loads it.
//
// The gate asks every checking proxy of the row's home, and the first survival passes the row. Those proxies
// get the row from their home, and the gate never keeps it from them. Only if the home has no checking proxy
// that loads the app does one foreign proxy get the row first. If nobody would load it, it passes. A home
// that loses its last proxy in a trial does not count as one without: that trial has failed.
//
// Ends, state and health never wait: meanwhile foreign watchers get the content that has passed, with the
// newest state. See package content.
//
// The package does no I/O, and nothing in it is safe for concurrent use.
//
// This package is not a supported API: any release may change it.
package gate

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/router/content"
	"github.com/firebreak-dev/firebreak/router/follow"
	"github.com/firebreak-dev/firebreak/router/watch/packed"
)

// Watcher identifies one connection to the router.
type Watcher uint64

// Version is one state of a row. The zero Version is no row.
type Version struct {
	Machine packed.Machine
	Digest  content.Digest // of what has passed, or needs to; zero until the gate has needed it

	// Untried says that the content has passed without a survival. Each proxy then tries it for itself, and
	// so can withhold it. The region keeps this field.
	Untried bool
}

// Watchers is the region's side of a gate. Its methods do not call the gate.
type Watchers interface {
	Of(fleet.App) []Watcher                                         // that watch the app in this region
	Resend(app fleet.App, k follow.Key, to ...Watcher)              // the result of Shown has changed for these
	Pass(app fleet.App, k follow.Key, except Watcher, untried bool) // likewise, for all but one; see Version.Untried
	StatusChanged(fleet.App)
	Wake(Watcher) // TakeQuestions has something
}

// Gate has the rows of one region that have not passed.
type Gate struct {
	region   fleet.Region
	watchers Watchers
	now      time.Duration // of the router's monotonic clock

	off        bool     // the control file switches trials off
	deniedApps []string // by the control file

	apps    map[fleet.App]*app
	due     map[fleet.App]struct{} // the next Settle decides who tries their rows
	proxies proxies
	falls   []string // see TakeFalls
}

// app is an app with rows that have not passed, or that has had some when its last watcher left.
type app struct {
	name   fleet.App
	rows   map[follow.Key]*row
	hidden int // rows without a stand-in

	// The content that an operator keeps in its region. Zero stands for the next version that comes.
	denied map[follow.Key]content.Digest

	// As of the last Tick: see Wait.
	held, listWasOpen bool

	trial
}

// row is a row whose newest content has not passed.
type row struct {
	newest  Version
	passed  Version
	standIn packed.Machine
	since   time.Duration
	inList  bool // it came with the router's first list, so a watcher may have it from another router
}

// New returns the gate of a region.
func New(region fleet.Region, watchers Watchers) *Gate {
	return &Gate{
		region: region, watchers: watchers, apps: map[fleet.App]*app{}, due: map[fleet.App]struct{}{},
		proxies: newProxies(region),
	}
}

// Advance sets the time and the switches of the control file. Call it before other methods, and Settle after them.
func (g *Gate) Advance(now time.Duration, off bool, deniedApps []string) {
	g.now = now
	if g.off != off || !slices.Equal(g.deniedApps, deniedApps) {
		g.off = off
		g.deniedApps = deniedApps
		g.markAllDue()
	}
}

func (g *Gate) markAllDue() {
	for name := range g.apps { // in any order
		g.due[name] = struct{}{}
	}
}

func (g *Gate) deniesApp(name fleet.App) bool { return slices.Contains(g.deniedApps, string(name)) }

// IsOpen reports whether every row of an app passes at once, so that its versions need no digest.
func (g *Gate) IsOpen(name fleet.App) bool {
	return (g.off || g.proxies.isEmpty()) && g.apps[name] == nil && !g.deniesApp(name)
}

// Change takes a row's newest version, with its digest. before is the version that it replaces. It
// returns the digest to store, and whether foreign watchers need an event.
func (g *Gate) Change(name fleet.App, k follow.Key, before, newest Version, inList bool) (stored content.Digest, visible bool) {
	a := g.apps[name]
	old := a.row(k)
	passed := before
	if old != nil {
		passed = old.passed
	} else if before.Digest == 0 && before.Machine != packed.None {
		passed.Digest = content.DigestOf(before.Machine.Unpack())
	}
	if passed.Digest.Covers(newest.Digest) {
		g.End(name, k)
		return passed.Digest, true
	}
	a = g.app(name)
	r := &row{newest: newest, passed: passed, since: g.now, inList: inList}
	if passed.Machine != packed.None {
		if m := content.StandIn(passed.Machine.Unpack(), passed.Digest, newest.Machine.Unpack()); m != nil {
			r.standIn, _ = packed.Pack(m) // both have been packed before
		}
	}
	if old != nil && old.newest.Digest.Same(newest.Digest) {
		r.since = old.since
		r.inList = old.inList
	}
	if old != nil && !old.newest.Digest.Same(newest.Digest) && len(a.rows) == 1 { // nothing of a failed trial is left
		a.triesLeft = foreignTries
		a.lostAtHome = ""
	}
	if g.now-g.proxies.lostAt < patience.Survival {
		a.lostAtHome = cmp.Or(a.lostAtHome, g.proxies.lastLost)
	}
	a.put(k, r)
	a.reviewDenial(k, newest.Digest)
	g.askAgain(a, k)
	g.watchers.Resend(name, k, a.testedAt)
	g.due[name] = struct{}{}
	return r.newest.Digest, old != nil || r.standIn != before.Machine
}

// End must be called when a machine has ended.
func (g *Gate) End(name fleet.App, k follow.Key) {
	if a := g.apps[name]; a.row(k) != nil {
		a.put(k, nil)
		delete(a.denied, k)
		g.askAgain(a, k)
		g.forgetIfDone(a)
	}
}

func (g *Gate) pass(a *app, k follow.Key, untried bool) {
	var hasIt Watcher
	if _, onTrial := g.Shown(a.testedAt, a.name, k, packed.None); onTrial {
		hasIt = a.testedAt
	}
	g.End(a.name, k)
	g.watchers.Pass(a.name, k, hasIt, untried)
}

func (g *Gate) app(name fleet.App) *app {
	if g.apps[name] == nil {
		g.apps[name] = &app{name: name, rows: map[follow.Key]*row{}, denied: map[follow.Key]content.Digest{}, trial: newTrial()}
	}
	return g.apps[name]
}

// row returns nil if the row's newest version has passed. a may be nil.
func (a *app) row(k follow.Key) *row {
	if a == nil {
		return nil
	}
	return a.rows[k]
}

// put replaces a row. Nil removes it.
func (a *app) put(k follow.Key, r *row) {
	if old := a.rows[k]; old != nil && old.standIn == packed.None {
		a.hidden--
	}
	if r == nil {
		delete(a.rows, k)
		return
	}
	a.rows[k] = r
	if r.standIn == packed.None {
		a.hidden++
	}
}

func (a *app) keys() []follow.Key { return slices.SortedFunc(maps.Keys(a.rows), follow.Compare) }

// forgetIfDone forgets an app's trial once no row waits, so that the next row begins without a hold.
func (g *Gate) forgetIfDone(a *app) {
	if len(a.rows) > 0 {
		return
	}
	a.trial = newTrial()
	if len(a.denied) == 0 {
		delete(g.apps, a.name)
	}
	if a.held {
		a.held = false
		g.watchers.StatusChanged(a.name)
	}
}

// Listed must be called when a ready gateway has sent all machines of an app.
func (g *Gate) Listed(name fleet.App) {
	if a := g.apps[name]; a != nil {
		maps.DeleteFunc(a.denied, func(k follow.Key, _ content.Digest) bool { return a.rows[k] == nil })
		g.forgetIfDone(a)
	}
}

// Unwatched must be called when an app's last watcher has left. The gate remembers a failed trial and the
// denials, because that watcher may have died of the app's rows.
func (g *Gate) Unwatched(name fleet.App) {
	a := g.apps[name]
	if a == nil {
		return
	}
	for _, k := range a.keys() {
		a.put(k, nil)
		g.askAgain(a, k)
	}
	g.forgetIfIdle(a)
}

// forgetIfIdle forgets an app that has no rows, no denials and no failed trial.
func (g *Gate) forgetIfIdle(a *app) {
	if len(a.rows)+len(a.denied) == 0 && !a.hasFailed(&g.proxies) {
		delete(g.apps, a.name)
	}
}

// Shown returns what a foreign watcher gets of a row: its newest version, a stand-in, or nothing. Watcher
// zero stands for all that try no rows.
func (g *Gate) Shown(w Watcher, name fleet.App, k follow.Key, newest packed.Machine) (m packed.Machine, onTrial bool) {
	a := g.apps[name]
	switch r := a.row(k); {
	case r == nil:
		return newest, false
	case w != 0 && w == a.testedAt && r.since <= a.vacantAt && g.mayPass(a, k):
		return newest, true
	default:
		return r.standIn, false
	}
}

// Wait says how the gate affects an app's machines at a foreign watcher.
type Wait struct {
	Hidden   int           // machines of which it gets no version
	ListOpen bool          // one of those may pass any moment, and belongs into its first list
	Held     bool          // a row has waited for patience.Hold
	Since    time.Duration // when the oldest row came
}

// Wait returns the wait of an app.
func (g *Gate) Wait(w Watcher, name fleet.App) (wait Wait) {
	a := g.apps[name]
	if a == nil {
		return wait
	}
	wait = Wait{Held: a.held, Since: g.now}
	for k, r := range a.rows { // in any order
		wait.Since = min(wait.Since, r.since)
		if m, _ := g.Shown(w, name, k, r.newest.Machine); m == packed.None {
			wait.Hidden++
			wait.ListOpen = wait.ListOpen || r.inList && g.now-r.since < patience.Alarm && g.mayPass(a, k) && a.triesLeft > 0
		}
	}
	return wait
}

// Hidden returns of how many of an app's machines foreign watchers get no version.
func (g *Gate) Hidden(name fleet.App) int {
	if a := g.apps[name]; a != nil {
		return a.hidden
	}
	return 0
}

// Tick does what depends on the time. Call it about once a second.
func (g *Gate) Tick() {
	g.proxies.expire(g.now)
	g.markAllDue()
	for _, name := range slices.Sorted(maps.Keys(g.apps)) {
		a := g.apps[name]
		wait := g.Wait(0, name)
		held := len(a.rows) > 0 && g.now-wait.Since >= patience.Hold
		if held != a.held || a.listWasOpen != wait.ListOpen {
			a.held = held
			a.listWasOpen = wait.ListOpen
			g.watchers.StatusChanged(name)
		}
	}
}
