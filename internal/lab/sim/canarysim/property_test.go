package canarysim

import (
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
	"github.com/firebreak-dev/firebreak/router/watch"
	"github.com/firebreak-dev/firebreak/router/watch/canary"
)

// settled is a time after which every proxy could know of a machine, unless its app waits.
const settled = 30 * time.Second

// checkSent holds two properties of a router without liars among its proxies.
//
// Tried: a bad row is only ever sent on trial, unless no proxy could try it.
// Two: it goes to two proxies, and then to one more after each pause. Failed checks shorten the
// pause only for a proxy that has tried the app before.
func (c *conn) checkSent(m *routerv1.WatchResponse) {
	w, v := c.router.world, c.router.world.valueOf(m.GetMachine())
	if v != nil && v.spell != nil && m.GetOnTrial() && v.spell.excusedAtHome && c.proxy.home == string(v.row.Region) {
		w.passedAt[v.row.Topic] = w.Now() // the trial may have begun anew, at home
	}
	if v == nil || v.spell == nil || v.isExcusedAt(c.proxy) || w.liars || c.proxy.kind == inspects {
		return
	}
	if !m.GetOnTrial() {
		tried := slices.ContainsFunc(v.spell.tries[c.router], func(t try) bool { return t.proxy == c.proxy.name })
		if c.proxy.has[v.row] != v && !tried { // a list repeats what a canary has
			w.failf("tried: %v goes to %s without a trial", v.row, c.proxy.name)
		}
		return
	}
	before := v.spell.tries[c.router]
	atHome := c.proxy.home == string(v.row.Region)
	// The canary at home may be lost before the router can send it the row.
	cameHome := len(before) > 1 && c.router.joinedAtHome[v.row.Topic] > before[0].at
	if (atHome || cameHome) && !slices.ContainsFunc(before, func(t try) bool { return t.atHome }) {
		before = nil // the trial begins anew
	}
	v.spell.tries[c.router] = append(before, try{w.Now(), c.proxy.name, atHome})
	n := len(before)
	if n < 2 || !slices.ContainsFunc(before, func(t try) bool { return t.proxy != before[0].proxy }) && c.proxy.name != before[0].proxy {
		return // it is the first or the second
	}
	w.reached["a bad row is tried again"]++
	pause := 2 * time.Second
	if w.failedAt[v.row.Topic] >= before[0].at && c.router.tried[triedBy{v.row.Topic, c.proxy.name}] {
		pause = 500 * ms
	}
	if w.Now() < before[n-1].at+pause-ms && !w.restartedSince(v.row.Topic, before[0].at) {
		w.failf("two: %v goes to %s after %v", v.row, c.proxy.name, before)
	}
}

// restartedSince reports whether an app's trial may have begun anew: an operator has decided, or
// a proxy has answered for earlier rows.
func (w *world) restartedSince(t canary.Topic, since time.Duration) bool {
	return w.passedAt[t] >= since
}

// checkProtection excuses the bad rows of apps that are watched while no proxy can try them.
func (l *routerLife) checkProtection() {
	w := l.world
	for _, s := range w.spells {
		if s.excused || s.endedAt != 0 && w.Now() > s.endedAt+settled {
			continue
		}
		watches := func(c *conn) bool { return c.watches(s.row) }
		able := func(c *conn) bool {
			late := c.askedAt != 0 && w.Now() > c.askedAt+max(c.proxy.patience, time.Second)-ms
			loads := c.proxy.home == "" || c.proxy.home == string(s.row.Region) || s.row.App != webA.App // web runs in every home
			return watches(c) && loads && c.proxy.isHonest() && !c.failed && !late
		}
		atHome := slices.DeleteFunc(slices.Clone(l.conns), func(c *conn) bool { return c.proxy.home != string(s.row.Region) || !watches(c) })
		s.excusedAtHome = s.excusedAtHome || len(atHome) > 0 && !slices.ContainsFunc(atHome, able)
		if l.off || slices.ContainsFunc(l.conns, watches) && !slices.ContainsFunc(l.conns, able) {
			s.excused = true
			w.reached["a bad row has no canary"]++
		}
	}
}

// excuseReplaced excuses the bad values that a canary passes because its node has replaced them: before their
// first try, or during the check. The manual names both as a limit. The newer values get no excuse.
func (c *conn) excuseReplaced(skipped []string) {
	w, p := c.router.world, c.proxy
	for _, v := range c.values {
		if v == nil || v.spell == nil || !p.followsNode() || w.newest[v.row] == v || p.has[v.row] == v {
			continue
		}
		tries := v.spell.tries[c.router]
		isHeld := slices.ContainsFunc(c.router.holds(), func(h canary.Hold) bool { return h.Topic == v.row.Topic && !h.Denied })
		isFirst := !isHeld && (len(tries) < 2 || w.restartedSince(v.row.Topic, tries[len(tries)-2].at))
		skips := slices.Contains(skipped, string(v.row.App))
		if skips && isFirst || !skips && v.droppedAt[p] >= c.triedAt {
			w.tracef("router %v: %s passes %v, which its node has replaced; skipped: %v", c.router.started, p.name, v, skips)
			v.excused = true
			w.passedAt[v.row.Topic] = w.Now()
		}
	}
}

// checkKept is called when a proxy has lost a machine. It holds the property Kept: no proxy loses
// a machine that runs, unless it has tried that machine itself, or an operator has denied its
// version. A proxy at home has also tried a version that it loaded without a verdict, if its checks
// have failed ever since. A machine whose recovery is held may count as failing again. Also see noteOldEnd.
func (p *proxy) checkKept(lost *value) {
	w, now := p.world, p.world.newest[lost.row]
	if p.home != "" && p.home != string(lost.row.Region) || !now.orNil().GetRoutable() || now.machine.GetMetadata() == noWeight {
		return // it need not be in the pool
	}
	if p.awaitsRecovery(lost.row) || p.conn != nil && slices.Contains(p.conn.oldEnds, lost.row.ID) {
		return
	}
	_, unchecked := p.unchecked[lost.row]
	tried := p.tried[lost.row] || p.followsNode() && p.failing && unchecked
	if !tried && !lost.denied && now != nil && now.born == lost.born && w.Now() > now.born+settled {
		w.failf("kept: %s has lost %v, which runs", p.name, lost.row)
	}
}

// awaitsRecovery reports whether a proxy that has just connected has a machine as failing, while its router
// holds a later version. It gets the versions that have passed at that router, even if it had later ones before.
func (p *proxy) awaitsRecovery(row canary.Row) bool {
	if p.conn == nil || p.world.Now() > p.conn.began+time.Second {
		return false
	}
	app := p.views[string(row.App)]
	fails := func(e core.Endpoint) bool { return e.Machine == string(row.ID) && e.Failing }
	held := func(h canary.Hold) bool { return h.Topic == row.Topic }
	return app != nil && slices.ContainsFunc(slices.Concat(app.Endpoints, app.Unhealthy), fails) &&
		slices.ContainsFunc(p.conn.router.holds(), held)
}

// noteOldEnd records the end of an earlier machine that a router repeats while its region is silent. The
// manual names that as a limit, in the reference of addresses.
func (c *conn) noteOldEnd(m *routerv1.WatchResponse) {
	at := int(m.GetWorkerPosition().GetVersion())
	if m.GetGone() == nil || m.GetOnTrial() || at == 0 {
		return
	}
	id := fleet.MachineID(m.GetGone().GetId())
	startsAgain := func(ch change) bool { return ch.row.ID == id && ch.before == nil }
	c.router.feeds[fleet.Region(m.GetRegion())].Read(func(r *watch.Region) {
		if !r.Live() && slices.ContainsFunc(c.router.world.region(m.GetRegion()).log[at:], startsAgain) {
			c.oldEnds = append(c.oldEnds, id)
		}
	})
}

// checkSaved holds the property Saved: no proxy starts with a bad row from its own file.
func (p *proxy) checkSaved() {
	for _, row := range sortedRows(p.has) {
		if v := p.has[row]; v.spell != nil && p.isHonest() && !v.isExcusedAt(p) && !p.world.liars {
			p.world.failf("saved: %s starts with %v from its own file", p.name, row)
		}
	}
}

// checkComplete holds the property Complete: no proxy is sure that an app has no machine,
// while one has run for long.
func (p *proxy) checkComplete(name string, app *core.App) {
	w := p.world
	if !app.Complete || len(app.Endpoints) > 0 {
		return
	}
	for _, row := range sortedRows(w.newest) {
		if string(row.App) == name && w.Now() > w.newest[row].born+settled && !p.tried[row] {
			w.failf("complete: %s is sure that %s has no machine, but %v runs", p.name, name, row)
		}
	}
}

// checkEvent holds the property Quiet: a wait is an alarm only after 15 s.
func (l *routerLife) checkEvent(e canary.Event) {
	w := l.world
	w.tracef("router %v: missed %q %s, began %+v, ended %+v", l.started, e.Missed, e.Why, e.Began, e.Ended)
	if e.Ended != nil {
		w.reached["an alarm ends"]++
	}
	if h := e.Began; h != nil {
		if w.reached["an alarm"]++; w.instant().Mono < h.Since+15*time.Second {
			w.failf("quiet: %v is an alarm after %v", h.Row, w.instant().Mono-h.Since)
		}
	}
}

// checkNews holds the property News: when all is calm, a proxy that works has the newest rows of
// every app, or it knows that the app is stale and the router lists why.
func (w *world) checkNews() {
	for _, p := range w.proxies {
		c := p.conn
		if c == nil || p.hung || p.isHurt() || w.Now() < c.began+5*time.Second {
			continue
		}
		holds := c.router.holds()
		for _, all := range []map[canary.Row]*value{w.newest, p.has} {
			for _, row := range sortedRows(all) {
				want := w.newest[row]
				waits := slices.ContainsFunc(holds, func(h canary.Hold) bool { return h.Topic == row.Topic && !h.Denied })
				switch {
				case !slices.Contains(p.apps, string(row.App)) || p.has[row] == want:
				case p.kind == inspects:
					w.failf("news: %s asks for the newest rows, and has %v of %v", p.name, p.has[row], row)
				case w.Now() < w.passedAt[row.Topic]+p.timeToGet(row): // a pause has just ended, and the rows are on their way
				case waits && p.followsNode() && p.tried[row] && w.Now() < w.failedAt[row.Topic]+time.Second:
					// It has just given the row back, and learns of the hold with the next verdict.
				case p.doubtsReturn(row):
				case waits && p.age(string(row.App)) > 0:
					w.reached["a proxy knows that an app waits"]++
				case slices.ContainsFunc(holds, func(h canary.Hold) bool { return h.Row == row && h.Denied }):
				case want == nil && p.kind == observes && p.age(string(row.App)) > 0: // a denied machine is missing from its list
				default:
					w.failf("news: %s (%s) has %v of %v, want %v; holds: %+v", p.name, p.kind, p.has[row].String(), row, want.String(), holds)
				}
			}
		}
	}
}

// doubtsReturn reports whether a proxy has given a machine back to one router, and may still take another
// router's version of it for old news. The manual names that as a limit.
func (p *proxy) doubtsReturn(row canary.Row) bool {
	from := p.gaveBack[row]
	since := max(p.world.passedAt[row.Topic], p.conn.began)
	return p.has[row] == nil && from != nil && from != p.conn.router && p.world.Now() < since+40*time.Second
}

// timeToGet is how long a row may take from a canary's answer to the proxy. If that canary is at home, and
// the proxy is not, the row waits for the second answer.
func (p *proxy) timeToGet(row canary.Row) time.Duration {
	isAtHome := func(o *proxy) bool { return o.home == string(row.Region) }
	if !isAtHome(p) && slices.ContainsFunc(p.world.proxies, isAtHome) {
		return 2 * time.Second
	}
	return time.Second
}

// checkEnd holds the property Ends: without bad rows nothing waits, and all are equal. No
// operator is needed for that, except as in releaseByOperator.
func (w *world) checkEnd() {
	if w.Failed() {
		return
	}
	for _, r := range w.routers {
		if holds := slices.DeleteFunc(r.now.holds(), func(h canary.Hold) bool { return h.Denied }); len(holds) > 0 {
			w.failf("ends: holds remain: %+v", holds)
		}
	}
	for _, p := range w.proxies {
		if p.conn == nil || p.hung || p.isHurt() {
			w.failf("ends: %s does not work", p.name)
			return
		}
	}
	w.checkNews()
}
