package proxies

import (
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/router/canary"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
)

// settled is a time after which every proxy could know of a machine, unless it is held.
const settled = 30 * time.Second

// checkInstall holds two properties.
//
// Two: without liars, no row that two did not survive reaches a third proxy of a router.
// Kept: no proxy loses a machine that runs, unless it has tried that machine itself.
func (p *proxy) checkInstall(before map[canary.Row]*value, from *conn) {
	w := p.world
	for _, row := range sortedRows(before) {
		now := w.newest[row]
		if p.has[row] == nil && from != nil && !p.tried[row] && now != nil && now.born == before[row].born && w.Now() > now.born+settled {
			w.failf("kept: %s has lost %v, which runs", p.name, row)
		}
	}
	for _, row := range sortedRows(p.has) {
		if before[row] != p.has[row] {
			w.tracef("%s installs %v: %v", p.name, row, p.has[row])
		}
		s := p.has[row].spell
		if s == nil || before[row] == p.has[row] || !p.isHonest() || s.excused || w.liars {
			continue
		}
		if from == nil {
			w.failf("two: %s starts with %v from its own file", p.name, row)
			return
		}
		l := from.router
		triesHeld := slices.ContainsFunc(l.core.Holds(), func(h canary.Hold) bool {
			return covers(h, row) && slices.Contains(h.Proxies[:], p.certificate())
		})
		if triesHeld {
			w.reached["one of the two tries a held row"]++
		} else if !slices.Contains(s.victims[l], p.name) {
			s.victims[l] = append(s.victims[l], p.name)
		}
		if most := map[bool]int{false: 2, true: 3}[p.kind == shutsDown]; len(s.victims[l]) > most {
			w.failf("two: %v has reached %v", row, s.victims[l])
		}
	}
}

func covers(h canary.Hold, row canary.Row) bool {
	switch h.Scope {
	case canary.OfWorker:
		return h.Region == row.Region && h.Worker == row.Worker
	case canary.OfApp:
		return h.Topic == row.Topic
	case canary.Everywhere:
		return h.App == row.App
	case canary.OfRegion:
		return h.Region == row.Region
	}
	return h.Row == row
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

// checkEvent holds the property Just: nothing is held without two that fell with the same row in hand.
func (l *routerLife) checkEvent(e canary.Event) {
	w := l.world
	w.tracef("router %v: fell %q %s, began %+v, ended %+v", l.started, e.Fell, e.Why, e.Began, e.Ended)
	if e.Ended != nil {
		w.reached["a hold ends"]++
	}
	h := e.Began
	if h == nil {
		return
	}
	w.reached["a hold of the scope "+string(h.Scope)]++
	if a, b := h.Proxies[0], h.Proxies[1]; a == b || l.open[inHand{a, h.Row}] == 0 || l.open[inHand{b, h.Row}] == 0 {
		w.failf("just: %v is held, but %s and %s did not both fall with it", h.Row, a, b)
	}
	if w.mutant == noHold {
		w.After(0, l.life, func() { l.do(func(c *canary.Core) { c.Release(h.Region, h.Worker, h.ID) }) })
	}
}

// checkOrders holds the property Tried: a row goes out without a trial only if at most one
// proxy could have tried it.
func (l *routerLife) checkOrders(orders []canary.Order) []canary.Order {
	w := l.world
	for i, o := range orders {
		w.tracef("router %v: order %d of %v: %v", l.started, o.Kind, o.Row, w.valueOf(o.Machine))
		if o.Kind != canary.Show {
			continue
		}
		var able, exposed []string
		for _, c := range l.allConns() {
			p := c.proxy
			if !p.isHonest() || !c.topics[o.Topic] {
				continue
			}
			exposed = append(exposed, p.name)
			answersWell := p.conn == c && !c.failed && w.Now() > c.troubledAt+time.Second && (c.askedAt == 0 || w.Now() < c.askedAt+p.within())
			if answersWell && !p.hung && !p.isHurt() && l.stateOf(p) != canary.Barred && !slices.Contains(able, p.certificate()) {
				able = append(able, p.certificate())
			}
		}
		if len(able) > 1 {
			w.failf("tried: %v goes out without a trial, though %v could try it", o.Row, able)
		}
		if v := w.valueOf(o.Machine); v != nil && v.spell != nil {
			w.reached["a bad row has no canary"]++
			v.spell.excused = v.spell.excused || len(exposed) > 0
		}
		if w.mutant == observerCounts {
			orders[i].Kind = canary.Pass
		}
	}
	return orders
}

func (l *routerLife) stateOf(p *proxy) string {
	for _, one := range l.core.Proxies() {
		if one.Name == p.certificate() {
			return one.State
		}
	}
	return ""
}

// checkNews holds the property News: when all is calm, each proxy that works has the newest rows
// of all workers that are not held.
func (w *world) checkNews() {
	for _, p := range w.proxies {
		c := p.conn
		if c == nil || p.hung || p.isHurt() || w.Now() < c.troubledAt+5*time.Second && p.isHonest() {
			continue
		}
		holds := c.router.core.Holds()
		for _, all := range []map[canary.Row]*value{w.newest, p.has} {
			for _, row := range sortedRows(all) {
				want := w.newest[row]
				switch {
				case !slices.Contains(p.apps, string(row.App)) || p.has[row] == want:
				case p.kind == inspects:
					w.failf("news: %s asks for the newest rows, and has %v of %v", p.name, p.has[row], row)
				case slices.ContainsFunc(holds, func(h canary.Hold) bool { return covers(h, row) }):
					w.reached["a proxy keeps a held row as it was"]++
				case want == nil && p.kind == observes && len(holds) > 0: // it is told that the region is stale
				case want != nil && want.spell != nil: // it waits for a canary that is not back yet
				default:
					w.failf("news: %s (%s) has %v of %v, want %v; holds: %v", p.name, p.kind, p.has[row].String(), row, want.String(), holds)
				}
			}
		}
	}
}

func (v *value) String() string {
	if v == nil {
		return "nothing"
	}
	if v.spell != nil {
		return "bad " + v.machine.GetAddresses()[0]
	}
	return v.machine.GetAddresses()[0]
}

// checkEnd holds the property Ends: without bad rows nothing is held, and all are equal.
func (w *world) checkEnd() {
	if w.Failed() {
		return
	}
	for _, r := range w.routers {
		if holds := r.now.core.Holds(); len(holds) > 0 {
			w.failf("ends: holds remain: %+v", holds)
		}
	}
	for _, p := range w.proxies {
		if p.conn == nil || p.hung || p.isHurt() {
			w.failf("ends: %s does not work", p.name)
			return
		}
		p.conn.troubledAt = -time.Hour
	}
	w.checkNews()
}
